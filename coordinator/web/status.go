package web

import (
	"strings"

	"weir/internal/finding"
	"weir/internal/json"
	"weir/internal/phase"
	"weir/kind"
	"weir/problem"
	"weir/record"
	"weir/replica"
	"weir/report"
)

// Status is the state of the cluster and the run as one node knows it.
type Status struct {
	Run       string                 `json:"run"`
	Data      string                 `json:"data,omitempty"`      // the workers' data source, once known
	Partition string                 `json:"partition,omitempty"` // how the data is divided among the clients
	Choices   []kind.ResolvedSetting `json:"choices,omitempty"`   // what the workers have guessed from their data
	Node      string                 `json:"node"`                // the node that reports this
	Version   uint64                 `json:"version"`
	Leader    string                 `json:"leader"` // empty without a leader
	Time      float64                `json:"time_seconds"`
	Done      float64                `json:"done"` // completed fraction of the run
	Stopped   string                 `json:"stopped,omitempty"`
	Waiting   int                    `json:"waiting,omitzero"`       // clients still needed to start the run; from the leader
	Awaits    []string               `json:"waits_for,omitempty"`    // workers or clients that the run is stalled on; from the leader
	Stall     string                 `json:"stall,omitempty"`        // Wait as a sentence, unless Awaits explains it
	Wait      *replica.Wait          `json:"wait,omitempty"`         // why the run stands still; from the leader
	Model     float64                `json:"initial_model,omitzero"` // fraction of the initial model received; 0 once it is complete
	Window    int                    `json:"window"`                 // updates in the open window

	// With stop.steps: that limit, the samples of the committed updates, and the newest rate that a program has reported.
	StepBudget   uint64   `json:"step_budget,omitzero"`
	Parameters   int      `json:"parameters,omitzero"` // of the model, once known
	Samples      uint64   `json:"samples,omitzero"`
	LearningRate *float64 `json:"learning_rate,omitempty"`
	// Gain is nil unless the run measures it.
	Gain *record.GainEstimate `json:"gain,omitempty"`
	// EvaluatedVersion is the version of Metrics; nil if there are none.
	EvaluatedVersion *uint64 `json:"evaluated_version,omitempty"`

	// MainMetrics names those of Metrics that a trainer's user watches.
	MainMetrics []string `json:"main_metrics,omitempty"`
	// RoundSteps is how far the long rounds in progress have come; from the leader.
	RoundSteps problem.RoundSteps `json:"round_steps,omitzero"`
	// Scripts has the phases of prepared scripts, from the leader. Outlook says what they have ahead.
	Scripts []phase.Status   `json:"scripts,omitempty"`
	Outlook *replica.Outlook `json:"outlook,omitempty"`
	// Findings has all that holds now: the warnings so far, Alarms, Wait, SlowWorkers, and a standstill.
	Findings []finding.Finding `json:"findings,omitempty"`

	Updates     record.UpdateCounts `json:"updates"`
	Steps       uint64              `json:"steps,omitzero"` // the spent part of stop.steps
	BytesUp     uint64              `json:"bytes_up"`
	BytesDown   uint64              `json:"bytes_down"`
	TrainLoss   float64             `json:"train_loss"`        // mean training loss of the newest version's updates
	Staleness   float64             `json:"staleness"`         // mean staleness of the newest version's updates
	Metrics     map[string]float64  `json:"metrics,omitempty"` // results of the newest evaluation
	Alarms      []Alarm             `json:"alarms"`
	SlowWorkers []string            `json:"slow_workers,omitempty"` // a sentence for each worker that is much slower than the others
	IsEmulated  bool                `json:"emulated,omitzero"`      // the workers take their times from the config
	Nodes       []NodeStatus        `json:"nodes"`
	Workers     []WorkerStatus      `json:"workers"`       // from the leader
	States      map[string]int      `json:"client_states"` // number of clients in each state
	Clients     []ClientStatus      `json:"clients"`
}

// NameSlowWorkers sets SlowWorkers from the totals of Workers.
func (s *Status) NameSlowWorkers() {
	var totals []record.Worker
	for _, w := range s.Workers {
		totals = append(totals, w.Totals)
	}
	s.SlowWorkers = report.DescribeSlowWorkers(totals)
	s.AddFindings(report.ListSlowWorkers(totals)...)
}

