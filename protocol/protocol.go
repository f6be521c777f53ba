// Package protocol defines the messages between workers, API clients and coordinator nodes, and the
// limits that both sides observe. Updates and versions are encoded as frames of package compress;
// everything else is JSON. Package transport carries the messages.
package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"weir/compress"
	"weir/internal/classify"
	"weir/internal/finding"
	"weir/internal/json"
	"weir/internal/mask"
	"weir/internal/phase"
	"weir/internal/wire"
	"weir/ledger"
	"weir/problem"
	"weir/vec"
)

// Intervals and timeouts, in nanoseconds. They are untyped, so they convert to time.Duration.
const (
	millisecond = 1_000_000
	second      = 1000 * millisecond

	BeatEvery   = 250 * millisecond // interval of the leader's heartbeats
	HelloEvery  = second            // interval of a worker's heartbeats
	Lease       = 10 * second       // a worker that sends no heartbeat for this long counts as disconnected
	BarredFor   = Lease / 2         // ban for exceeding a rate limit; shorter than the lease, in case of a mistake
	ResendAfter = 2 * second        // retransmission timeout for unacknowledged frames
	Stalled     = 20 * second       // a download without progress for this long fails

	// RestartTimeout is how long a restarted run waits for further workers after one has returned.
	RestartTimeout = 60 * second
)

// Limits of the protocol.
const (
	MaxInFlight = 16      // unacknowledged frames of an update: 4 MiB at most
	MaxMessage  = 1 << 20 // bytes; the default max_payload of NATS
	MaxClients  = 1000    // clients per message, so that their states fit into MaxMessage

	// MaxSmallFleet is the number of workers above which a run spreads its load over time.
	MaxSmallFleet = 64
)

// Newest is the newest model version that the sender knows, with a proof that it was committed.
// Only nodes can compute the proof. So if a leader lacks such a version, the nodes have lost a part
// of the log.
type Newest struct {
	Version uint64
	Proof   string `json:",omitempty"`
}

// Beat is the leader's heartbeat.
type Beat struct {
	Newest
	Run     string // the run's id
	Release string // the leader's build.Number
	Node    string
	Term    uint64
	Stopped string // why the run ended, or empty
	// Evaluating is set while a worker evaluates or downloads the final model of a stopped run. The
	// other workers stay connected in case that worker fails.
	Evaluating bool `json:",omitzero"`
	// Listening is set while a new run checks whether another run of its name uses the same NATS.
	// Only nodes use it.
	Listening bool `json:",omitzero"`
	// RunRules is the run's semantics version.
	RunRules ledger.Rules
	// Evaluated is 1 + the newest version whose evaluation is in the log, and Best 1 + the best one
	// by checkpoint.best; 0 is none. They tell workers which saved client states are still needed.
	Evaluated uint64 `json:",omitzero"`
	Best      uint64 `json:",omitzero"`
	// SilentNodes names the nodes that do not answer the leader, separated by spaces. Workers ask them
	// for no downloads.
	SilentNodes string `json:",omitzero"`
	// IsBusy says that the leader is alive, but its replies wait for its arithmetic, its log or other workers.
	IsBusy bool `json:",omitzero"`
	// Stretch lengthens HelloEvery and Lease. It never falls within a term.
	Stretch Stretch `json:",omitzero"`
}

