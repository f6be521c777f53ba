package local

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"weir/internal/atomicfile"
)

// NewClusterFile returns a cluster file for this machine, with ports that are currently free.
func NewClusterFile(nodes, workers, clients int) ([]byte, error) {
	ports, err := findFreePorts(make([]int, 4*nodes))
	if err != nil {
		return nil, err
	}
	text := []byte("# The processes of this run and their addresses, written by weir up.\nnodes:\n")
	for i := range nodes {
		p := ports[4*i:]
		text = fmt.Appendf(text, "  - {id: node-%d, host: 127.0.0.1, raft: %d, nats: %d, routes: %d, http: %d}\n", i+1,
			p[0], p[1], p[2], p[3])
	}
	text = append(text, "workers:\n"...)
	for i := range workers {
		text = fmt.Appendf(text, "  - {id: worker-%d, clients: %d-%d}\n", i+1, i*clients/workers, (i+1)*clients/workers-1)
	}
	return text, nil
}

var portSettingPattern = regexp.MustCompile(`\b(raft|nats|routes|http): \d+`)

// ReplaceBusyPorts rewrites a cluster file, replacing the ports that other processes now use. The
// nodes still find each other, since they read the addresses from the file.
func ReplaceBusyPorts(path string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text := string(b)
	var ports []int
	for _, setting := range portSettingPattern.FindAllString(text, -1) {
		_, number, _ := strings.Cut(setting, ": ")
		port, _ := strconv.Atoi(number) //nolint:errcheck // only digits match; a port that is out of range is replaced
		ports = append(ports, port)
	}
	free, err := findFreePorts(ports)
	if err != nil || slices.Equal(free, ports) {
		return err
	}
	return atomicfile.WriteBytes(path, []byte(portSettingPattern.ReplaceAllStringFunc(text, func(setting string) string {
		key, _, _ := strings.Cut(setting, ":")
		port := free[0]
		free = free[1:]
		return fmt.Sprintf("%s: %d", key, port)
	})))
}

// Nodes get ports below the ephemeral port range. Otherwise an outgoing connection could take the
// port of a node that is about to restart.
const (
	firstPort = 10_000
	portCount = 22_000
)

// portCursor counts up from a random start, so two clusters in one process get different ports.
var portCursor atomic.Uint32

func init() { portCursor.Store(rand.Uint32N(portCount)) }

// findFreePorts returns the wanted ports, replacing each that is in use or 0 with a free port.
func findFreePorts(wanted []int) ([]int, error) {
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