// AddFindings adds findings, with their sentences.
func (s *Status) AddFindings(all ...finding.Finding) {
	for _, f := range all {
		s.Findings = append(s.Findings, f.WithText())
	}
}

// withholdsUploads reports whether BytesUp is 0 because of client-level privacy. Otherwise every
// admitted update adds to it.
func (s *Status) withholdsUploads() bool { return s.BytesUp == 0 && s.Updates.Admitted > 0 }

// MarshalJSON writes null, not 0, for the uploaded bytes if they are withheld.
func (s Status) MarshalJSON() ([]byte, error) {
	type plain Status // drops the methods, to avoid infinite recursion
	if !s.withholdsUploads() {
		return json.Marshal(plain(s))
	}
	return json.Marshal(struct {
		plain
		BytesUp *uint64 `json:"bytes_up"` // hides the embedded field
	}{plain: plain(s)})
}

// HasLoss reports whether clients report a training loss. Clients of a game-theoretic problem do
// not.
func (s *Status) HasLoss() bool {
	for name := range s.Metrics {
		if problem.Proves(name) {
			return false
		}
	}
	return true
}

// Alarm describes a problem in a run, and what to do about it.
type Alarm struct {
	Kind   string `json:"kind"`
	Text   string `json:"text"`
	Worker string `json:"worker,omitempty"` // set if the alarm stands for all of one worker's clients that have it
}

// FindingKind returns the kind of the alarm's finding.
func (a Alarm) FindingKind() finding.Kind { return finding.Kind(strings.ReplaceAll(a.Kind, " ", "_")) }

// The kinds of alarms, documented in docs/cluster.md#alarms.
const (
	HungClient        = "hung client"
	WorkerDisk        = "worker disk"
	SlowClient        = "slow client"
	SlowLink          = "slow link"
	SlowDisk          = "slow disk"
	LateClient        = "late client"
	FailingClient     = "failing client"
	LargeUpdates      = "large updates"
	FullDisk          = "full disk"
	ExpiringKeys      = "expiring keys"
	RepeatedElections = "repeated elections"
	LaggingNode       = "lagging node"
	LeaderLink        = "leader link"
	MoreAlarms        = "more"
)

// NodeAlarmKinds lists the kinds of alarms that every node raises, not only the leader.
var NodeAlarmKinds = []string{SlowDisk, FullDisk, ExpiringKeys, RepeatedElections}

// NodeStatus is the state of one node.
type NodeStatus struct {
	ID          string `json:"id"`
	Role        string `json:"role"` // leader, follower, candidate, learner, gone, cut off, starting, unknown
	PID         int    `json:"pid"`
	Build       string `json:"build"`
	Raft        string `json:"raft"`
	HTTP        string `json:"http"` // base URL of the node's HTTP server
	Version     uint64 `json:"version"`
	Digest      string `json:"digest"` // model digest of version DigestAt
	DigestAt    uint64 `json:"digest_version"`
	LastContact int64  `json:"last_contact_ms"` // since contact with the leader, or with this node if it is gone; -1 for never
	Term        uint64 `json:"term"`
	Applied     uint64 `json:"applied_index"`
	LogBytes    int64  `json:"log_bytes"` // log growth since the last snapshot
	Finished    bool   `json:"finished"`  // the run has finished and this node has written its record

	Sync     float64 `json:"disk_sync_ms"`        // 99th percentile of recent disk sync latencies
	Election float64 `json:"election_timeout_ms"` // how long a candidate waits for votes

	Load record.Node `json:"load,omitzero"` // of the node's disk and link
}

// SecondsSinceContact returns the seconds since a follower last heard from the leader, or since an unreachable
// node last responded. It returns false if that is unknown, and for a leader.
func (n *NodeStatus) SecondsSinceContact() (ago float64, known bool) {
	return float64(n.LastContact) / 1e3, n.LastContact >= 0 && (n.Role == RoleFollower || n.Role == RoleGone)
}

