// Package freeport chooses TCP ports of the loopback address for servers that start later, or restart.
package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
)

// Nodes get ports below the ephemeral port range. Otherwise an outgoing connection could take the
// port of a node that is about to restart.
const (
	firstPort = 10_000
	portCount = 22_000
)

// portCursor counts up from a random start, so two clusters in one process get different ports.
var portCursor atomic.Uint32

func init() { portCursor.Store(rand.Uint32N(portCount)) }

// ReservePorts returns the wanted ports, replacing each that is in use or 0 with a free port.
func ReservePorts(wanted []int) ([]int, error) {
	free := make([]int, len(wanted))
	for i, port := range wanted {
		l, err := listenOnFreePort(port)
		if err != nil {
			return nil, err
		}
		defer l.Close() // held until the function returns, so that no port is chosen twice
		free[i] = l.Addr().(*net.TCPAddr).Port
	}
	return free, nil
}

// listenOnFreePort listens on the given port, or on another one if it is in use or 0.
func listenOnFreePort(port int) (l net.Listener, err error) {
	for range portCount {
		if port > 0 {
			if l, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
				if err = reservePort(port); err == nil {
					return l, nil
				}
				l.Close() //nolint:errcheck // nothing was accepted
			}
		}
		port = firstPort + int(portCursor.Add(1)%portCount)
	}
	return nil, err
}

// reservedPortSockets holds a UDP socket for each port that this process has given to a cluster.
var reservedPortSockets sync.Map

// reservePort keeps other weir processes from choosing a TCP port while its node is starting or
// restarting, and so is not listening. The reservation is the UDP port of the same number, which
// the operating system releases when this process exits.
func reservePort(port int) error {
	if _, reserved := reservedPortSockets.Load(port); reserved {
		return nil
	}
	socket, err := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", port))
	if err == nil {
		reservedPortSockets.Store(port, socket)
	}
	return err
}
