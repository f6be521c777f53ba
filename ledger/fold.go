package ledger

import (
	"hash/crc64"
	"slices"

	"weir/compress"
	"weir/vec"
)

// Of dense updates the log need not have each: every node would write, verify and add all of them,
// and only their sum counts. So a leader folds them: it decides on them ahead, with a copy of the
// ledger, and adds them to a copy of the window's sum. The log then gets that sum, and of each
// update what the ledger needs. The additions are the same and in the same order, so the model has
// the same bits as without.

// Trace is what remains of a folded update, besides its command.
type Trace struct {
	Norm        float64 // as measured
	Epoch, Step uint32  // of its header
}

// Fold decides on updates ahead of a machine, and adds them up.
type Fold[T vec.Float] struct {
	Mark uint64 // of the machine's ledger, when the fold began

	ledger *Ledger
	model  Model[T] // has only the sum, the cursors and the statistics
}

// Folds reports whether the updates of a run can be folded. A program that combines them needs
// each, and so does a memory for each client.
func (m *Machine[T]) Folds() bool {
	return m.Ledger.Rules() >= foldRules && m.Model.gathered == nil && !m.Model.codec.Mirrored()
}

var markTable = crc64.MakeTable(crc64.ECMA)

// Mark tells this state of the ledger from others. It takes O(clients).
func (m *Machine[T]) Mark() uint64 { return crc64.Checksum(m.Ledger.AppendSnapshot(nil), markTable) }

// Fork begins a fold at the machine's present state. It reuses the memory of f, which may be nil.
func (m *Machine[T]) Fork(f *Fold[T]) *Fold[T] {
	if f == nil {
		f = &Fold[T]{ledger: must(New(m.Ledger.config)), model: Model[T]{codec: m.Model.codec, sum: windowSum[T]{codec: m.Model.codec}}}
		if m.Model.updates != nil {
			f.model.updates = new(updateMemory[T])
		}
	}
	state := m.Ledger.AppendSnapshot(nil)
	must(0, f.ledger.Restore(state))
	f.Mark, f.model.cursors = crc64.Checksum(state, markTable), slices.Clone(m.Model.cursors)
	f.model.rules, f.model.trained = m.Model.rules, m.Model.trained
	statistics := &f.model.statistics
	statistics.weight, statistics.fixed = m.Model.statistics.weight, append(statistics.fixed[:0], m.Model.Statistics()...)
	sum := f.model.sum.zero()
	if from := m.Model.sum.view(); from.filled || len(from.waiting) > 0 {
		must(0, from.pieces(func(piece []T) error {
			sum = sum[copy(sum, piece):]
			return nil
		}))
	}
	return f
}

// Add decides on an admit whose frames were verified, and adds it to the sum. The decision is nil
// if the update does not simply count, or comes after its window. Then the sum is as before, and
// the fold takes no more. Nor does it after a commit.
func (f *Fold[T]) Add(c Command, update ...[]byte) (Trace, *Decision) {
	c.Verified = true
	if !f.ledger.Known(c.Client) || c.Fault != None || f.ledger.Due() < c.Time {
		return Trace{}, nil
	}
	frames, fault := f.model.Check(c, update...)
	if fault != None {
		return Trace{}, nil
	}
	c.Norm = f.model.Norm(frames)
	d := f.ledger.Apply(c)
	if d.Verdict != Admitted || d.Weight == 0 {
		return Trace{}, nil
	}
	f.model.Decode(frames, d.Weight, f.ledger.Samples(c.Client))
	return Trace{c.Norm, frames[0].Epoch, frames[0].Step}, d
}

// Sum is the window's sum with all updates of the fold. It is valid until the next Fork.
func (f *Fold[T]) Sum() []T { return f.model.sum.whole() }

// SetSum makes the sum of a fold that of the open window. Its verified frames are those of a whole
// model. Folded follows for each of its updates.
func (m *Machine[T]) SetSum(whole *compress.Codec[T], frames []compress.Frame) {
	sum := m.Model.sum.zero()
	for _, f := range frames {
		whole.Add(sum, 1, f)
	}
}

// Folded is Apply for an admit that the window's sum has already. It returns nil if the ledger does
// not admit it: then the log is no leader's.
func (m *Machine[T]) Folded(c Command, t Trace) *Decision {
	c.Norm = t.Norm
	first := compress.Frame{Header: compress.Header{
		ID: compress.ID{Client: c.Client, Seq: c.Seq, Base: c.Base}, Epoch: t.Epoch,
		Step: t.Step,
	}}
	if c.Kind != Admit || !m.measures(c) || m.Model.fits(c, first.Header) != None {
		return nil
	}
	d := m.Ledger.Apply(c)
	if d.Verdict != Admitted {
		return nil
	}
	m.Model.follow(first)
	weight := d.Weight
	if u := m.Model.updates; u != nil {
		weight = m.Ledger.Samples(c.Client)
		u.admitted += weight
	}
	m.Model.countValues(weight)
	m.commit(d)
	return d
}