// WorkerStatus is the state of one worker.
type WorkerStatus struct {
	ID      string   `json:"id"`
	Process string   `json:"process"`        // process id and machine
	Gone    bool     `json:"gone"`           // the worker disconnected without leaving the run
	Joined  float64  `json:"joined_seconds"` // time since the worker joined the run
	Clients []uint32 `json:"clients"`

	Totals record.Worker `json:"totals,omitzero"` // of the worker's rounds since the run began
}

// ClientStatus is the state of one client.
type ClientStatus struct {
	ID        uint32           `json:"id"`
	Worker    string           `json:"worker"`    // name of the hosting worker; from the leader
	State     string           `json:"state"`     // absent, joined, idle, working, waiting, finished
	Standing  replica.Standing `json:"standing"`  // also says whether an absent client may return
	Staleness uint64           `json:"staleness"` // of a working client's round so far, and otherwise of its last update
	Updates   uint64           `json:"updates"`   // number of committed updates
	LastLoss  float64          `json:"last_loss"`
	Blocked   float64          `json:"blocked_fraction"` // share of the available compute time spent waiting for the network
}

// Report is the status that a node shares with the other nodes. A leader's report includes what
// only the leader knows.
type Report struct {
	Node    NodeStatus     `json:"node"`
	Time    float64        `json:"time_seconds,omitzero"` // only a leader sets the fields from Time to Workers
	Done    float64        `json:"done,omitzero"`
	Waiting int            `json:"waiting,omitzero"`
	Awaits  []string       `json:"waits_for,omitempty"`
	Wait    *replica.Wait  `json:"wait,omitempty"`
	Workers []WorkerStatus `json:"workers,omitempty"`
	Alarms  []Alarm        `json:"alarms,omitempty"`

	Findings   []finding.Finding  `json:"findings,omitempty"` // the passing ones of this node
	RoundSteps problem.RoundSteps `json:"round_steps,omitzero"`
	Scripts    []phase.Status     `json:"scripts,omitempty"`
}

// MergeLeaderReport merges the leader's report into s, including the run's progress if this node lags behind.
func (s *Status) MergeLeaderReport(r *Report) {
	if r.Node.Version > s.Version {
		s.Version, s.Time, s.Done = r.Node.Version, max(s.Time, r.Time), max(s.Done, r.Done)
	}
	s.Waiting, s.Awaits, s.Workers, s.RoundSteps = r.Waiting, r.Awaits, r.Workers, r.RoundSteps
	s.Scripts = r.Scripts
	s.SetWait(r.Wait)
	for _, w := range r.Workers {
		for _, client := range w.Clients {
			if int(client) < len(s.Clients) {
				s.Clients[client].SetWorker(w.ID, r.Waiting == 0)
			}
		}
	}
}

// SetWait records why the run stands still. A client whose round is kept open without a worker shows as absent.
func (s *Status) SetWait(w *replica.Wait) {
	s.Wait = w
	if w == nil || w.Code == replica.WaitForStart || w.Code == replica.WaitForRound {
		return
	}
	s.Stall = w.String()
	for _, id := range w.Clients {
		if int(id) < len(s.Clients) && s.Clients[id].Standing == replica.Present {
			s.Clients[id].State = Absent
		}
	}
}

// DescribeState returns the client's state, or the more precise standing of an absent client.
func (c *ClientStatus) DescribeState() string {
	if c.Standing == replica.Excluded || c.Standing == replica.Retired {
		return string(c.Standing)
	}
	return c.State
}

// SetWorker records the worker that hosts a client, and marks the client as joined if the run has not
// started.
func (c *ClientStatus) SetWorker(worker string, started bool) {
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
	RoleLearner   = "learner"  // receives the log, and has no vote yet, or still copies saved models
	RoleGone      = "gone"     // unreachable
	RoleCutOff    = "cut off"  // responds to the operator, but is partitioned from the other nodes
	RoleStarting  = "starting" // reading its log, or waiting for the other nodes
	RoleUnknown   = "unknown"  // HTTP address unknown, as for a newly added node that has not responded yet
)

// The states of a client.
const (
	Absent   = "absent"
	Joined   = "joined" // its worker is connected, but the run has not started
	Idle     = "idle"
	Working  = "working"
	Waiting  = "waiting"  // its update is waiting for the window to close
	Finished = "finished" // its script has ended, or its privacy budget is used
)
