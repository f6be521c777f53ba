// Package protocol has the messages between workers, clients of the API and coordinator nodes, and
// the limits that both sides keep to. Frames of updates and versions are those of package compress;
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
	"weir/internal/json"
	"weir/internal/wire"
	"weir/ledger"
	"weir/problem"
)

// Times of the protocol, in nanoseconds: untyped, so each is a time.Duration where one is wanted.
const (
	millisecond = 1_000_000
	second      = 1000 * millisecond

	BeatEvery   = 250 * millisecond // the leader's heartbeat
	HelloEvery  = second            // a worker's heartbeat
	Lease       = 10 * second       // a worker that sends no hello for this long is gone
	BarredFor   = Lease / 2         // how long a worker that sends too much is refused; less than its lease, in case of a mistake
	ResendAfter = 2 * second
	Stalled     = 20 * second // a download without progress for this long is over
)

// Limits of the protocol.
const (
	MaxInFlight = 16      // unacknowledged frames of an update: 4 MiB at most
	MaxMessage  = 1 << 20 // bytes; what NATS lets pass by default
	MaxClients  = 1000    // in a message: their states fit into it
)

// Newest is the newest version that the sender knows, with its proof. Only nodes can compute the
// proof, and do so for committed versions. So a leader that lacks such a version leads nodes that
// have lost a part of the run.
type Newest struct {
	Version uint64
	Proof   string `json:",omitempty"`
}

// Beat is the leader's heartbeat.
type Beat struct {
	Newest
	Run     string // the run's id
	Node    string
	Term    uint64
	Stopped string // why the run ended, or empty
	// Evaluating is set while a worker evaluates the model of a run that has stopped. The others
	// stay in case that it fails.
	Evaluating bool `json:",omitzero"`
	// Listening is set while a new run checks whether another run of its name uses the same NATS.
	// Only nodes use it.
	Listening bool `json:",omitzero"`
	// Parts says that the leader understands Hello.From and Hello.Until.
	Parts bool `json:",omitzero"`
	// RunRules are the rules of the run. Leaders of 0.1.0 and 0.2.0 do not send them.
	RunRules *ledger.Rules `json:",omitzero"`
	// Evaluated is 1 + the newest version whose evaluation is in the log, and Best 1 + the best one
	// by checkpoint.best; 0 is none. They tell workers which saved client states are still needed.
	Evaluated uint64 `json:",omitzero"`
	Best      uint64 `json:",omitzero"`
}

// Hello is a worker's heartbeat. It also registers the worker's clients.
type Hello struct {
	Newest  // that the worker has heard of
	Worker  string
	Process string   // random at every start of the worker: only one process of a worker's name takes part
	After   []string // earlier processes of the same folder, whose lock shows that they have ended
	Config  string   // the digest of its configuration; empty once the worker has been let in
	Problem string   // the same of its problem
	Build   string   `json:",omitzero"` // of weir; empty once let in
	Clients []Member
	// Rules are the newest that the worker knows; 0 from release 0.2.0 and earlier.
	Rules ledger.Rules `json:",omitzero"`
	// Clients has all of the worker's clients from From on and below Until; an Until of 0 is no
	// bound. A worker with more than MaxClients names them in several hellos.
	From     uint32   `json:",omitzero"`
	Until    uint32   `json:",omitzero"`
	Step     float64  `json:",omitzero"` // nanoseconds of a step of its fastest client, where steps go by speed; 0 is unknown
	Joined   int64    `json:",omitzero"` // nanoseconds since it was let in
	Clock    Exchange `json:",omitzero"` // the last hello and its answer
	OwnSizes bool     `json:",omitzero"` // its clients have data of their own, whose sizes the run's problem does not know
	Leaving  bool     // the worker is about to end: the leader must not wait for its clients
}

// Covers reports whether h says if the worker hosts a client.
func (h *Hello) Covers(client uint32) bool {
	return client >= h.From && (h.Until == 0 || client < h.Until)
}

// Place tells people where a worker's process is. The worker names its processes
// MACHINE-PROCESS-RANDOM.
func Place(process string) string {
	parts := strings.Split(process, "-")
	last := len(parts) - 1
	if last < 2 {
		return process
	}
	return parts[last-1] + " on " + strings.Join(parts[:last-1], "-")
}

// Member is one client of a worker.
type Member struct {
	Client  uint32
	Samples uint64
	Cycle   int64 // expected nanoseconds of a round, from assignment to arrival; 0 if not known
	// Held is the newest round whose base the client holds. With clients.durations the leader stops
	// the run's time until every working client holds its base, so a worker sends a hello whenever
	// this changes.
	Held uint64 `json:",omitzero"`
}