// Hello is a worker's heartbeat. It also registers the worker's clients.
type Hello struct {
	Newest  // the newest version that the worker has heard of
	Worker  string
	Release string   // the worker's build.Number
	Process string   // random ID for each start of the worker; only one process per worker name takes part
	After   []string // earlier processes that used the same folder; its lock proves that they have exited
	Config  string   // digest of the worker's configuration; empty once the worker is admitted
	Problem string   // digest of the worker's problem; empty once the worker is admitted
	Build   string   `json:",omitzero"` // the worker's build of weir; empty once it is admitted
	Clients []Member
	// Since names an earlier exchange with the same clients. If it is set, Clients has only those that have changed.
	Since ExchangeID `json:",omitzero"`
	// From and Until paginate Clients, which lists the worker's clients in [From, Until). An Until
	// of 0 means no upper bound. A worker with more than MaxClients sends several heartbeats.
	From     uint32   `json:",omitzero"`
	Until    uint32   `json:",omitzero"`
	Step     float64  `json:",omitzero"` // nanoseconds per step of the fastest client, if steps depend on speed; 0 is unknown
	Joined   int64    `json:",omitzero"` // nanoseconds since the worker was admitted
	Clock    Exchange `json:",omitzero"` // clock sample from the previous heartbeat and its reply
	OwnSizes bool     `json:",omitzero"` // the clients have their own data, whose sizes the run's problem does not know
	Leaving  bool     // the worker is shutting down: the leader must not wait for its clients
	// Exhausted lists the clients in [From, Until) that have left because their privacy budget is used up,
	// or because their scripts have reached their last steps.
	Exhausted []uint32 `json:",omitzero"`
	// Excluded lists the clients in [From, Until) that have left because their rounds keep failing.
	Excluded []uint32 `json:",omitzero"`
	// IsNew is set until a leader has sent this process the state of a client.
	IsNew bool `json:",omitzero"`
	// IsDraining is set while the worker finishes its rounds in order to shut down.
	IsDraining bool `json:",omitzero"`
	// DiskError is the system's reason while the worker cannot write a client's state, which holds up the client's update.
	DiskError string `json:",omitzero"`
	Delays    Delays `json:",omitzero"`
	// Scripts has the phases of the worker's prepared scripts.
	Scripts []phase.Status `json:",omitzero"`
	// Findings has the worker's passing findings, and lasting ones that this leader has not acknowledged.
	Findings *finding.Relay `json:",omitzero"`
	// LacksFinalModel asks the nodes not to exit before this worker has the run's final model.
	LacksFinalModel bool `json:",omitzero"`
	// Table asks for the run's schema (Sync.Schema), and does not register the worker.
	Table *problem.TableSummary `json:",omitzero"`
	// Group is set in a run with secure aggregation.
	Group *GroupMember `json:",omitzero"`
}

// Delays is what a worker has measured of its open rounds, so that the leader need not guess why one is overdue.
type Delays struct {
	TrainingSeconds int  `json:",omitzero"` // the longest time that a round has been with the trainer
	DownloadSeconds int  `json:",omitzero"` // the longest time that a round has waited for its model
	IsRetrying      bool `json:",omitzero"` // a round has failed, and is being repeated
	// RetriesAllRounds says that every open round is being repeated, or waits for a trainer that keeps failing to start.
	RetriesAllRounds bool `json:",omitzero"`
	// Steps is how far the trainers have come in their long rounds.
	Steps problem.RoundSteps `json:",omitzero"`
}

// Covers reports whether a client is in the range of IDs that this heartbeat describes.
func (h *Hello) Covers(client uint32) bool {
	return client >= h.From && (h.Until == 0 || client < h.Until)
}

// Place formats a worker's process ID for people, as "PROCESS on MACHINE". Process IDs have the
// form MACHINE-PROCESS-RANDOM.
func Place(process string) string {
	parts := strings.Split(process, "-")
	last := len(parts) - 1
	if last < 2 {
		return process
	}
	return parts[last-1] + " on " + strings.Join(parts[:last-1], "-")
}

// Member describes one client that a worker hosts.
type Member struct {
	Client  uint32
	Samples uint64
	Cycle   int64 // expected nanoseconds of a round, from assignment to arrival; 0 if not known
	// Held is the newest round whose base model the client has downloaded. With clients.durations
	// the leader pauses the run's time until every active client has its base, so a worker sends a
	// heartbeat whenever Held changes.
	Held uint64 `json:",omitzero"`
}

