package replica

import (
	"encoding/binary"
	"errors"
	"fmt"

	"weir/internal/wire"
	"weir/ledger"
	"weir/problem"
	"weir/vec"
)

// Combining is what a program that combines updates needs with the next window, besides the updates
// themselves: aggregate.ByProgram.
type Combining struct {
	State   []byte           // what it returned with the newest version; nil if it remembers nothing
	Reports []problem.Report // of the open window's updates, in their order
}

// Reported keeps the report of an update for the program. It has what a log has of a report, so
// that a cluster hands over the same.
func (r *Run[T]) Reported(c *ledger.Command, d *ledger.Decision, from *problem.Report) {
	if d.Verdict != ledger.Admitted || !r.Ledger.Gathers() {
		return
	}
	r.Combining.Reports = append(r.Combining.Reports, problem.Report{
		Loss: c.Loss, RMS: c.RMS, Samples: int(c.Samples), Steps: from.Steps, ESS: float64(c.Value * float64(c.Samples)),
		Metrics: from.Metrics,
	})
}

// Window returns the updates of a sealed window. They are valid until Combined.
func (r *Run[T]) Window() problem.Window[T] {
	c := r.Ledger.Draft()
	w := problem.Window[T]{Version: c.Version, X: r.Model.Exact()[:r.Model.Trained()], State: r.Combining.State}
	w.Statistics = r.Model.Statistics()
	for i, change := range r.Model.Gathered() {
		e := c.Updates[i]
		w.Updates = append(w.Updates, problem.Update[T]{
			Change: change, Client: int(e.Client), Samples: int(r.Ledger.Samples(e.Client)), Staleness: int(e.Staleness),
			Weight: c.Weight(e), Report: r.Combining.Reports[i],
		})
	}
	return w
}

// Combined closes the sealed window with what the program has returned.
func (r *Run[T]) Combined(next []T, state []byte) *ledger.Decision {
	now := r.Ledger.Draft().Time
	r.Combining = Combining{State: state}
	return r.count(now, r.machine.Combine(next))
}

// On a cluster the leader runs the program, and its answer goes into the log. What follows a sealed
// window in the log waits for that answer. So a run decides the same however long the program
// takes, and every node follows without it.

// Combined is a part of what the program has made of a sealed window: Answer or NoAnswer, cut into
// parts that the log can take.
type Combined struct {
	Version uint64 // that it makes
	At      uint64 // offset of the part
	Rest    uint64 // bytes that follow it in other entries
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

// Answer encodes the program's answer, for the parts of a Combined.
func Answer[T vec.Float](next []T, state []byte) []byte {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 8+len(state)+len(next)*vec.Size[T]()), uint64(len(state)))
	return vec.Append(append(b, state...), next)
}

// NoAnswer is the answer of a program that cannot go on, which ends the run.
func NoAnswer(why string) []byte {
	return append(binary.LittleEndian.AppendUint64(nil, failed), why...)
}

// failed stands for the length of the state.
const failed = 1<<64 - 1

// errSealed tells that a window was sealed before an entry could be applied.
var errSealed = errors.New("a window waits for the program that combines its updates")

// Waits reports whether a window waits for the program. A state has no snapshot then.
func (s *State[T]) Waits() bool { return s.Ledger.Sealed() }

// combined applies a part of the program's answer. After the last one the window closes, and what
// has waited for it is applied. The answer of an earlier leader may come twice.
func (s *State[T]) combined(b []byte, do func(*Effect) error) error {
	r := wire.Reader{Rest: b}
	c := Combined{Version: r.Uint64(), At: r.Uint64(), Rest: r.Uint64(), Part: r.Rest}
	if r.Failed {
		return ErrEntry
	}
	s.effect = Effect{Kind: CombinedEntry}
	if !s.Ledger.Sealed() || c.Version != s.Ledger.Version()+1 {
		return do(&s.effect)
	}
	if c.At == 0 {
		s.answer = s.answer[:0]
	}
	if c.At != uint64(len(s.answer)) {
		return do(&s.effect)
	}
	if s.answer = append(s.answer, c.Part...); c.Rest > 0 {
		return do(&s.effect)
	}
	if err := s.close(s.answer); err != nil {
		return err
	}
	if err := do(&s.effect); err != nil {
		return err
	}
	for len(s.waiting) > 0 && !s.Ledger.Sealed() {
		next := s.waiting[0]
		s.waiting = s.waiting[1:]
		k, b, err := OpenEntry(next.Bytes)
		if err == nil {
			err = s.apply(next, k, b, do)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// close closes the sealed window by the program's whole answer.
func (s *State[T]) close(answer []byte) error {
	r := wire.Reader{Rest: answer}
	length := r.Uint64()
	if length == failed {
		return s.decide(&s.effect, ledger.Command{Kind: ledger.Stop, Why: Failure(string(r.Rest))}, nil, nil)
	}
	state := append([]byte(nil), r.Take(int(length))...)
	n := s.Model.Trained()
	if len(r.Rest) > n*vec.Size[T]() {
		n += len(s.Model.Statistics())
	}
	next := make([]T, n)
	if r.Failed || len(r.Rest) != len(next)*vec.Size[T]() {
		return fmt.Errorf("%w: an answer of %d bytes", ErrEntry, len(answer))
	}
	vec.Read(next, r.Rest)
	return s.decided(&s.effect, ledger.Command{Time: s.Time}, s.Combined(next, state))
}