// Sync answers a Hello with the state of every client in it.
type Sync struct {
	Beat
	Refused string               // why the worker cannot take part, or empty; another hello does not help
	Config  string               `json:",omitempty"` // the run's configuration, YAML, for a worker that is refused since it has another
	Problem *problem.Description `json:",omitempty"` // the same of the run's problem
	Taken   string               // which process takes part in the worker's place, until nothing is heard of it for Lease
	Rival   string               // another process that asked to take part under the worker's name, or empty
	Waiting int                  // clients that the run still waits for before it starts
	Step    float64              `json:",omitzero"` // the least Hello.Step of all workers
	// of the run, in nanoseconds, for Hello.Clock; 0 if it does not follow the leader's clock
	Time    int64 `json:",omitzero"`
	Task    Task  `json:",omitzero"`
	Clients []Note
	Rules   ledger.Rules `json:",omitzero"` // of the run
}

// Task is work for the whole run. The leader gives it to one worker at a time, since nodes have
// neither the data nor the program that trains.
type Task struct {
	Describe bool   `json:",omitzero"` // send the run's problem, then the initial model
	Evaluate uint64 `json:",omitzero"` // 1 + the version to evaluate; 0 for none
}

// Result answers a Task. The description of a problem is followed by the initial model, in results
// of some frames each. A worker sends each result as a request, and the next after the answer.
type Result struct {
	Process string
	Task    Task
	Problem *problem.Description `json:",omitempty"`
	Metrics problem.Metrics      `json:",omitempty"`
	Samples []int                `json:",omitempty"` // behind each of the metrics, if the clients evaluate
	Clients []problem.Own        `json:",omitempty"` // the metrics of each, likewise; none if they are too many for a message
	Failure string               `json:",omitzero"`  // why the evaluation failed, in one line; it has no metrics
	Frames  []byte               `json:"-"`          // whole ones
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
		return r, fmt.Errorf("%w: a result of %d bytes", ErrMessage, len(b))
	}
	err = Decode(head, &r)
	r.Frames = in.Rest
	if err == nil && len(r.Samples) > 0 && (len(r.Samples) != len(r.Metrics) || slices.Min(r.Samples) < 1) {
		err = fmt.Errorf("%w: %d metrics with the samples %v", ErrMessage, len(r.Metrics), r.Samples)
	}
	return r, err
}

// Notes are news of a worker's clients, and a task that it may have.
type Notes struct {
	Newest
	Task    Task `json:",omitzero"`
	Clients []Note
}

// Note is the news of one client; in a Sync, its whole state.
type Note struct {
	Client uint32
	// Seq is the client's newest round, made from version Base or a newer one (with
	// clients.durations exactly from Base); 0 before the first. Awaited is set while the ledger
	// waits for its update. A round up to Seq that is neither awaited nor has an outcome is void.
	// With a pipeline the client may be a round ahead.
	Seq     uint64 `json:",omitzero"`
	Base    uint64 `json:",omitzero"`
	Awaited bool   `json:",omitzero"`
	// Density is the share of its update that the client must send; 0 follows the config.
	Density float64 `json:",omitzero"`
	// Outcomes are those of the client's last two decoded updates and of its last refused one.
	// Older ones cannot be news.
	Outcomes []Outcome `json:",omitempty"`
	// Received is the number of frames of update AckSeq that the leader holds.
	AckSeq   uint64 `json:",omitzero"`
	Received uint32 `json:",omitzero"`
	// Epoch is the client's feedback epoch at the server. A client that has lost its memory begins
	// a higher one. The server does when it restarts its mean memory.
	Epoch uint32 `json:",omitzero"`
}

// Outcome is the outcome of an update. An admitted update has two: one when it is admitted, and one
// with Version above 0 when it is committed.
type Outcome struct {
	Seq     uint64
	Verdict ledger.Verdict
	Reason  ledger.Reason `json:",omitzero"`
	Version uint64        `json:",omitzero"`
	Sum     uint32        `json:",omitzero"` // Checksum of the frames that were decoded
}

// Cancelled reports whether the round was cancelled, since its update would have been too old
// (staleness.cutoff).
func (o Outcome) Cancelled() bool { return o.Verdict == ledger.Refused && o.Reason == ledger.TooOld }

