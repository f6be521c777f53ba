package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"weir/compress"
	"weir/internal/wire"
	"weir/ledger"
	"weir/protocol"
	"weir/vec"
)

// Folded is a log entry with pre-aggregated updates, of which the log stores only the sum (see
// ledger.Fold). The sum's frames precede this entry, as an update's frames do, and the final frame
// is part of it. The batch is therefore atomic: if it is lost, the workers resend the updates to
// the next leader as usual.
type Folded struct {
	Mark    uint64 // checksum of the ledger state from which pre-aggregation started
	Time    int64  // State.Time when pre-aggregation started
	Updates []FoldedUpdate
	Before  uint32 // number of the sum's frames in preceding log entries
	Frame   []byte
}

// FoldedUpdate is the metadata of a pre-aggregated update, without its frames.
type FoldedUpdate struct {
	Admission
	ledger.Trace
	Bytes    uint64 // total size of the update's frames
	Checksum uint32 // protocol.Checksum of the update's frames
}

// preAggregatedSumClientID is the client ID in the frames of a pre-aggregated sum. No real client
// has this ID.
const preAggregatedSumClientID = math.MaxUint32

// statisticsNormMarker precedes a FoldedUpdate's StatisticsNorm, which is omitted if it is 0. No Kind
// has this value.
const statisticsNormMarker = 0xff

// Append implements Entry.
func (f *Folded) Append(dst []byte) []byte { return append(f.appendHeader(dst), f.Frame...) }

func (f *Folded) appendHeader(dst []byte) []byte {
	le := binary.LittleEndian
	dst = le.AppendUint64(le.AppendUint64(append(dst, byte(FoldedEntry)), f.Mark), uint64(f.Time))
	dst = le.AppendUint32(le.AppendUint32(dst, f.Before), uint32(len(f.Updates)))
	for i := range f.Updates {
		u := &f.Updates[i]
		dst = le.AppendUint64(le.AppendUint64(dst, math.Float64bits(u.Norm)), u.Bytes)
		dst = le.AppendUint32(le.AppendUint32(le.AppendUint32(dst, u.Epoch), u.Step), u.Checksum)
		if u.StatisticsNorm != 0 {
			dst = le.AppendUint64(append(dst, statisticsNormMarker), math.Float64bits(u.StatisticsNorm))
		}
		dst = u.Admission.appendHeader(dst)
	}
	return dst
}

func decodeFolded(b []byte) (f Folded, err error) {
	r := wire.Reader{Rest: b}
	f.Mark, f.Time, f.Before = r.Uint64(), int64(r.Uint64()), r.Uint32()
	for n := r.Uint32(); n > 0 && !r.Failed; n-- {
		var u FoldedUpdate
		u.Norm, u.Bytes, u.Epoch, u.Step, u.Checksum = r.Float(), r.Uint64(), r.Uint32(), r.Uint32(), r.Uint32()
		next := r.Byte()
		if next == statisticsNormMarker {
			u.StatisticsNorm, next = r.Float(), r.Byte()
		}
		if Kind(next) != AdmissionEntry {
			return f, ErrEntry
		}
		if u.Admission, err = DecodeAdmission(r.Rest); err != nil {
			return f, err
		}
		r.Rest, u.Frame = u.Frame, nil
		f.Updates = append(f.Updates, u)
	}
	if f.Frame = r.Rest; r.Failed || len(f.Updates) == 0 {
		return f, ErrEntry
	}
	return f, nil
}

// Folder is the leader's pre-aggregator: it sums updates before they are proposed to the log.
type Folder[T vec.Float] struct {
	preAggregator *ledger.Fold[T]
	entry         Folded
	dueAtFork     int64
}

// Folds reports whether the run's updates can be pre-aggregated now.
func (s *State[T]) Folds() bool { return s.Problem != nil && s.Ledger.Started() && s.machine.Folds() }

// EndsBatch reports whether no further update may share a sum with the one that has led to d.
func (s *State[T]) EndsBatch(d *ledger.Decision) bool {
	return d.Commit != nil || len(d.Assign) > 0 && s.LogsPlans()
}

// Fork starts a batch of pre-aggregated updates in f. The state must have applied every proposed
// entry, and must not wait. No entry that changes the ledger or the time may be proposed before the batch's
// entries.
func (s *State[T]) Fork(f *Folder[T]) {
	f.preAggregator = s.machine.Fork(f.preAggregator)
	f.entry = Folded{Mark: f.preAggregator.Mark, Time: s.Time}
	f.dueAtFork = s.Ledger.Due()
}

// MovesDeadline reports whether the batch changes when the window closes, as a quorum does.
func (f *Folder[T]) MovesDeadline() bool { return f.preAggregator.Due() != f.dueAtFork }

