package replica

import (
	"encoding/binary"
	"fmt"
	"math"
	"regexp"
	"slices"

	"weir/internal/finding"
	"weir/internal/wire"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/staleness"
	"weir/vec"
)

// Combining holds the inputs of an external aggregation program (aggregate.ByProgram) for the next
// window, other than the updates themselves.
type Combining struct {
	State   []byte           // opaque state that the program returned with the newest version; nil if stateless
	Reports []problem.Report // training reports of the open window's updates, in the same order
}

// Reported stores an update's training report for the aggregation and selection programs. It keeps
// only the fields that the log also stores, so that a program gets the same input in a simulation
// and on a cluster.
func (r *Run[T]) Reported(c *ledger.Command, d *ledger.Decision, from *protocol.Report) {
	if d.Verdict.Decoded() && r.config.Problem.IsPrepared() {
		scriptTimeline[T]{r}.recordRound(c, from)
	}
	if d.Verdict.Decoded() && r.config.Selection.UsesProgram() {
		r.Selecting.recordMetrics(c.Client, r.config.Clients.Capacity(), from.Metrics)
	}
	if d.Verdict != ledger.Admitted || !r.Ledger.Gathers() {
		return
	}
	r.Combining.Reports = append(r.Combining.Reports, problem.Report{
		Loss: c.Loss, RMS: c.RMS, Samples: int(c.Samples), Steps: from.Steps, ESS: float64(c.Value * float64(c.Samples)),
		Metrics: from.Metrics,
	})
}

// Window returns the sealed window as input for the aggregation program. It is valid until
// Combined.
func (r *Run[T]) Window() problem.Window[T] {
	c := r.Ledger.Draft()
	w := problem.Window[T]{Version: c.Version, X: r.Model.Exact()[:r.Model.Trained()], State: r.Combining.State}
	w.Statistics, w.Discount = r.Model.Statistics(), staleness.Rules.NameOf(r.config.Staleness.Rule)
	for i, change := range r.Model.Gathered() {
		e := c.Updates[i]
		w.Updates = append(w.Updates, problem.Update[T]{
			Change: change, Client: int(e.Client), Samples: int(r.Ledger.Samples(e.Client)), Staleness: int(e.Staleness),
			Weight: c.Weight(e), Report: r.Combining.Reports[i],
		})
	}
	return w
}

// Combined commits the sealed window with the model and state that the aggregation program
// returned.
func (r *Run[T]) Combined(next []T, state []byte) *ledger.Decision {
	now := r.Ledger.Draft().Time
	r.Combining = Combining{State: state}
	trained := r.Model.Trained()
	proposesStatistics := len(next) > trained && !slices.Equal(next[trained:], r.Model.Statistics())
	d := r.tallyDecision(now, r.machine.Combine(next))
	isClamped := proposesStatistics && d.Commit != nil && r.Ledger.Rules().AveragesValues()
	if isClamped && !r.Journal.Findings.Has(finding.ClampedBuffer) {
		r.Journal.raiseFinding(checkClampedBuffer(r.Problem.Tensors, next, r.Model.Exact()))
	}
	return d
}

// normalisationPattern matches the statistics that the clamp exists for.
var normalisationPattern = regexp.MustCompile(`(running|moving)_(mean|var|variance)$`)

// checkClampedBuffer finds the first buffer whose value is not the one that the aggregation program
// returned, such as a control variate.
func checkClampedBuffer[T vec.Float](tensors []problem.Tensor, returned, stored []T) (none finding.Finding) {
	const roundingError = 1e-4
	for _, t := range tensors {
		if t.Role != problem.Mean || normalisationPattern.MatchString(t.Name) {
			continue
		}
		for i := t.At; i < t.At+t.Size(); i++ {
			if a, b := float64(returned[i]), float64(stored[i]); math.Abs(a-b) > roundingError*max(1, math.Abs(a)) {
				return finding.New(finding.ClampedBuffer, finding.Evidence{"returned": a, "stored": b}).About(t.Name)
			}
		}
	}
	return none
}