// Checksum distinguishes updates that were made for the same round. Frames begin with checksums of
// their own, so it reads no further than their headers.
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
	Norm float64 // ||delta||_2
	// Cosine is the cosine between the update and the direction of the model up to its base, if
	// selection uses it.
	Cosine      *float64 `json:",omitempty"`
	Contraction float64
	ErrorNorm   float64
	Eta         float64 `json:",omitzero"`
	Waited      int64   // from the assignment, or from when the pipeline had room, until the base was held
	Queued      int64   // from then until the worker had a core for the client
	Computed    int64   // by local work
	Logged      int64   `json:"-"` // by the leader: from the proposal of the assignment until it was applied
	Blocked     int64   // time since the last report in which the client waited for the network and could not compute
	Downloaded  int     // bytes that were downloaded to reach the base; those that several clients of a worker share count for one
	Returned    int     // updates that went back into the client's memory since its last report
	// Void is the round's number if it failed, or its loss or update was not finite. The round then
	// has no frames and is refused.
	Void    uint64 `json:",omitzero"`
	Failure string `json:",omitzero"` // why the round failed, in one line
}

// Upper bounds of the figures in a report. Sums and squares of such figures stay finite over any
// run.
const (
	maxFigure = 1e30                     // a loss or a norm
	maxCount  = 1 << 40                  // bytes, samples, steps
	maxTime   = 366 * 24 * 3600 * second // of one round
)

// Fault returns the fault of an invalid report: BadFrame for impossible figures, NotFinite for a
// loss or norm that is too large to be summed.
func (r *Report) Fault() ledger.Reason {
	for _, t := range []int64{r.Waited, r.Queued, r.Computed, r.Blocked} {
		if t < 0 || t > maxTime {
			return ledger.BadFrame
		}
	}
	for _, n := range []int{r.Steps, r.Samples, r.Downloaded, r.Returned} {
		if n < 0 || n > maxCount {
			return ledger.BadFrame
		}
	}
	if c := r.Cosine; c != nil && !(*c >= -1 && *c <= 1) {
		return ledger.BadFrame
	}
	if !(r.ESS >= 0 && r.ESS <= maxCount) || r.Metrics.CheckReported() != nil {
		return ledger.BadFrame
	}
	for _, v := range []float64{r.Loss, r.RMS, r.Norm, r.Contraction, r.ErrorNorm, r.Eta} {
		if !(v >= -maxFigure && v <= maxFigure) {
			return ledger.NotFinite
		}
	}
	return ledger.None
}

// Sound reports whether a worker's description of a client is possible.
func (m *Member) Sound() bool { return m.Cycle >= 0 && m.Cycle <= maxTime }

// Frame is one message of an update: an encoded frame, and with the first one the report.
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
		return Frame{}, fmt.Errorf("%w: a frame of %d bytes", ErrMessage, len(b))
	}
	f := Frame{Bytes: r.Rest}
	if len(report) == 0 {
		return f, nil
	}
	f.Report = new(Report)
	return f, Decode(report, f.Report)
}

// Want requests a version: the newest, which must be at least AtLeast.
type Want struct {
	Have    uint64 // 1 + the version that the asker holds; 0 for none
	AtLeast uint64
	Most    int `json:",omitzero"` // bytes that may follow the Offer; 0 is the whole part 0
}

// Offer answers a Want. The first part follows it.
type Offer struct {
	Node    string
	Version uint64
	Whole   bool // the model itself, in frames of the identity compressor; else what changed, version after version
	Parts   int
	Bytes   int
	Behind  bool  // the node has not got AtLeast yet, or not for this asker: ask again
	Wait    int64 `json:",omitzero"` // nanoseconds, after which to ask again
	// Pieces says that the node has understood Want.Most, and understands Part.Most.
	Pieces bool `json:",omitzero"`
}

// Part requests one part of an Offer: Most bytes from From on, or, from a node that does not offer
// Pieces, the one with the number Part, which consists of whole frames.
type Part struct {
	Have    uint64
	Version uint64
	Whole   bool
	Part    int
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
		return Offer{}, nil, fmt.Errorf("%w: an offer of %d bytes", ErrMessage, len(b))
	}
	return o, r.Rest, Decode(head, &o)
}

// Control is an operator's command: stop the run, add a node, remove one, or retire a client.
type Control struct {
	Name   string  // of the run that the operator means; the leader refuses orders for another one
	Stop   string  `json:",omitempty"` // why
	Add    string  `json:",omitempty"` // a node's name
	Remove string  `json:",omitempty"`
	Retire *uint32 `json:",omitempty"` // a client's number
}

// Reply answers a Control or a Result.
type Reply struct {
	Error string `json:",omitempty"`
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
