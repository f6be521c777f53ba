package coordinator

import (
	"errors"
	"fmt"
	"net"
	"time"

	"go.uber.org/zap"

	"weir/aggregate"
	"weir/compress"
	"weir/config"
	"weir/coordinator/quorum"
	"weir/coordinator/web"
	"weir/internal/capacity"
	"weir/keys"
	"weir/transport"
)

// Config configures a node.
type Config struct {
	Node    string          // this node's name among Members
	Members []quorum.Member // initial members of the cluster
	Dir     string          // folder for the log, snapshots and record; empty keeps everything in memory, for tests
	Workers []config.Worker // expected workers, used to list missing workers in the status; may be nil
	Data    string          // folder that holds the data sets
	Run     config.Config   // the run's config
	// Written is the config as the user wrote it. Set it if the caller restarts the node after a
	// *RestartError: keys that the user omitted then take the run's values. If it is nil, all of
	// Run must match the run.
	Written *config.Config
	// Subjects are the run's NATS subjects. The zero value derives them from the run's name.
	Subjects transport.Subjects
	// Shared is set if other runs may use the same NATS server. A new run then listens briefly to
	// check that its name is not already in use.
	Shared bool
	// RecordFrames records the whole log for replay, with a digest of every version. A node that
	// has started recording continues even if this is not set.
	RecordFrames bool
	// Stay keeps the node running after the run has finished, until the context is cancelled.
	Stay bool
	// AwaitsWorkers keeps the clients of an absent worker in a run with clients.durations, which then
	// still equals its simulation. Set it if a supervisor restarts the workers.
	AwaitsWorkers bool
	// RestartsWorkers says that a supervisor starts every worker again that has exited, as weir up does. The
	// clock of stop.time then waits longer for them, and a run that they have left for good fails.
	RestartsWorkers bool

	programs *programWatch
	// Resume allows the config's stop conditions to differ from those of the run in Dir. The run
	// adopts the new conditions, and resumes if it had finished or failed.
	Resume bool
	Conn   transport.Conn // connection to the workers; the caller closes it after Run
	// Bar bans a worker from connecting for the duration d. It is nil if the node does not control
	// the NATS server.
	Bar        func(worker string, d time.Duration)
	Raft       quorum.Network // network to the other nodes; the caller closes it after Run
	HTTP       net.Listener   // serves status, metrics and the live page; nil disables HTTP. Run closes it
	Keys       *keys.Folder   // this node's keys, for access control on HTTP (then a TLS listener); nil for a cluster without keys
	HTTPPublic bool           // allows unauthenticated HTTP from other machines; only for trusted networks
	Timeouts   quorum.Timeouts
	Log        *zap.Logger
	// OwnProcess means that the node has the process to itself, and may set its memory limit.
	OwnProcess bool

	// The remaining fields are for tests. The first two are the log size in bytes that triggers a
	// snapshot, and the number of entries kept before a snapshot; 0 selects the defaults.
	snapshotAfterBytes int64
	trailingEntries    uint64
	segmentBytes       int                         // size of a log file, in bytes
	diskWriteHook      func() error                // called before each disk write to inject errors; may be nil
	wallClock          func(t time.Time) time.Time // fakes the wall clock at t; nil uses wallTime
	freeDiskSpace      func(dir string) uint64     // fakes the free disk space in bytes; nil asks the system
	machine            *capacity.Machine           // fakes the machine's capacity; nil measures it
	alwaysSpill        bool                        // makes the node spill however small the model is
	counters           *counters                   // lets a test read the node's counters; nil allocates new counters
	receiveStatus      func(web.Node)              // lets a test read the status without HTTP; may be nil
	combiner           any                         // a problem.Combiner that takes the place of the aggregation program; may be nil
}

// validate fills in defaults and returns all configuration errors.
func (c *Config) validate() error {
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	if c.wallClock == nil {
		c.wallClock = wallTime
	}
	if c.freeDiskSpace == nil {
		c.freeDiskSpace = capacity.FreeDiskBytes
	}
	if c.Subjects == (transport.Subjects{}) {
		c.Subjects = transport.NewSubjects(c.Run.Name)
	}
	var errs []error
	failIf := func(bad bool, format string, args ...any) {
		if bad {
			errs = append(errs, fmt.Errorf("coordinator: "+format, args...))
		}
	}
	known := false
	for _, m := range c.Members {
		known = known || m.ID == c.Node
	}
	failIf(c.Node == "", "a node needs a name")
	failIf(!known, "node %q is not one of the cluster's members", c.Node)
	failIf(c.Conn == nil || c.Raft == nil, "a node needs both a connection to the workers and a raft network")
	failIf(c.Keys == nil && !c.allowsAnonymousHTTP(), "HTTP address %s is reachable from other machines: use keys, or explicitly make it public", listenAddress(c.HTTP))
	return errors.Join(errs...)
}

// checkModelSize returns an error if a model with dim parameters is too large for the memory budget
// or for this machine.
func (c *Config) checkModelSize(dim int) error {
	if need := feedbackMirrorBytes(c.Run, dim); need > int64(c.Run.Compress.ServerMemory().Budget) {
		return c.Run.Fault("compress.budget",
			"%s stores a vector for each of %d clients on every node, %d MB in all: raise the budget, or choose memory mean or feedback ec",
			compress.Feedbacks.NameOf(c.Run.Compress.Feedback), c.Run.Clients.Capacity(), need/1e6)
	}
	_, err := c.planResources(dim)
	return err
}

// allowsAnonymousHTTP reports whether HTTP may be served without authentication: it is disabled,
// bound to loopback, or explicitly public.
func (c *Config) allowsAnonymousHTTP() bool {
	if c.HTTPPublic || c.HTTP == nil {
		return true
	}
	host, _, err := net.SplitHostPort(listenAddress(c.HTTP))
	return err == nil && config.IsLoopback(host)
}

func listenAddress(l net.Listener) string {
	if l == nil {
		return ""
	}
	return l.Addr().String()
}

// webMember converts a member's addresses for package web.
func (c *Config) webMember(m quorum.Member) web.Member {
	return web.Member{ID: m.ID, Raft: m.Raft, URL: c.memberURL(m)}
}

// webMembers converts the members' addresses for package web.
func (c *Config) webMembers(members []quorum.Member) []web.Member {
	all := make([]web.Member, len(members))
	for i, m := range members {
		all[i] = c.webMember(m)
	}
	return all
}

// memberURL returns the base URL of a member's HTTP server, or "" if it has none.
func (c *Config) memberURL(m quorum.Member) string {
	switch {
	case m.HTTP == "":
		return ""
	case c.Keys != nil:
		return "https://" + m.HTTP
	}
	return "http://" + m.HTTP
}

// hasFixedDurations reports whether clients.durations fixes the duration of each round.
func (c *Config) hasFixedDurations() bool { return len(c.Run.Clients.Durations) > 0 }

// waitsForRounds reports whether the run's result depends on every round that it has assigned.
func (c *Config) waitsForRounds() bool {
	f, _ := c.Run.Aggregate.Policy.(aggregate.FedAvg)
	return c.hasFixedDurations() || aggregate.Rounds(c.Run.Aggregate.Policy) && f.Deadline == 0 && (f.Quorum == 0 || f.Quorum == 1)
}
