package local

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"weir/internal/atomicfile"
	"weir/internal/freeport"
)

// NewClusterFile returns a cluster file for this machine, with ports that are currently free.
func NewClusterFile(nodes, workers, clients int) ([]byte, error) {
	ports, err := freeport.ReservePorts(make([]int, 4*nodes))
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
	free, err := freeport.ReservePorts(ports)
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