// Sync is the leader's reply to a Hello, with the state of every client that the Hello lists.
type Sync struct {
	Beat
	Refused string               // why the worker cannot take part, or empty; retrying does not help
	Config  string               `json:",omitempty"` // the run's YAML config, if the worker is refused for a different one
	Problem *problem.Description `json:",omitempty"` // the run's problem, if the worker is refused for a different one
	Taken   string               // another process that owns the worker's name until its lease expires
	Rival   string               // another process that asked to take part under the worker's name, or empty
	Waiting int                  // number of clients that the run still waits for before it starts
	Step    float64              `json:",omitzero"` // the minimum Hello.Step of all workers
	// Time is the run's time in nanoseconds, for Hello.Clock. It is 0 if the run's time does not
	// follow the leader's clock.
	Time    int64 `json:",omitzero"`
	Task    Task  `json:",omitzero"`
	Clients []Note
	// Stamp is a reading of a clock of this leader that never stands still, in nanoseconds; see Timing.
	Stamp int64 `json:",omitzero"`
	// ID is set if the next heartbeat may name this exchange in Hello.Since.
	ID ExchangeID `json:",omitzero"`
	// IsDelta says that Clients has only the states that have changed after Hello.Since.
	IsDelta bool `json:",omitzero"`
	// NeedsAllClients is the whole reply of a leader that does not know Hello.Since.
	NeedsAllClients bool `json:",omitzero"`
	// MaxUngrantedBytes is the size above which an update needs an UploadRequest; 0 if none does.
	MaxUngrantedBytes int `json:",omitzero"`
	// DataSample is that of the run's problem, in the first reply that can have it, and after a lost one.
	DataSample *problem.DataSample `json:",omitzero"`
	// Schema answers Hello.Table; it is nil until the sites have agreed.
	Schema *problem.Schema `json:",omitzero"`
}

// Task is work on behalf of the whole run. The leader assigns it to one worker at a time, since
// nodes have neither the data nor the training program.
type Task struct {
	Describe bool   `json:",omitzero"` // send the run's problem, then the initial model
	Evaluate uint64 `json:",omitzero"` // 1 + the version to evaluate; 0 for none
	Position uint64 `json:",omitzero"` // of that version on a script's timeline
}

// Result is a worker's response to a Task. The description of a problem is followed by the initial
// model, in results of whole frames. A worker may publish MaxInFlight frames ahead of Reply.Received,
// for which a Result without frames asks.
type Result struct {
	Process string
	Task    Task
	Problem *problem.Description `json:",omitempty"`
	Metrics problem.Metrics      `json:",omitempty"`
	Samples []int                `json:",omitempty"` // sample count for each metric, if the clients evaluate
	Clients []problem.Own        `json:",omitempty"` // per-client metrics, if the clients evaluate; omitted if too large for a message
	Counts  *classify.Counts     `json:",omitzero"`  // of a built-in classifier, unless the clients evaluate
	Failure string               `json:",omitzero"`  // why the evaluation failed, in one line; Metrics is then empty
	Resume  bool                 `json:",omitzero"`  // with Problem: keep the frames that the log has for this problem
	Frames  []byte               `json:"-"`          // complete frames of the initial model
}

// AppendResult appends an encoded Result to dst: the length of its JSON in four bytes,
// little-endian, the result, its frames.
func AppendResult(dst []byte, r Result) []byte {
	head := Encode(r)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(head)))
	return append(append(dst, head...), r.Frames...)
}

// DecodeResult decodes what AppendResult wrote, or returns ErrMessage. The frames share the bytes
// of b.
func DecodeResult(b []byte) (r Result, err error) {
	in := wire.Reader{Rest: b}
	head := in.Take(int(in.Uint32()))
	if in.Failed {
		return r, fmt.Errorf("%w: a task result of %d bytes is truncated", ErrMessage, len(b))
	}
	err = Decode(head, &r)
	r.Frames = in.Rest
	if err == nil && len(r.Samples) > 0 && (len(r.Samples) != len(r.Metrics) || slices.Min(r.Samples) < 1) {
		err = fmt.Errorf("%w: %d metrics need one positive sample count each, got %v", ErrMessage, len(r.Metrics), r.Samples)
	}
	isInvalid := func(own problem.Own) bool { return own.Counts != nil && own.Counts.Check() != nil }
	if err == nil && (isInvalid(problem.Own{Counts: r.Counts}) || slices.ContainsFunc(r.Clients, isInvalid)) {
		err = fmt.Errorf("%w: %w", ErrMessage, classify.ErrInvalid)
	}
	return r, err
}

