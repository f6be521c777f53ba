package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
)

// Ports come from below the range of outgoing connections, which could otherwise take the port of a
// node while it restarts.
const firstPort, portCount = 12000, 8000

var (
	portOffset = rand.Uint32N(portCount) // makes port collisions between concurrent invocations unlikely
	portsTaken atomic.Uint32
)

func reservePort() (uint32, error) {
	for range portCount {
		port := firstPort + (portOffset+portsTaken.Add(1))%portCount
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			return port, l.Close()
		}
	}
	return 0, errors.New("no port is free")
}

// reserveAdjacentPorts returns the first of some ports in a row.
func reserveAdjacentPorts(count uint32) (first uint32, err error) {
	for taken := uint32(0); taken < count && err == nil; taken++ {
		var port uint32
		if port, err = reservePort(); port != first+taken {
			first, taken = port, 0
		}
	}
	return first, err
}
