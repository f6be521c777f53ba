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
	Run     string       `yaml:"run"` // namespace for this run's messages; see For
	Nodes   []Node       `yaml:"nodes"`
	Workers []Worker     `yaml:"workers"`
	NATS    ExistingNATS `yaml:"nats"`
	// Timeouts configure leader election; 0 derives them from the measured network and disk
	// latency.
	Timeouts Timeouts `yaml:"timeouts"`

	origin *origin // nil for a cluster that was not loaded
}

// Node is one coordinator node. Host and ports are those that other processes connect to.
type Node struct {
	ID     string `yaml:"id"`
	Host   string `yaml:"host"`
	Raft   int    `yaml:"raft"`   // port for raft traffic from other nodes
	NATS   int    `yaml:"nats"`   // port for messages from workers
	Routes int    `yaml:"routes"` // port for routes between the nodes' NATS servers
	HTTP   int    `yaml:"http"`   // port for the status page and metrics
	// Gate is the HTTPS address of a service's tunnel, which forwards workers to the NATS port. It
	// is empty if workers connect directly.
	Gate string `yaml:"gate"`
}

// Worker is one worker process and its clients.
type Worker struct {
	ID      string    `yaml:"id"`
	Clients ClientIDs `yaml:"clients"` // such as 0-12,20
}

// Timeouts are raft's timeouts.
type Timeouts struct {
	Heartbeat Duration `yaml:"heartbeat"` // a follower starts an election after this long without a leader; several round trips
	Election  Duration `yaml:"election"`  // how long a candidate waits for votes, each of which needs a disk write
}

// ExistingNATS is a NATS server to use instead of the nodes' embedded ones.
type ExistingNATS struct {
	URL         string `yaml:"url"`         // nats://host:4222 or tls://host:4222, or a comma-separated list
	Credentials string `yaml:"credentials"` // file with credentials or an nkey seed; relative to the cluster file
	CA          string `yaml:"ca"`          // PEM file with the server's certificate authority; if empty, the system's are used
}

// The default ports of a node.
const (
	defaultRaftPort   = 7001
	defaultNATSPort   = 4222
	defaultRoutesPort = 6222
)

// DefaultHTTPPort is the default port of a node's status and probes.
const DefaultHTTPPort = 8080

// LoadCluster reads the cluster file at path. Unknown keys are errors. All errors are returned
// joined, each an *Error.
func LoadCluster(path string) (Cluster, error) {
	text, err := ReadFile(path)
	if err != nil {
		return Cluster{}, &Error{File: path, Err: err}
	}
	return loadCluster(path, text)
}

func loadCluster(path string, text []byte) (Cluster, error) {
	s := readSource(path, text)
	c := Cluster{origin: &origin{file: path, explicitSettings: s.values}}
	r := decode(&c, path, s.values)
	r.checkUnknownKeys(kind.Describe(c))
	if faults := append(s.errs, r.errs...); len(faults) > 0 {
		return c, joinErrors(faults)
	}
	for i := range c.Nodes {
		c.Nodes[i].setDefaultPorts()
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
			return c, c.newError(key, "%w", err)
		}
		*file = abs
	}
	return c, c.Validate()
}

// setDefaultPorts assigns the default to every port that is unset.
func (n *Node) setDefaultPorts() {
	for _, port := range []struct {
		set      *int
		standard int
	}{{&n.Raft, defaultRaftPort}, {&n.NATS, defaultNATSPort}, {&n.Routes, defaultRoutesPort}, {&n.HTTP, DefaultHTTPPort}} {
		if *port.set == 0 {
			*port.set = port.standard
		}
	}
}

// For validates the cluster against a run's config: every client must be on exactly one worker,
// except for those that clients.maximum merely allows.
// Unless the cluster file sets Run, it becomes the config's name on an external NATS server, which
// other runs may share. On embedded servers it is a constant, so that processes whose configs have
// different names still reach each other and can report the mismatch.
func (c Cluster) For(run Config) (Cluster, error) {
	switch {
	case c.Run != "":
	case c.NATS.URL != "":
		c.Run = run.Name
	default:
		c.Run = "run"
	}
	hosted := make([]bool, run.Clients.Capacity())
	limit := "clients.count"
	if run.Clients.Maximum > 0 {
		limit = "clients.maximum"
	}
	var faults []error
	for i, w := range c.Workers {
		for id := range w.Clients.All() {
			if int64(id) >= int64(len(hosted)) {
				faults = append(faults, c.newError(fmt.Sprintf("workers[%d].clients", i),
					"client %d is out of range: %s is %d, so the ids are 0-%d", id, limit, len(hosted), len(hosted)-1))
				break
			}
			hosted[id] = true
		}
	}
	var missing []uint32
	for id, found := range hosted[:run.Clients.CountExpected()] {
		if !found {
			missing = append(missing, uint32(id))
		}
	}
	if len(missing) > 0 && !run.Problem.IsPrepared() { // such a client has no data of its own, and leaves with its machine
		faults = append(faults, c.newError("workers", "no worker has clients %s: all %d clients (clients.count) must be assigned",
			truncate(NewClientIDs(missing).String()), run.Clients.CountExpected()))
	}
	return c, joinErrors(faults)
}

func (c Cluster) newError(key, format string, args ...any) error {
	return c.origin.newError(reflect.ValueOf(c), key, fmt.Errorf(format, args...))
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

// NATSURLs returns the addresses that a worker connects to: the external NATS servers if
// configured, and otherwise the embedded server of every node.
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

// Bind returns the host that the node listens on: its own host if that is loopback, and otherwise
// all interfaces, because the name that others use may not resolve to a local address.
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
