package web

import (
	"weir/problem"
	"weir/record"
)

// Status is the state of the cluster and the run as one node knows it.
type Status struct {
	Run     string   `json:"run"`
	Data    string   `json:"data,omitempty"` // what the workers read, once the nodes know it
	Node    string   `json:"node"`           // the node that reports this
	Version uint64   `json:"version"`
	Leader  string   `json:"leader"` // empty without a leader
	Time    float64  `json:"time_seconds"`
	Done    float64  `json:"done"` // fraction of the run that is over
	Stopped string   `json:"stopped,omitempty"`
	Waiting int      `json:"waiting,omitzero"`       // clients that the run waits for before it starts; known to the leader
	Awaits  []string `json:"waits_for,omitempty"`    // who keeps the run from going on; known to the leader
	Model   float64  `json:"initial_model,omitzero"` // share of the initial model that the nodes have received, until it is whole
	Window  int      `json:"window"`                 // updates in the open window

	Updates   record.UpdateCounts `json:"updates"`
	BytesUp   uint64              `json:"bytes_up"`
	BytesDown uint64              `json:"bytes_down"`
	TrainLoss float64             `json:"train_loss"`        // of the newest version's updates, where they were computed
	Staleness float64             `json:"staleness"`         // of the newest version's updates, on average
	Metrics   map[string]float64  `json:"metrics,omitempty"` // of the newest evaluation
	Alarms    []Alarm             `json:"alarms"`
	Nodes     []NodeStatus        `json:"nodes"`
	Workers   []WorkerStatus      `json:"workers"`       // known to the leader
	States    map[string]int      `json:"client_states"` // how many clients are in each
	Clients   []ClientStatus      `json:"clients"`
}

// HasLoss reports whether clients may have losses. Those of a game have none.
func (s *Status) HasLoss() bool {
	for name := range s.Metrics {
		if problem.Proves(name) {
			return false
		}
	}
	return true
}

// Alarm tells what has gone wrong while the run goes on, and what to do about it.
type Alarm struct {
	Kind string `json:"kind"`
	Text string `json:"text"`
}

// The kinds of alarms: docs/cluster.md#alarms.
const (
	HungClient   = "hung client"
	SlowClient   = "slow client"
	SlowLink     = "slow link"
	SlowDisk     = "slow disk"
	LateClient   = "late client"
	IdleClient   = "idle client"
	Failing      = "failing client"
	LargeUpdates = "large updates"
	StaleUpdates = "stale updates"
	WorseFigure  = "worse figure"
	FullDisk     = "full disk"
	ExpiringKeys = "expiring keys"
	MoreAlarms   = "more"
)

// OfNodes are the kinds of alarms that every node raises, and not only a leader.
var OfNodes = []string{SlowDisk, FullDisk, ExpiringKeys}

// NodeStatus is the state of one node.
type NodeStatus struct {
	ID          string `json:"id"`
	Role        string `json:"role"` // leader, follower, candidate, learner, gone, cut off, starting, unknown
	PID         int    `json:"pid"`
	Build       string `json:"build"`
	Raft        string `json:"raft"`
	HTTP        string `json:"http"` // the URL at which it shows itself
	Version     uint64 `json:"version"`
	Digest      string `json:"digest"` // of the newest version that was digested, DigestAt
	DigestAt    uint64 `json:"digest_version"`
	LastContact int64  `json:"last_contact_ms"` // since it heard the leader, or since a node that is gone was heard; -1 for never
	Term        uint64 `json:"term"`
	Applied     uint64 `json:"applied_index"`
	LogBytes    int64  `json:"log_bytes"` // since the last snapshot
	Finished    bool   `json:"finished"`  // the run is over and its record is here

	Sync     float64 `json:"disk_sync_ms"`        // 99th percentile of raft's newest writes to the disk
	Election float64 `json:"election_timeout_ms"` // how long a candidate waits for votes
}

// Contact is the number of seconds since a follower heard the leader, or since a node that is gone
// was heard. It returns false where that is unknown, and for a leader.
func (n *NodeStatus) Contact() (ago float64, known bool) {
	return float64(n.LastContact) / 1e3, n.LastContact >= 0 && (n.Role == RoleFollower || n.Role == RoleGone)
}

// WorkerStatus is the state of one worker.
type WorkerStatus struct {
	ID      string   `json:"id"`
	Process string   `json:"process"`        // process id and machine
	Gone    bool     `json:"gone"`           // it ended without leaving the run
	Joined  float64  `json:"joined_seconds"` // since it joined the run
	Clients []uint32 `json:"clients"`
}

// ClientStatus is the state of one client.
type ClientStatus struct {
	ID        uint32  `json:"id"`
	Worker    string  `json:"worker"`    // known to the leader
	State     string  `json:"state"`     // absent, joined, idle, working, waiting
	Staleness uint64  `json:"staleness"` // versions since the one that its latest round was given out at
	Updates   uint64  `json:"updates"`   // committed
	LastLoss  float64 `json:"last_loss"`
	Blocked   float64 `json:"blocked_fraction"` // of the time in which it could have computed, the part that the network took
}

// Report is a node's state for the other nodes, with what only a leader knows.
type Report struct {
	Node    NodeStatus     `json:"node"`
	Time    float64        `json:"time_seconds,omitzero"` // this and what follows: from a leader
	Done    float64        `json:"done,omitzero"`
	Waiting int            `json:"waiting,omitzero"`
	Awaits  []string       `json:"waits_for,omitempty"`
	Workers []WorkerStatus `json:"workers,omitempty"`
	Alarms  []Alarm        `json:"alarms,omitempty"`
}

// Learn adds what only the leader knows, and how far the run is if this node is behind.
func (s *Status) Learn(r *Report) {
	if r.Node.Version > s.Version {
		s.Version, s.Time, s.Done = r.Node.Version, max(s.Time, r.Time), max(s.Done, r.Done)
	}
	s.Waiting, s.Awaits, s.Workers = r.Waiting, r.Awaits, r.Workers
	for _, w := range r.Workers {
		for _, client := range w.Clients {
			if int(client) < len(s.Clients) {
				s.Clients[client].On(w.ID, r.Waiting == 0)
			}
		}
	}
}

// On notes the worker that hosts a client.
func (c *ClientStatus) On(worker string, started bool) {
	c.Worker = worker
	if c.State == Absent && !started {
		c.State = Joined
	}
}

// The roles of a node.
const (
	RoleLeader    = "leader"
	RoleFollower  = "follower"
	RoleCandidate = "candidate"
	RoleLearner   = "learner"  // receives the log, and has no vote yet
	RoleGone      = "gone"     // does not answer
	RoleCutOff    = "cut off"  // answers, and the other nodes do not hear it
	RoleStarting  = "starting" // reads its log, or waits for the other nodes
	RoleUnknown   = "unknown"  // its HTTP address is not known, as that of a node that was added and has not answered
)

// The states of a client.
const (
	Absent  = "absent"
	Joined  = "joined" // its worker is there, and the run has not started
	Idle    = "idle"
	Working = "working"
	Waiting = "waiting" // for its update's window to close
)