// Notes is a batch of notifications about a worker's clients, with an optional task.
type Notes struct {
	Newest
	Task    Task `json:",omitzero"`
	Clients []Note
	Grants  []Grant `json:",omitzero"`
}

// Note is a notification about one client. In a Sync it holds the client's whole state.
type Note struct {
	Client uint32
	// Seq is the client's newest round, which starts from version Base or a newer one (with
	// clients.durations exactly from Base); 0 before the first round. Awaited is set while the
	// ledger waits for the round's update. A round up to Seq that is neither awaited nor has an
	// outcome is void. With pipelining the client may be one round ahead.
	Seq     uint64 `json:",omitzero"`
	Base    uint64 `json:",omitzero"`
	Awaited bool   `json:",omitzero"`
	// Density is the fraction of its update that the client must send; 0 follows the config.
	Density float64 `json:",omitzero"`
	// Budget places round Seq in stop.steps.
	Budget problem.BudgetPosition `json:",omitzero"`
	// Steps is the number of steps that were planned for round Seq, or else that the client's measured
	// speed allows in a round; 0 if that is unknown.
	Steps int `json:",omitzero"`
	// EarlySteps and Overlap are those of replica.RoundPlan.
	EarlySteps int `json:",omitzero"`
	Overlap    int `json:",omitzero"`
	// Outcomes holds the outcomes of the client's last two decoded updates and of its last refused
	// update. The client already knows all older outcomes.
	Outcomes []Outcome `json:",omitempty"`
	// Received is the number of frames of update AckSeq that the leader holds.
	AckSeq   uint64 `json:",omitzero"`
	Received uint32 `json:",omitzero"`
	// Epoch is the client's error-feedback epoch on the server. A client that has lost its feedback
	// memory starts a higher epoch, and so does the server when it resets its update memory.
	Epoch uint32 `json:",omitzero"`
	// Offers lists the offers of all members of the client's group for round Seq, once all have
	// arrived. With secure aggregation a round starts from exactly Base.
	Offers []mask.Offer `json:",omitempty"`
}

// Outcome reports what happened to an update. An admitted update has two outcomes: one when it is
// admitted, and one with Version above 0 when it is committed.
type Outcome struct {
	Seq     uint64
	Verdict ledger.Verdict
	Reason  ledger.Reason `json:",omitzero"`
	Version uint64        `json:",omitzero"`
	Sum     uint32        `json:",omitzero"` // Checksum of the frames that were decoded
}

// Cancelled reports whether the round was cancelled, since its update would have been too stale
// (staleness.cutoff).
func (o Outcome) Cancelled() bool { return o.Verdict == ledger.Refused && o.Reason == ledger.TooOld }

// Checksum distinguishes different updates for the same round. Frame headers contain the frames'
// own checksums, so only the headers are hashed.
func Checksum(frames ...[]byte) (sum uint32) {
	for _, rest := range frames {
		for size := compress.SizeOf(rest); size > 0; size = compress.SizeOf(rest) {
			sum = crc32.Update(sum, crc32.IEEETable, rest[:compress.HeaderSize])
			rest = rest[size:]
		}
		sum = crc32.Update(sum, crc32.IEEETable, rest)
	}
	return sum
}

// Settled reports whether the outcome is final.
func (o Outcome) Settled() bool { return o.Verdict != ledger.Admitted || o.Version > 0 }

