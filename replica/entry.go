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

// Kind is the kind of a log entry.
type Kind byte

// The kinds of entries, each with the type that encodes it.
const (
	GenesisEntry    Kind = iota + 1 // Genesis
	CommandEntry                    // Command
	FrameEntry                      // Frame
	AdmissionEntry                  // Admission
	EvaluationEntry                 // Evaluation
	DigestEntry                     // Digest
	FinishEntry                     // Finish
	HolderEntry                     // Holder
	RescueEntry                     // Rescue
	ProblemEntry                    // Problem
	StartEntry                      // Start
	ClockEntry                      // Clock
	ClientsEntry                    // ByClients
	CombinedEntry                   // Combined
	FoldedEntry                     // Folded
	ResumeEntry                     // Resume
	lastEntry       = ResumeEntry
)

// The version of the log, raft's and the recorded one. Every change of the encoding of entries, and
// of what follows from them, comes with new rules. The log of a run has the version of its rules,
// so that builds which do not know these refuse it.
const (
	LogFormat       = 6 // with ledger.FirstRules
	NewestLogFormat = LogFormat + uint32(ledger.NewestRules)
)

// Entry is an item of the log. Append appends its encoding.
type Entry interface{ Append(dst []byte) []byte }

// ErrEntry is returned for malformed entries.
var ErrEntry = errors.New("malformed log entry")

// Split appends the encoding of an entry to dst, without the frame that it may end with, and
// returns that frame.
func Split(dst []byte, e Entry) (head, frame []byte) {
	switch e := e.(type) {
	case Frame:
		return e.head(dst), e.Bytes
	case *Admission:
		return e.head(dst), e.Frame
	case *Folded:
		return e.head(dst), e.Frame
	}
	return e.Append(dst), nil
}

// Logged is an entry as the log has it. Its frame may lie apart from the rest.
type Logged struct {
	Bytes    []byte
	Frame    []byte // what follows Bytes; nil for nothing
	Verified bool   // this process has verified the frame
}

// OpenEntry splits an entry into kind and content.
func OpenEntry(b []byte) (Kind, []byte, error) {
	if len(b) == 0 || Kind(b[0]) < GenesisEntry || Kind(b[0]) > lastEntry {
		return 0, nil, fmt.Errorf("%w: %d bytes", ErrEntry, len(b))
	}
	return Kind(b[0]), b[1:], nil
}

// Genesis is the first entry: it identifies the run of a log.
type Genesis struct {
	Config []byte       // the resolved configuration, YAML
	Run    string       // the run's id: random, so that no other run has it, whatever their names
	Secret []byte       // known to the nodes only; it proves that a version was committed
	Rules  ledger.Rules `json:",omitempty"` // by which the run is decided
}

// Prove returns a proof that a version was committed. It needs the run's secret.
func (g *Genesis) Prove(version uint64) string {
	mac := hmac.New(sha256.New, g.Secret)
	mac.Write(binary.LittleEndian.AppendUint64(nil, version)) //nolint:errcheck // never fails
	return hex.EncodeToString(mac.Sum(nil)[:8])
}

// Append implements Entry.
func (g Genesis) Append(dst []byte) []byte {
	return append(append(dst, byte(GenesisEntry)), protocol.Encode(g)...)
}

// Command is a command without an update.
type Command ledger.Command

// Append implements Entry.
func (c Command) Append(dst []byte) []byte {
	return (*ledger.Command)(&c).Append(append(dst, byte(CommandEntry)))
}

// Finish is the last entry of a run.
type Finish struct{}

// Append implements Entry.
func (Finish) Append(dst []byte) []byte { return append(dst, byte(FinishEntry)) }

// Frame is a frame of an update, except the last.
type Frame struct {
	Client   uint32
	Seq      uint64
	Bytes    []byte
	Verified bool // by this process; not encoded
}

// Append implements Entry.
func (f Frame) Append(dst []byte) []byte { return append(f.head(dst), f.Bytes...) }

func (f *Frame) head(dst []byte) []byte {
	dst = append(dst, byte(FrameEntry))
	dst = binary.LittleEndian.AppendUint32(dst, f.Client)
	return binary.LittleEndian.AppendUint64(dst, f.Seq)
}