// Add pre-aggregates an update; see ledger.Fold.Add. If it returns a decision, the frames are no
// longer needed.
func (f *Folder[T]) Add(a Admission, frames [][]byte) *ledger.Decision {
	if a.Command.Time < f.entry.Time {
		return nil
	}
	trace, d := f.preAggregator.Add(a.Command, frames...)
	if d != nil {
		a.Before, a.Frame = 0, nil
		f.entry.Updates = append(f.entry.Updates, FoldedUpdate{a, trace, uint64(totalBytes(frames)), protocol.Checksum(frames...)})
	}
	return d
}

// Entries returns the log entries of the pre-aggregated batch. It fails if the sum is not finite.
func (f *Folder[T]) Entries() (all []Entry, err error) {
	err = f.ForEachEntry(func(e Entry) error {
		all = append(all, e)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// ForEachEntry encodes the entries one by one, so that the first is in the log before the last is
// encoded. It stops at the first error; the log ignores frames without their final entry.
func (f *Folder[T]) ForEachEntry(do func(Entry) error) error {
	sum, last := f.preAggregator.Sum(), f.entry
	codec, err := compress.NewWhole[T](len(sum))
	if err != nil {
		return err
	}
	for i := range codec.Fragments() { // small buffers reuse the memory of the updates' frames, and one large buffer would not
		if i > 0 {
			if err := do(Frame{Client: preAggregatedSumClientID, Seq: last.Mark, Bytes: last.Frame}); err != nil {
				return err
			}
		}
		lo, hi := codec.Bounds(i)
		if last.Frame, err = codec.AppendWholeFrame(nil, 0, i, sum[lo:hi]); err != nil {
			return err
		}
	}
	last.Before = uint32(codec.Fragments() - 1)
	return do(&last)
}

// applyPreAggregated applies a Folded entry, and calls onEffect for each of its updates. The
// updates are discarded (Effect.Cut) if frames of the sum are missing, or if the sum was computed
// from a different state: a node may lose and regain leadership without noticing in time.
func (s *State[T]) applyPreAggregated(entry Logged, b []byte, onEffect func(*Effect) error) error {
	f, err := decodeFolded(b)
	if err != nil || !s.Folds() {
		return errors.Join(ErrEntry, err)
	}
	sum := Admission{
		Command: ledger.Command{Client: preAggregatedSumClientID, Seq: f.Mark, Verified: entry.Verified},
		Before:  f.Before, Frame: f.Frame,
	}
	if entry.Frame != nil {
		sum.Frame = entry.Frame
	}
	pieces, valid := s.partialUpdate.Complete(&sum)
	if valid = valid && f.Time == s.Time && f.Mark == s.machine.Mark(); valid {
		if err := s.setWindowSum(pieces, sum.Command.Verified); err != nil {
			return err
		}
	}
	for i := range f.Updates {
		u := &f.Updates[i]
		s.newestEntryEffect = Effect{Kind: AdmissionEntry, Client: u.Command.Client, Cut: !valid}
		if valid {
			err = s.applyPreAggregatedUpdate(&s.newestEntryEffect, u, i == len(f.Updates)-1)
		}
		if err == nil {
			err = onEffect(&s.newestEntryEffect)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *State[T]) setWindowSum(pieces [][]byte, verified bool) error {
	whole, err := compress.NewWhole[T](s.Problem.Dim)
	if err != nil {
		return err
	}
	read := whole.Frames
	if verified {
		read = whole.Reopen
	}
	frames, err := read(nil, pieces...)
	if err != nil {
		return fmt.Errorf("%w: cannot decode the sum of pre-aggregated updates: %w", ErrEntry, err)
	}
	s.machine.SetSum(whole, frames)
	return nil
}

// applyPreAggregatedUpdate applies one update of a Folded entry. Only the last update may end
// the batch.
func (s *State[T]) applyPreAggregatedUpdate(e *Effect, u *FoldedUpdate, last bool) error {
	c := u.Command
	var d *ledger.Decision
	if c.Time >= s.Time && c.Time <= s.Ledger.Due() {
		s.Time, d = c.Time, s.machine.Folded(c, u.Trace)
	}
	if d == nil || s.EndsBatch(d) && !last {
		return fmt.Errorf("%w: this node's decision on the pre-aggregated update of client %d differs from the leader's", ErrEntry, c.Client)
	}
	s.Reported(&c, d, &u.Report)
	if err := s.recordArrival(&c, s.tallyDecision(c.Time, d), &u.Report, int(u.Bytes), u.Checksum); err != nil {
		return err
	}
	return s.recordDecision(e, c, d)
}

func totalBytes(pieces [][]byte) (size int) {
	for _, piece := range pieces {
		size += len(piece)
	}
	return size
}