// Report has the statistics of an update, for the log and the record. Times are nanoseconds of the
// worker's clock.
type Report struct {
	problem.Report
	Norm float64 // L2 norm of the update
	// Cosine is the cosine between the update and the direction of the model up to its base, if
	// selection uses it.
	Cosine      *float64 `json:",omitempty"`
	Contraction float64
	ErrorNorm   float64
	Eta         float64 `json:",omitzero"`
	Waited      int64   // from the assignment, or a free pipeline slot, until the base model was available
	Queued      int64   // from then until the worker had a free core for the client
	Computed    int64   // spent on local training
	Logged      int64   `json:"-"` // measured by the leader: from proposing the assignment until it was applied
	Blocked     int64   // time since the last report during which the client could only wait for the network
	Downloaded  int     // bytes downloaded for the base model; a shared download counts for one client only
	Returned    int     // updates that returned to the client's feedback memory since its last report
	// Void is the round's number if it failed, or its loss or update was not finite. The round then
	// has no frames and is refused.
	Void    uint64 `json:",omitzero"`
	Failure string `json:",omitzero"` // why the round failed, in one line
	// ProcessWait and EvaluationWait are the parts of Queued + Computed in which the round's core or
	// trainer process was busy with other rounds, and with evaluations.
	ProcessWait    int64 `json:",omitzero"`
	EvaluationWait int64 `json:",omitzero"`
	Waits          Waits `json:"-"` // what the leader puts into the log
	// Overlapped is the part of Computed that was over when the base model arrived. Only a run that
	// plans its rounds has it.
	Overlapped int64 `json:",omitzero"`

	Timing Timing `json:",omitzero"`
	Phases Phases `json:"-"` // what the leader makes of it
}

// Waits holds the nanoseconds of record.UpdateRow's ProcessSeconds, EvaluationSeconds and FunctionSeconds.
type Waits struct{ Process, Evaluation, Function int64 }

// Upper bounds of the values in a report. Sums and squares of such values stay finite over any run.
const (
	maxMetricValue   = 1e30                     // a loss or a norm
	maxCount         = 1 << 40                  // bytes, samples, steps
	maxRoundDuration = 366 * 24 * 3600 * second // duration of one round
)

// Fault validates a report. It returns BadFrame for impossible values, NotFinite for a loss or norm
// that is too large to be summed, and None for a valid report.
func (r *Report) Fault() ledger.Reason {
	for _, t := range []int64{r.Waited, r.Queued, r.Computed, r.Blocked, r.ProcessWait, r.EvaluationWait, r.Overlapped} {
		if t < 0 || t > maxRoundDuration {
			return ledger.BadFrame
		}
	}
	for _, n := range []int{r.Steps, r.Samples, r.Size, r.Downloaded, r.Returned} {
		if n < 0 || n > maxCount {
			return ledger.BadFrame
		}
	}
	if c := r.Cosine; c != nil && !(*c >= -1 && *c <= 1) {
		return ledger.BadFrame
	}
	if !(r.ESS >= 0 && r.ESS <= maxCount) || r.Metrics.CheckReported() != nil || !r.Timing.isValid() {
		return ledger.BadFrame
	}
	for _, v := range []float64{r.Loss, r.RMS, r.Norm, r.Contraction, r.ErrorNorm, r.Eta} {
		if !(v >= -maxMetricValue && v <= maxMetricValue) {
			return ledger.NotFinite
		}
	}
	return ledger.None
}

// Sound reports whether m is valid: its cycle time must be in a plausible range.
func (m *Member) Sound() bool { return m.Cycle >= 0 && m.Cycle <= maxRoundDuration }

// Frame is one message of an update: an encoded frame and, in the first message, the report.
type Frame struct {
	Report *Report
	Bytes  []byte
}

// ErrMessage is returned for malformed messages.
var ErrMessage = errors.New("protocol: malformed message")

// AppendFrame appends an encoded Frame to dst: the length of the report's JSON in two bytes,
// little-endian, the report, the frame.
func AppendFrame(dst []byte, f Frame) []byte {
	var report []byte
	if f.Report != nil {
		report = Encode(f.Report)
	}
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(report)))
	dst = append(dst, report...)
	return append(dst, f.Bytes...)
}

// DecodeFrame decodes what AppendFrame wrote, or returns ErrMessage. The frame shares the bytes of
// b.
func DecodeFrame(b []byte) (Frame, error) {
	r := wire.Reader{Rest: b}
	report := r.Take(int(r.Uint16()))
	if r.Failed {
		return Frame{}, fmt.Errorf("%w: a frame of %d bytes is truncated", ErrMessage, len(b))
	}
	f := Frame{Bytes: r.Rest}
	if len(report) == 0 {
		return f, nil
	}
	f.Report = new(Report)
	return f, Decode(report, f.Report)
}

