package record

import "weir/internal/finding"

// optionalUpdateColumns are added to updates.csv by the first row that has a value. Simulations thus lack
// those of clusters, and a resumed run gains those that its release lacked. They hold only numbers.
var optionalUpdateColumns = []string{
	"discount", "worker", "process_seconds", "evaluation_seconds", "function_seconds",
	"absent_seconds", "startup_seconds", "failed_seconds", "encode_seconds", "unexplained_seconds",
}

// listOptionalValues returns the values of optionalUpdateColumns. 0 is an empty cell.
func (u *UpdateRow) listOptionalValues() [10]float64 {
	return [...]float64{
		u.Discount, float64(u.Worker), u.ProcessSeconds, u.EvaluationSeconds, u.FunctionSeconds,
		u.AbsentSeconds, u.StartupSeconds, u.FailedSeconds, u.EncodeSeconds, u.UnexplainedSeconds,
	}
}

// WorkerName returns the name of the worker with a number, or "" if the summary has no such worker.
func (s *Summary) WorkerName(number int) string {
	if number < 1 || number > len(s.Workers) {
		return ""
	}
	return s.Workers[number-1].Name
}

// Worker holds the totals of the rounds that one worker of a cluster has sent.
type Worker struct {
	Name            string  `json:"name"`
	Rounds          uint64  `json:"rounds"`
	ComputeSeconds  float64 `json:"compute_seconds"`       // includes WaitSeconds
	WaitSeconds     float64 `json:"wait_seconds,omitzero"` // for a core or a trainer process
	TransferSeconds float64 `json:"transfer_seconds"`      // downloads and uploads; 0 if they overlap with training
	Samples         uint64  `json:"samples,omitzero"`
	BytesUp         uint64  `json:"bytes_up,omitzero"`
	BytesDown       uint64  `json:"bytes_down,omitzero"`
	// RecentTransferSeconds is the median of the newest rounds' transfers, which one outage does not move.
	// It is 0 up to release 0.7.0.
	RecentTransferSeconds float64 `json:"recent_transfer_seconds,omitzero"`
}

// Node holds the load on a coordinator node's disk and network link, since its process started.
type Node struct {
	Name        string  `json:"name"`
	IsLeader    bool    `json:"leader,omitzero"`       // at the last measurement
	SyncSeconds float64 `json:"sync_seconds,omitzero"` // mean duration of a write to the raft log
	// In and Out are absent on loopback, outside Linux, and with client-level privacy.
	In  Traffic `json:"in,omitzero"`
	Out Traffic `json:"out,omitzero"`
}

// Traffic describes one direction of a machine's network interface while the run was in progress.
// It includes packet headers and the traffic of other programs.
type Traffic struct {
	Bytes  uint64  `json:"bytes"`
	Peak   float64 `json:"peak_bits_per_second"` // the rate that was exceeded for 5% of the time
	AtPeak float64 `json:"at_peak"`              // fraction of the time with at least 80% of Peak
}

// Event is something that happened to a machine of a cluster.
type Event struct {
	Time    float64      `json:"time"` // seconds since the run began
	Kind    string       `json:"kind"`
	Machine string       `json:"machine,omitempty"` // a worker or a node; empty if the event concerns the whole run
	Text    string       `json:"text,omitempty"`
	Alarm   finding.Kind `json:"alarm,omitempty"` // of the alarm that was raised or cleared; empty up to release 0.7.0
}

// The kinds of events.
const (
	LeaderElected = "leader elected"
	NodeLost      = "node lost"
	NodeReturned  = "node returned"
	WorkerJoined  = "worker joined"
	WorkerLeft    = "worker left"
	WorkerLost    = "worker lost"
	AlarmRaised   = "alarm"
	AlarmCleared  = "alarm cleared"
)

// Describe returns the event as a phrase, such as "worker lost: worker-2".
func (e Event) Describe() string {
	if e.Text != "" {
		return e.Kind + ": " + e.Text
	}
	return e.Kind + ": " + e.Machine
}
