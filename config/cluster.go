package config

import (
	"fmt"
	"net"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"

	"weir/kind"
)

// Cluster is the cluster file: the processes of a run and their addresses. It is separate from the
// config, so that one config runs on any cluster.
type Cluster struct {
	Run     string       `yaml:"run"` // separates this run's messages from others'; see For
	Nodes   []Node       `yaml:"nodes"`
	Workers []Worker     `yaml:"workers"`
	NATS    ExistingNATS `yaml:"nats"`
	// Timeouts are those of leader elections; 0 follows the nodes' measured links and disks.
	Timeouts Timeouts `yaml:"timeouts"`

	origin *origin // nil for a cluster that was not loaded
}

// Node is one coordinator node. Host and ports are those that other processes connect to.
type Node struct {
	ID     string `yaml:"id"`
	Host   string `yaml:"host"`
	Raft   int    `yaml:"raft"`   // other nodes: the log
	NATS   int    `yaml:"nats"`   // workers: the run's messages
	Routes int    `yaml:"routes"` // other nodes: messages from one NATS server to the next
	HTTP   int    `yaml:"http"`   // people: status and metrics
	// Gate is the HTTPS address at which a service passes workers on to the port NATS; empty for
	// none.
	Gate string `yaml:"gate"`
}

// Worker is one worker process and its clients.
type Worker struct {
	ID      string    `yaml:"id"`
	Clients ClientIDs `yaml:"clients"` // such as 0-12,20
}

// Timeouts are raft's timeouts.
type Timeouts struct {
	Heartbeat Duration `yaml:"heartbeat"` // a node starts an election after so long without its leader; several round trips
	Election  Duration `yaml:"election"`  // how long a candidate waits for votes, each of which waits for a disk
}

// ExistingNATS is a NATS server to use instead of the nodes' embedded ones.
type ExistingNATS struct {
	URL         string `yaml:"url"`         // nats://host:4222 or tls://host:4222; several with commas between them
	Credentials string `yaml:"credentials"` // file with credentials or an nkey seed; relative to the cluster file
	CA          string `yaml:"ca"`          // file with the authority of its certificate, PEM; the system's authorities if empty
}

// The default ports of a node.
const (
	defaultRaft   = 7001
	defaultNATS   = 4222
	defaultRoutes = 6222
	defaultHTTP   = 8080
)

// LoadCluster reads the cluster file at path. Unknown keys are errors. All faults are returned
// together, each an *Error.
func LoadCluster(path string) (Cluster, error) {
	text, err := ReadFile(path)
	if err != nil {
		return Cluster{}, &Error{File: path, Err: err}
	}
	return loadCluster(path, text)
}

func loadCluster(path string, text []byte) (Cluster, error) {
	s := readSource(path, text)
	c := Cluster{origin: &origin{file: path, given: s.given}}
	r := decode(&c, path, s.given)
	r.unknown(kind.Describe(c))
	if faults := append(s.faults, r.faults...); len(faults) > 0 {
		return c, list(faults)
	}
	for i := range c.Nodes {
		c.Nodes[i].fillPorts()
	}
	for key, file := range map[string]*string{"nats.credentials": &c.NATS.Credentials, "nats.ca": &c.NATS.CA} {
		if *file == "" {
			continue
		}
		if !filepath.IsAbs(*file) {
			*file = filepath.Join(filepath.Dir(path), *file)
		}
		abs, err := filepath.Abs(*file)
		if err != nil {
			return c, c.fault(key, "%w", err)
		}
		*file = abs
	}
	return c, c.Validate()
}

// fillPorts adds the default ports.
func (n *Node) fillPorts() {
	for _, port := range []struct {
		set      *int
		standard int
	}{{&n.Raft, defaultRaft}, {&n.NATS, defaultNATS}, {&n.Routes, defaultRoutes}, {&n.HTTP, defaultHTTP}} {
		if *port.set == 0 {
			*port.set = port.standard
		}
	}
}

// For checks the cluster against a config: every client must be on exactly one worker. The result
// has the config's name if other runs may use the same NATS, unless the cluster file sets one. On
// the nodes' own NATS servers processes with configs of different names hear each other, and say
// so.
func (c Cluster) For(run Config) (Cluster, error) {
	switch {
	case c.Run != "":
	case c.NATS.URL != "":
		c.Run = run.Name
	default:
		c.Run = "run"
	}
	here := make([]bool, run.Clients.Count)
	var faults []error
	for i, w := range c.Workers {
		for id := range w.Clients.All() {
			if int64(id) >= int64(len(here)) {
				faults = append(faults, c.fault(fmt.Sprintf("workers[%d].clients", i),
					"client %d is not one of the config's: clients.count is %d, so they are 0-%d", id, len(here), len(here)-1))
				break
			}
			here[id] = true
		}
	}
	var missing []uint32
	for id, found := range here {
		if !found {
			missing = append(missing, uint32(id))
		}
	}
	if len(missing) > 0 {
		faults = append(faults, c.fault("workers", "no worker has clients %s: each of the %d is needed (clients.count)",
			shorten(NewClientIDs(missing).String()), len(here)))
	}
	return c, list(faults)
}

func (c Cluster) fault(key, format string, args ...any) error {
	return c.origin.fault(reflect.ValueOf(c), key, fmt.Errorf(format, args...))
}

// Node finds a node by its id.
func (c Cluster) Node(id string) (Node, bool) {
	for _, n := range c.Nodes {
		if n.ID == id {
			return n, true
		}
	}
	return Node{}, false
}

// Worker finds a worker by its id.
func (c Cluster) Worker(id string) (Worker, bool) {
	for _, w := range c.Workers {
		if w.ID == id {
			return w, true
		}
	}
	return Worker{}, false
}

// NATSURLs are the addresses to which a worker connects: those of all nodes, or of the existing
// NATS.
func (c Cluster) NATSURLs() []string {
	if c.NATS.URL != "" {
		return strings.Split(c.NATS.URL, ",")
	}
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, n.NATSURL())
	}
	return urls
}

// NATSURL is the address of the node's embedded NATS server.
func (n Node) NATSURL() string { return "nats://" + hostPort(n.Host, n.NATS) }

// RaftAddr is the address of the node's raft server.
func (n Node) RaftAddr() string { return hostPort(n.Host, n.Raft) }

// RoutesAddr is the address for connections from other nodes' NATS servers.
func (n Node) RoutesAddr() string { return hostPort(n.Host, n.Routes) }

// HTTPAddr is the address of the node's live page and metrics.
func (n Node) HTTPAddr() string { return hostPort(n.Host, n.HTTP) }

// Bind returns the host that the node listens on: loopback if its address is loopback, else every
// interface, since the machine may not know itself by the name that others use.
func (n Node) Bind() string {
	if IsLoopback(n.Host) {
		return n.Host
	}
	return "0.0.0.0"
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// IsLoopback reports whether a host is a loopback address, which other machines cannot reach.
func IsLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