// On a cluster the leader runs the aggregation program and appends its result to the log. Entries
// that follow a sealed window are deferred until that result is applied. The run's decisions
// therefore do not depend on how long the program takes, and followers do not need the program.

// Combined is a log entry with one chunk of the aggregation program's result for a sealed window.
// The result, encoded by Answer or NoAnswer, is split into chunks that fit in log entries.
type Combined struct {
	Version uint64 // the version that the result creates
	At      uint64 // byte offset of this chunk in the result
	Rest    uint64 // number of bytes that follow in later entries
	Part    []byte
}

// Append implements Entry.
func (c Combined) Append(dst []byte) []byte {
	dst = append(dst, byte(CombinedEntry))
	for _, v := range []uint64{c.Version, c.At, c.Rest} {
		dst = binary.LittleEndian.AppendUint64(dst, v)
	}
	return append(dst, c.Part...)
}

// Answer encodes the aggregation program's result, to be split into Combined entries.
func Answer[T vec.Float](next []T, state []byte) []byte {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 8+len(state)+len(next)*vec.Size[T]()), uint64(len(state)))
	return vec.Append(append(b, state...), next)
}

// NoAnswer encodes a failure of the aggregation program, which stops the run.
func NoAnswer(why string) []byte {
	return append(binary.LittleEndian.AppendUint64(nil, programFailedMarker), why...)
}

// programFailedMarker takes the place of the state's length in a result that NoAnswer encoded.
const programFailedMarker = 1<<64 - 1

// applyResultChunk applies a Combined entry. After the last chunk it commits the window and applies
// the deferred entries. Duplicate results, which a leader change can cause, are ignored.
func (s *State[T]) applyResultChunk(b []byte, onEffect func(*Effect) error) error {
	r := wire.Reader{Rest: b}
	c := Combined{Version: r.Uint64(), At: r.Uint64(), Rest: r.Uint64(), Part: r.Rest}
	if r.Failed {
		return ErrEntry
	}
	s.newestEntryEffect = Effect{Kind: CombinedEntry}
	if !s.Ledger.Sealed() || c.Version != s.Ledger.Version()+1 {
		return onEffect(&s.newestEntryEffect)
	}
	if c.At == 0 {
		s.aggregationProgramResult = s.aggregationProgramResult[:0]
	}
	if c.At != uint64(len(s.aggregationProgramResult)) {
		return onEffect(&s.newestEntryEffect)
	}
	s.aggregationProgramResult = append(s.aggregationProgramResult, c.Part...)
	if c.Rest > 0 {
		return onEffect(&s.newestEntryEffect)
	}
	if err := s.commitSealedWindow(s.aggregationProgramResult); err != nil {
		return err
	}
	if err := onEffect(&s.newestEntryEffect); err != nil {
		return err
	}
	return s.applyDeferredEntries(onEffect)
}

// commitSealedWindow commits the sealed window with the aggregation program's complete result.
func (s *State[T]) commitSealedWindow(answer []byte) error {
	r := wire.Reader{Rest: answer}
	length := r.Uint64()
	if length == programFailedMarker {
		return s.decideAndRecord(&s.newestEntryEffect, ledger.Command{Kind: ledger.Stop, Why: Failure(string(r.Rest))}, nil, nil)
	}
	state := append([]byte(nil), r.Take(int(length))...)
	n := s.Model.Trained()
	if len(r.Rest) > n*vec.Size[T]() {
		n += len(s.Model.Statistics())
	}
	next := make([]T, n)
	if r.Failed || len(r.Rest) != len(next)*vec.Size[T]() {
		return fmt.Errorf("%w: the aggregation program's result (%d bytes) does not match the model size", ErrEntry, len(answer))
	}
	vec.Read(next, r.Rest)
	return s.recordDecision(&s.newestEntryEffect, ledger.Command{Time: s.Time}, s.Combined(next, state))
}