// Want is a download request for the newest model version, which must be at least AtLeast.
type Want struct {
	Have    uint64 // 1 + the version that the requester has; 0 for none
	AtLeast uint64
	Most    int `json:",omitzero"` // maximum bytes that may follow the Offer; 0 leaves that to the node
	// InitialDigest is the ledger.Digest of a model that the requester expects version 0 to be.
	InitialDigest string `json:",omitzero"`
}

// Offer is the reply to a Want. It describes the download, and is followed by the first part.
type Offer struct {
	Node    string
	Version uint64
	Whole   bool // the full model; otherwise one delta per version
	Bytes   int
	Behind  bool  // the node cannot serve AtLeast to this requester yet: retry
	Wait    int64 `json:",omitzero"` // nanoseconds to wait before retrying
	// MatchesInitial is set if version 0 is the newest, and has Want.InitialDigest. There is nothing to download.
	MatchesInitial bool `json:",omitzero"`
}

// Part is a request for one part of an Offer: up to Most bytes from the offset From.
type Part struct {
	Have    uint64
	Version uint64
	Whole   bool
	From    int `json:",omitzero"`
	Most    int `json:",omitzero"`
}

// AppendOffer appends an encoded Offer to dst: the length of its JSON in two bytes, the offer, the
// first part.
func AppendOffer(dst []byte, o Offer, part []byte) []byte {
	head := Encode(o)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(head)))
	return append(append(dst, head...), part...)
}

// DecodeOffer decodes what AppendOffer wrote, or returns ErrMessage.
func DecodeOffer(b []byte) (o Offer, part []byte, err error) {
	r := wire.Reader{Rest: b}
	head := r.Take(int(r.Uint16()))
	if r.Failed {
		return Offer{}, nil, fmt.Errorf("%w: a download offer of %d bytes is truncated", ErrMessage, len(b))
	}
	return o, r.Rest, Decode(head, &o)
}

// UnknownClientError is the error for a Control that names a client which never joined. A Reply marks it
// with IsClientUnknown.
type UnknownClientError string

func (e UnknownClientError) Error() string { return string(e) }

// Control is an operator's command: stop the run, add a node, remove one, make one the leader, or retire a client.
type Control struct {
	Name   string  // name of the intended run; the leader refuses commands for any other run
	Stop   string  `json:",omitempty"` // the reason for stopping the run
	Add    string  `json:",omitempty"` // name of the node to add
	Remove string  `json:",omitempty"` // name of the node to remove
	Retire *uint32 `json:",omitempty"` // ID of the client to retire
	Lead   string  `json:",omitempty"` // name of the node that is to lead
}

// Reply answers a Control or a Result.
type Reply struct {
	Error           string `json:",omitempty"`
	IsClientUnknown bool   `json:",omitzero"` // Error is an UnknownClientError

	// Received is the number of frames of the initial model that the leader has accepted.
	Received int `json:",omitzero"`
	// Sum answers Result.Resume with the ChecksumValues of those frames. A worker whose model begins
	// differently describes the problem again, without Resume.
	Sum uint32 `json:",omitzero"`
}

// ChecksumValues returns a checksum of a vector in which -0 counts as 0, as it does once decoded.
func ChecksumValues[T vec.Float](x []T) (sum uint32) {
	const chunkLen = 4096
	decoded := make([]T, min(chunkLen, len(x)))
	for chunk := range slices.Chunk(x, chunkLen) {
		y := decoded[:len(chunk)]
		clear(y)
		vec.Add(y, chunk)
		sum = crc32.Update(sum, crc32.IEEETable, vec.Bytes(y))
	}
	return sum
}

// Encode returns a message's JSON. It panics for types that are not messages.
func Encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

// Decode decodes a message's JSON, or returns ErrMessage.
func Decode(b []byte, v any) error {
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%w: %w", ErrMessage, err)
	}
	return nil
}
