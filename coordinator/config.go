package coordinator

import (
	"errors"
	"fmt"
	"net"
	"time"

	"go.uber.org/zap"

	"weir/compress"
	"weir/config"
	"weir/coordinator/quorum"
	"weir/coordinator/web"
	"weir/keys"
	"weir/transport"
)

// Config has the inputs of a node.
type Config struct {
	Node    string          // this node's name among Members
	Members []quorum.Member // of the cluster as it begins
	Dir     string          // log, snapshots and record lie here; empty keeps everything in memory, for tests
	Workers []config.Worker // those that are expected, by which the status names who is missing; may be nil
	Data    string          // folder that holds the data sets
	Run     config.Config   // the run's config
	// Written is the user's config, if the caller starts the node again after a *RestartError. Its
	// unwritten keys then take the run's values. With nil, all of Run must agree with the run.
	Written *config.Config
	// Subjects are the run's subjects; the zero value selects those of the name in the config.
	Subjects transport.Subjects
	// Shared is set if other runs may use the same NATS. A new run then listens for a moment
	// whether its name is taken.
	Shared bool
	// RecordFrames keeps the whole log for Replay, with a digest of every version. A node that has
	// begun to record continues even if this is not set.
	RecordFrames bool
	// Stay keeps the node running after the end of the run, until it is told to end.
	Stay bool
	// Resume lets the config have other stop conditions than the run in Dir. The run gets them, and
	// continues if it has finished.
	Resume bool
	Conn   transport.Conn // to the workers; the caller closes it after Run
	// Bar keeps a worker from connecting for a while. It is nil if the node does not control the
	// NATS server.
	Bar        func(worker string, d time.Duration)
	Raft       quorum.Network // to the other nodes; the caller closes it after Run
	HTTP       net.Listener   // where status, metrics and the live page are served; nil for nowhere. Run closes it
	Keys       *keys.Folder   // this node's keys, with which HTTP, then a TLS listener, checks access; nil for a cluster without keys
	HTTPPublic bool           // without keys, everybody may read HTTP: only where everybody is trusted
	Timeouts   quorum.Timeouts
	Log        *zap.Logger
	// OwnProcess lets the node limit the memory of its process to what the run needs.
	OwnProcess bool

	// For tests: the bytes of log after which a snapshot is taken, and the number of entries before
	// it that stay in the log; 0 for the defaults.
	snapshotAfter int64
	trailing      uint64
	segment       int                         // size of a log file, in bytes
	disk          func() error                // runs before each write to disk, which fails with its error; nil for none
	clock         func(t time.Time) time.Time // what the machine's clock shows at t; nil for wall
	free          func(dir string) uint64     // bytes that are left on a disk; nil for freeSpace
	counts        *counters                   // counters of the node; nil for new ones
}

// validate sets defaults and returns every fault.
func (c *Config) validate() error {
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	if c.clock == nil {
		c.clock = wall
	}
	if c.free == nil {
		c.free = freeSpace
	}
	if c.Subjects == (transport.Subjects{}) {
		c.Subjects = transport.NewSubjects(c.Run.Name)
	}
	var faults []error
	fault := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf("coordinator: "+format, args...))
		}
	}
	known := false
	for _, m := range c.Members {
		known = known || m.ID == c.Node
	}
	fault(c.Node == "", "a node needs a name")
	fault(!known, "node %q is not one of the cluster's members", c.Node)
	fault(c.Conn == nil || c.Raft == nil, "a node needs a connection to the workers and one to the other nodes")
	fault(c.Keys == nil && !c.readable(), "HTTP at %s can be reached by others: it needs keys, or to be public by name", listens(c.HTTP))
	return errors.Join(faults...)
}

// maxUpdate limits the size of an update. Every node's log takes all of it, at about 100 MB/s.
const maxUpdate = 256 << 20

// fits refuses runs that are too large for the log or the memory budget.
func (c *Config) fits(dim int) error {
	if bytes := vector(c.Run, dim); c.Run.Compress.Lossless() && bytes > maxUpdate {
		return c.Run.Fault("compress.kind",
			"an update is %d MB, and all of it goes through every node's log: must be topk, quant or another that sends less", bytes/1e6)
	}
	if need := mirrors(c.Run, dim); need > int64(c.Run.Compress.ServerMemory().Budget) {
		return c.Run.Fault("compress.budget",
			"%s keeps a vector for each of %d clients on every node, %d MB in all: allow as much, or choose memory mean, or feedback ec",
			compress.Feedbacks.NameOf(c.Run.Compress.Feedback), c.Run.Clients.Count, need/1e6)
	}
	return nil
}

// readable reports whether everybody who can reach the node's HTTP server may read it.
func (c *Config) readable() bool {
	if c.HTTPPublic || c.HTTP == nil {
		return true
	}
	host, _, err := net.SplitHostPort(listens(c.HTTP))
	return err == nil && config.IsLoopback(host)
}

func listens(l net.Listener) string {
	if l == nil {
		return ""
	}
	return l.Addr().String()
}

// shown returns a member's addresses for package site.
func (c *Config) shown(m quorum.Member) web.Member {
	return web.Member{ID: m.ID, Raft: m.Raft, URL: c.url(m)}
}

// shows returns members' addresses for package site.
func (c *Config) shows(members []quorum.Member) []web.Member {
	all := make([]web.Member, len(members))
	for i, m := range members {
		all[i] = c.shown(m)
	}
	return all
}

// url is the address of a member's HTTP server; empty for none.
func (c *Config) url(m quorum.Member) string {
	switch {
	case m.HTTP == "":
		return ""
	case c.Keys != nil:
		return "https://" + m.HTTP
	}
	return "http://" + m.HTTP
}
