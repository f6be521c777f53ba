package ledger

import (
	"hash/crc64"
	"slices"

	"weir/compress"
	"weir/internal/semantics"
	"weir/vec"
)

// This file implements pre-aggregation ("folding") of updates. If the log held every update,
// every node would write, verify and add all of them, although only their sum matters. Instead the
// leader decides on the updates speculatively, using a copy of the ledger, and adds them to a copy
// of the window's sum. The log receives only that sum and each update's metadata. The additions and
// their order are unchanged, so the model is bit-identical with and without pre-aggregation.

// Trace is the metadata that the log keeps of a pre-aggregated update, besides its command.
type Trace struct {
	Norm           float64 // L2 norm of the decoded update
	StatisticsNorm float64 // see Command.StatisticsNorm
	Epoch, Step    uint32  // error feedback position, from the update's frame header
}

// Fold is a pre-aggregator: it decides on updates speculatively, ahead of a Machine, and sums them.
type Fold[T vec.Float] struct {
	Mark uint64 // checksum of the machine's ledger when pre-aggregation started

	ledger *Ledger
	model  Model[T] // holds only the sum, the cursors and the statistics
}

// Folds reports whether the run's updates can be pre-aggregated. They cannot if individual updates
// are needed: by an external aggregation program, for per-client mirrors, or to clip them for privacy.
func (m *Machine[T]) Folds() bool {
	return m.Model.updateBuffer == nil && !m.Model.codec.Mirrored() && m.Model.noise == nil
}

var checksumTable = crc64.MakeTable(crc64.ECMA)

// Mark returns a checksum of the ledger's state. It takes O(clients) time.
func (m *Machine[T]) Mark() uint64 {
	return crc64.Checksum(m.Ledger.AppendSnapshot(nil), checksumTable)
}

// Fork starts pre-aggregation from the machine's current state. It reuses the buffers of f, which
// may be nil.
func (m *Machine[T]) Fork(f *Fold[T]) *Fold[T] {
	if f == nil {
		f = &Fold[T]{ledger: must(New(m.Ledger.config)), model: Model[T]{codec: m.Model.codec, sum: windowSum[T]{codec: m.Model.codec}}}
		if m.Model.updateMemory != nil {
			f.model.updateMemory = new(updateMemory[T])
		}
	}
	state := m.Ledger.AppendSnapshot(nil)
	must(0, f.ledger.Restore(state))
	f.Mark, f.model.feedbackCursors = crc64.Checksum(state, checksumTable), slices.Clone(m.Model.feedbackCursors)
	f.model.semanticsVersion, f.model.numTrainableParams = m.Model.semanticsVersion, m.Model.numTrainableParams
	statistics := &f.model.statistics
	statistics.totalWeight, statistics.scaling = m.Model.statistics.totalWeight, m.Model.statistics.scaling
	statistics.baseValues = append(statistics.baseValues[:0], m.Model.Statistics()...)
	sum := f.model.sum.resetToZero()
	if from := m.Model.sum.shallowCopy(); from.hasDenseSum || len(from.deferredUpdates) > 0 {
		must(0, from.forEachTile(func(piece []T) error {
			sum = sum[copy(sum, piece):]
			return nil
		}))
	}
	return f
}

// Add decides on an update whose frames are already verified, and adds it to the sum. The decision
// is nil if the update is not admitted with a non-zero weight, arrives after its window's
// deadline, or comes from a slow client; the sum is then unchanged. After a nil decision or a
// commit, Add must not be called again before the next Fork.
func (f *Fold[T]) Add(c Command, update ...[]byte) (Trace, *Decision) {
	c.Verified = true
	if !f.ledger.Known(c.Client) || c.Fault != None || f.ledger.Due() < c.Time {
		return Trace{}, nil
	}
	frames, fault := f.model.Check(c, update...)
	if fault != None {
		return Trace{}, nil
	}
	c.Norm, c.StatisticsNorm = f.model.Norm(frames), f.model.statisticsNorm(frames)
	d := f.ledger.Apply(c)
	if d.Verdict != Admitted || d.Weight == 0 || d.FromSlowClient {
		return Trace{}, nil
	}
	f.model.decodeAsDecided(frames, d, f.ledger.Samples(c.Client))
	return Trace{c.Norm, c.StatisticsNorm, frames[0].Epoch, frames[0].Step}, d
}

// Due returns the window's deadline after the pre-aggregated updates.
func (f *Fold[T]) Due() int64 { return f.ledger.Due() }

// Sum returns the window's sum including all pre-aggregated updates. It is valid until the next
// Fork.
func (f *Fold[T]) Sum() []T { return f.model.sum.materialise() }

// SetSum replaces the open window's sum with a pre-aggregated sum, given as verified frames of a
// full, uncompressed vector. The caller then calls Folded for each update in that sum.
func (m *Machine[T]) SetSum(whole *compress.Codec[T], frames []compress.Frame) {
	sum := m.Model.sum.resetToZero()
	for _, f := range frames {
		whole.Add(sum, 1, f)
	}
}

// Folded applies the admit command of a pre-aggregated update, whose vector is already in the
// window's sum. It returns nil if the ledger does not admit the update, which means that no correct
// leader wrote this log.
func (m *Machine[T]) Folded(c Command, t Trace) *Decision {
	c.Norm, c.StatisticsNorm = t.Norm, t.StatisticsNorm
	first := compress.Frame{Header: compress.Header{
		ID: compress.ID{Client: c.Client, Seq: c.Seq, Base: c.Base}, Epoch: t.Epoch,
		Step: t.Step,
	}}
	if c.Kind != Admit || !m.needsUpdateCheck(c) || m.Model.checkHeader(c, first.Header) != None {
		return nil
	}
	d := m.Ledger.Apply(c)
	if d.Verdict != Admitted || d.FromSlowClient {
		return nil
	}
	if d.Regrets && semantics.Has(m.Ledger.Rules(), semantics.PromptMemoryResets) {
		m.Model.scheduleMemoryReset(c.Client)
	}
	m.forgetOversizedClients(d)
	m.Model.advanceFeedbackCursor(first)
	weight := d.Weight
	if u := m.Model.updateMemory; u != nil {
		weight = m.Ledger.Samples(c.Client)
		u.windowSampleCount += weight
	}
	m.Model.addStatisticsWeight(weight)
	m.commit(d)
	return d
}
