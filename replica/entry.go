package replica

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"

	"weir/internal/wire"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
)

// Kind is the type of a log entry.
type Kind byte

// The entry types. Each comment names the Go type that encodes the entry.
const (
	GenesisEntry        Kind = iota + 1 // Genesis
	CommandEntry                        // Command
	FrameEntry                          // Frame
	AdmissionEntry                      // Admission
	EvaluationEntry                     // Evaluation
	DigestEntry                         // Digest
	FinishEntry                         // Finish
	HolderEntry                         // Holder
	RescueEntry                         // Rescue
	ProblemEntry                        // Problem
	StartEntry                          // Start
	ClockEntry                          // Clock
	ClientsEntry                        // ByClients
	CombinedEntry                       // Combined
	FoldedEntry                         // Folded
	ResumeEntry                         // Resume
	NoiseKeyEntry                       // NoiseKey
	NoisePlanEntry                      // NoisePlan
	ClassificationEntry                 // Classification
	ObservationEntry                    // Observation
	SelectionEntry                      // Selection
	PlanEntry                           // ScriptPlan
	maxEntryKind        = PlanEntry
)

// The format numbers of the raft log and the recorded log. Every change to the encoding or the
// meaning of entries needs a new semantics version (ledger.Rules). A run's log format is LogFormat
// plus its semantics version, so builds that do not know that version refuse the log.
const (
	LogFormat       = 6 // the format under ledger.FirstRules
	NewestLogFormat = LogFormat + uint32(ledger.NewestRules)
)

// Entry is an entry of the replicated log. Append appends its encoding to dst.
type Entry interface{ Append(dst []byte) []byte }

// ErrEntry is returned for malformed entries.
var ErrEntry = errors.New("malformed log entry")

// Split encodes an entry without copying its trailing frame, if it has one. It appends the rest of
// the encoding to dst, and returns the frame separately.
func Split(dst []byte, e Entry) (head, frame []byte) {
	switch e := e.(type) {
	case Frame:
		return e.appendHeader(dst), e.Bytes
	case *Admission:
		return e.appendHeader(dst), e.Frame
	case *Folded:
		return e.appendHeader(dst), e.Frame
	}
	return e.Append(dst), nil
}

// Logged is an encoded log entry. Its trailing frame may be stored in a separate buffer.
type Logged struct {
	Bytes    []byte
	Frame    []byte // the bytes that follow Bytes, or nil
	Verified bool   // this process has verified the frame
}

// OpenEntry splits an encoded entry into its type and its body.
func OpenEntry(b []byte) (Kind, []byte, error) {
	if len(b) == 0 || Kind(b[0]) < GenesisEntry || Kind(b[0]) > maxEntryKind {
		return 0, nil, fmt.Errorf("%w: missing or unknown entry type (%d bytes)", ErrEntry, len(b))
	}
	return Kind(b[0]), b[1:], nil
}

// Genesis is the first log entry. It identifies the run that the log belongs to.
type Genesis struct {
	Config []byte       // the resolved configuration, YAML
	Run    string       // the run ID: random, so it is unique even among runs with the same name
	Secret []byte       // HMAC key for Prove, known only to the nodes
	Rules  ledger.Rules `json:",omitempty"` // the run's semantics version

	Rescued bool `json:",omitempty"` // a Rescue entry has ended the run, which has client-level privacy
}

// Prove returns an HMAC of the version number under the run's secret, as proof that the version was
// committed.
func (g *Genesis) Prove(version uint64) string {
	mac := hmac.New(sha256.New, g.Secret)
	mac.Write(binary.LittleEndian.AppendUint64(nil, version)) //nolint:errcheck // never fails
	return hex.EncodeToString(mac.Sum(nil)[:8])
}

// Append implements Entry.
func (g Genesis) Append(dst []byte) []byte {
	return append(append(dst, byte(GenesisEntry)), protocol.Encode(g)...)
}

// Command is a log entry with a ledger command that carries no update.
type Command ledger.Command

// Append implements Entry.
func (c Command) Append(dst []byte) []byte {
	return (*ledger.Command)(&c).Append(append(dst, byte(CommandEntry)))
}

// Finish is the last entry of a run.
type Finish struct{}

// Append implements Entry.
func (Finish) Append(dst []byte) []byte { return append(dst, byte(FinishEntry)) }

