package ssh

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/cli/internal/launch"
)

// Connections multiplexes the ssh commands for each machine over one login (ControlMaster in ssh_config(5)). A start
// runs over ten commands on a machine, and firewalls limit the rate of connections.
type Connections struct {
	run     launch.Runner
	mu      sync.Mutex
	sockets map[string]string // by machine; empty if its connection is not shared
}

// NewConnections returns Connections that run programs with run. The caller must close them.
func NewConnections(run launch.Runner) *Connections {
	return &Connections{run: run, sockets: map[string]string{}}
}

const (
	// persistOption outlasts launch.MaxWaitInterval, and ends the connections of a weir that was killed.
	persistOption = "ControlPersist=60"
	closeTimeout  = 5 * time.Second
	// socketSuffixBytes is what ssh appends to a socket's name while it creates the socket.
	socketSuffixBytes = 17
)

// Run is a launch.Runner. The arguments of ssh must end with the machine and its command.
func (c *Connections) Run(ctx context.Context, env []string, in io.Reader, out io.Writer, name string, args ...string) error {
	if name == "ssh" && args[0] != "-G" {
		if socket := c.assignSocket(ctx, args[len(args)-2]); socket != "" {
			args = slices.Concat([]string{"-o", "ControlMaster=auto", "-o", "ControlPath=" + socket, "-o", persistOption}, args)
		}
	}
	return c.run(ctx, env, in, out, name, args...)
}

// assignSocket leaves a ControlPath of the user's alone: it may be the only way past a second factor.
func (c *Connections) assignSocket(ctx context.Context, machine string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	socket, isKnown := c.sockets[machine]
	if isKnown || runtime.GOOS == "windows" { // its OpenSSH cannot multiplex
		return socket
	}
	var settings strings.Builder
	err := c.run(ctx, nil, nil, &settings, "ssh", "-G", machine) // it connects to nothing
	if text := settings.String(); err == nil && strings.Contains(text, "\ncontrolmaster ") && !strings.Contains(text, "\ncontrolpath ") {
		socket = reserveSocket()
	}
	c.sockets[machine] = socket
	return socket
}

// reserveSocket returns a path in a new private folder, or "" if no socket can be made there: ssh would then fail.
func reserveSocket() string {
	dir, err := os.MkdirTemp("", "weir-ssh-")
	if err != nil {
		return ""
	}
	socket := filepath.Join(dir, "s")
	probe, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket + strings.Repeat("x", socketSuffixBytes)})
	if err != nil || probe.Close() != nil || !plainPathPattern.MatchString(socket) {
		os.RemoveAll(dir) //nolint:errcheck // in the system's temporary folder
		return ""
	}
	return socket
}

// Close logs out of all machines.
func (c *Connections) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for machine, socket := range c.sockets {
		if socket != "" { // its connection may have ended already
			_ = c.run(ctx, nil, nil, nil, "ssh", "-o", "ControlPath="+socket, "-O", "exit", machine)
			os.RemoveAll(filepath.Dir(socket)) //nolint:errcheck // in the system's temporary folder
		}
	}
	clear(c.sockets)
}