// DecodeFrame decodes the content of a FrameEntry. The frame shares its bytes.
func DecodeFrame(b []byte) (Frame, error) {
	r := wire.Reader{Rest: b}
	f := Frame{Client: r.Uint32(), Seq: r.Uint64()}
	if r.Failed {
		return Frame{}, ErrEntry
	}
	f.Bytes = r.Rest
	return f, nil
}

// Admission is an update's last frame, its report, and the command that admits it. A faulty update
// has no frames.
type Admission struct {
	Command ledger.Command
	Report  protocol.Report
	Before  uint32 // frames of the update earlier in the log
	Frame   []byte
}

// withMetrics is a bit of Before in the log: the number of the report's metrics follows, and they.
const withMetrics = 1 << 31

// Append implements Entry.
func (a *Admission) Append(dst []byte) []byte { return append(a.head(dst), a.Frame...) }

func (a *Admission) head(dst []byte) []byte {
	dst = a.Command.Append(append(dst, byte(AdmissionEntry)))
	r := &a.Report
	if len(r.Metrics) == 0 {
		dst = binary.LittleEndian.AppendUint32(dst, a.Before)
	} else {
		dst = binary.LittleEndian.AppendUint32(dst, a.Before|withMetrics)
		dst = appendMetrics(append(dst, byte(len(r.Metrics))), r.Metrics)
	}
	for _, v := range [...]uint64{
		uint64(r.Steps), math.Float64bits(r.Contraction), math.Float64bits(r.ErrorNorm), math.Float64bits(r.Eta),
		uint64(r.Waited), uint64(r.Computed), uint64(r.Blocked), uint64(r.Downloaded), uint64(r.Returned), uint64(r.Logged),
	} {
		dst = binary.LittleEndian.AppendUint64(dst, v)
	}
	return dst
}

// DecodeAdmission decodes the content of an AdmissionEntry. The frame shares its bytes.
func DecodeAdmission(b []byte) (a Admission, err error) {
	a.Command, b, err = ledger.DecodeCommand(b)
	if err != nil {
		return a, errors.Join(ErrEntry, err)
	}
	r, c := wire.Reader{Rest: b}, &a.Command
	var metrics problem.Metrics
	if a.Before = r.Uint32(); a.Before&withMetrics != 0 {
		a.Before &^= withMetrics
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
	if r.Failed || metrics.CheckReported() != nil {
		return a, ErrEntry
	}
	a.Frame = r.Rest
	return a, nil
}

// Evaluation has the metrics of a version.
type Evaluation struct {
	Time    int64
	Version uint64
	Metrics problem.Metrics
}

// Append implements Entry. It encodes numbers as bits, since JSON lacks the values of a diverged
// run.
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

// ByClients has the metrics of each client for a version. Its Evaluation follows.
type ByClients struct {
	Version uint64
	All     []problem.Own
}

// Append implements Entry. Each name is written once.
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

// Digest is the leader's digest of a version.
type Digest struct {
	Version uint64
	Digest  string
}

// Append implements Entry.
func (d Digest) Append(dst []byte) []byte {
	return append(append(dst, byte(DigestEntry)), protocol.Encode(d)...)
}

// Holder gives a worker's name to a process. An empty process releases the name.
type Holder struct{ Worker, Process string }

// Append implements Entry.
func (h Holder) Append(dst []byte) []byte {
	return append(append(dst, byte(HolderEntry)), protocol.Encode(h)...)
}

// Clock is what is known of a machine's clock. It replaces an earlier entry of the same part of the
// run.
type Clock protocol.Clock

// Append implements Entry.
func (c Clock) Append(dst []byte) []byte {
	return append(append(dst, byte(ClockEntry)), protocol.Encode(c)...)
}

// Rescue continues a run after a loss. Entries that followed in another log are given up. It has a
// new secret, so that nobody can prove the lost versions.
type Rescue struct{ Secret []byte }

// Append implements Entry.
func (r Rescue) Append(dst []byte) []byte { return append(append(dst, byte(RescueEntry)), r.Secret...) }