// Frame is a log entry with a non-final frame of an update. The final frame is in the Admission.
type Frame struct {
	Client   uint32
	Seq      uint64
	Bytes    []byte
	Verified bool // this process has verified the frame; not encoded
}

// Append implements Entry.
func (f Frame) Append(dst []byte) []byte { return append(f.appendHeader(dst), f.Bytes...) }

func (f *Frame) appendHeader(dst []byte) []byte {
	dst = append(dst, byte(FrameEntry))
	dst = binary.LittleEndian.AppendUint32(dst, f.Client)
	return binary.LittleEndian.AppendUint64(dst, f.Seq)
}

// DecodeFrame decodes the body of a FrameEntry. The returned frame aliases b.
func DecodeFrame(b []byte) (Frame, error) {
	r := wire.Reader{Rest: b}
	f := Frame{Client: r.Uint32(), Seq: r.Uint64()}
	if r.Failed {
		return Frame{}, ErrEntry
	}
	f.Bytes = r.Rest
	return f, nil
}

// Admission is the log entry that completes an update: the admit command, the client's report and
// the final frame. An update that failed verification has no frames.
type Admission struct {
	Command ledger.Command
	Report  protocol.Report
	Before  uint32 // number of the update's frames in preceding log entries
	Frame   []byte
}

// hasMetricsFlag is set in the encoded Before field if a count and a list of metrics follow.
const hasMetricsFlag = 1 << 31

// Append implements Entry.
func (a *Admission) Append(dst []byte) []byte { return append(a.appendHeader(dst), a.Frame...) }

func (a *Admission) appendHeader(dst []byte) []byte {
	dst = a.Command.Append(append(dst, byte(AdmissionEntry)))
	r := &a.Report
	if before := a.Before | flagWaits(r.Waits) | flagOverlapped(r.Overlapped) | flagPhases(r.Phases); len(r.Metrics) == 0 {
		dst = binary.LittleEndian.AppendUint32(dst, before)
	} else {
		dst = binary.LittleEndian.AppendUint32(dst, before|hasMetricsFlag)
		dst = appendMetrics(append(dst, byte(len(r.Metrics))), r.Metrics)
	}
	for _, v := range [...]uint64{
		uint64(r.Steps), math.Float64bits(r.Contraction), math.Float64bits(r.ErrorNorm), math.Float64bits(r.Eta),
		uint64(r.Waited), uint64(r.Computed), uint64(r.Blocked), uint64(r.Downloaded), uint64(r.Returned), uint64(r.Logged),
	} {
		dst = binary.LittleEndian.AppendUint64(dst, v)
	}
	return appendPhases(appendOverlapped(appendWaits(dst, r.Waits), r.Overlapped), r.Phases)
}

// DecodeAdmission decodes the body of an AdmissionEntry. The returned frame aliases b.
func DecodeAdmission(b []byte) (a Admission, err error) {
	a.Command, b, err = ledger.DecodeCommand(b)
	if err != nil {
		return a, errors.Join(ErrEntry, err)
	}
	r, c := wire.Reader{Rest: b}, &a.Command
	var metrics problem.Metrics
	a.Before = r.Uint32()
	if a.Before&hasMetricsFlag != 0 {
		a.Before &^= hasMetricsFlag
		for range r.Byte() {
			metrics = append(metrics, readMetric(&r))
		}
	}
	a.Report = protocol.Report{
		Report: problem.Report{Loss: c.Loss, RMS: c.RMS, Steps: int(r.Uint64()), Samples: int(c.Samples), Metrics: metrics},
		Norm:   c.Norm, Contraction: r.Float(), ErrorNorm: r.Float(), Eta: r.Float(),
		Waited: int64(r.Uint64()), Computed: int64(r.Uint64()), Blocked: int64(r.Uint64()), Downloaded: int(r.Uint64()),
		Returned: int(r.Uint64()), Logged: int64(r.Uint64()),
	}
	a.readWaits(&r)
	a.readOverlapped(&r)
	a.readPhases(&r)
	if r.Failed || metrics.CheckReported() != nil {
		return a, ErrEntry
	}
	a.Frame = r.Rest
	return a, nil
}

// Evaluation is a log entry with the evaluation metrics of a version.
type Evaluation struct {
	Time    int64
	Version uint64
	Metrics problem.Metrics
}

// Append implements Entry. It encodes floats in binary, because JSON cannot represent the NaN and
// Inf of a diverged run.
func (e Evaluation) Append(b []byte) []byte {
	b = append(b, byte(EvaluationEntry))
	b = binary.LittleEndian.AppendUint64(b, uint64(e.Time))
	b = binary.LittleEndian.AppendUint64(b, e.Version)
	return appendMetrics(b, e.Metrics)
}

func appendMetrics(b []byte, all problem.Metrics) []byte {
	for _, v := range all {
		b = append(append(b, byte(len(v.Name))), v.Name...)
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v.Value))
	}
	return b
}

func readMetric(r *wire.Reader) problem.Metric {
	return problem.Metric{Name: string(r.Take(int(r.Byte()))), Value: r.Float()}
}

func decodeEvaluation(b []byte) (e Evaluation, err error) {
	r := wire.Reader{Rest: b}
	e.Time, e.Version = int64(r.Uint64()), r.Uint64()
	for len(r.Rest) > 0 {
		e.Metrics = append(e.Metrics, readMetric(&r))
	}
	if r.Failed {
		return e, ErrEntry
	}
	return e, nil
}

// ByClients is a log entry with each client's validation metrics for a version. The version's
// Evaluation entry follows it.
type ByClients struct {
	Version uint64
	All     []problem.Own
}

// Append implements Entry. Metric names are stored once, in a table, and referenced by index.
func (c ByClients) Append(b []byte) []byte {
	var names []string
	var body []byte
	for _, own := range c.All {
		body = binary.LittleEndian.AppendUint32(body, uint32(own.Client))
		body = binary.LittleEndian.AppendUint64(body, uint64(own.Samples))
		body = append(body, byte(len(own.Metrics)))
		for _, m := range own.Metrics {
			i := slices.Index(names, m.Name)
			if i < 0 {
				i, names = len(names), append(names, m.Name)
			}
			body = binary.LittleEndian.AppendUint64(append(body, byte(i)), math.Float64bits(m.Value))
		}
	}
	b = binary.LittleEndian.AppendUint64(append(b, byte(ClientsEntry)), c.Version)
	b = append(b, byte(len(names)))
	for _, name := range names {
		b = append(append(b, byte(len(name))), name...)
	}
	return append(b, body...)
}

func decodeByClients(b []byte) (c ByClients, err error) {
	r := wire.Reader{Rest: b}
	c.Version = r.Uint64()
	names := make([]string, r.Byte())
	for i := range names {
		names[i] = string(r.Take(int(r.Byte())))
	}
	for len(r.Rest) > 0 && !r.Failed {
		own := problem.Own{Client: int(r.Uint32()), Samples: int(r.Uint64())}
		for range r.Byte() {
			i, v := int(r.Byte()), r.Float()
			if i >= len(names) {
				return c, ErrEntry
			}
			own.Metrics = append(own.Metrics, problem.Metric{Name: names[i], Value: v})
		}
		c.All = append(c.All, own)
	}
	if r.Failed {
		return c, ErrEntry
	}
	return c, nil
}

// Digest is a log entry with the leader's model digest for a version, which other nodes compare
// with their own.
type Digest struct {
	Version uint64
	Digest  string
}

// Append implements Entry.
func (d Digest) Append(dst []byte) []byte {
	return append(append(dst, byte(DigestEntry)), protocol.Encode(d)...)
}

// Holder is a log entry that binds a worker name to a process. An empty Process releases the name.
type Holder struct{ Worker, Process string }

// Append implements Entry.
func (h Holder) Append(dst []byte) []byte {
	return append(append(dst, byte(HolderEntry)), protocol.Encode(h)...)
}

// Clock is a log entry with the estimate of a machine's clock offset. It replaces an earlier entry
// for the same process and period of the run.
type Clock protocol.Clock

// Append implements Entry.
func (c Clock) Append(dst []byte) []byte {
	return append(append(dst, byte(ClockEntry)), protocol.Encode(c)...)
}

// Rescue is a log entry that continues a run after committed entries were lost. Entries that
// followed this point in another copy of the log are abandoned. Rescue sets a new secret, which
// invalidates the proofs of the lost versions. It ends a run with client-level privacy.
type Rescue struct{ Secret []byte }

// Append implements Entry.
func (r Rescue) Append(dst []byte) []byte { return append(append(dst, byte(RescueEntry)), r.Secret...) }
