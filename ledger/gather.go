package ledger

import (
	"slices"

	"weir/compress"
	"weir/internal/wire"
	"weir/vec"
)

// An external program may aggregate the updates of a window (aggregate.ByProgram). The program runs
// outside the state machine and may be slow, so a window that is ready to commit is first sealed:
// no command may be applied until Machine.Combine receives the next model. The window then closes
// with the timestamp at which it was sealed.

// sealState says whether, and why, the open window is waiting for the aggregation program.
type sealState uint8

const (
	unsealed         sealState = iota
	sealedWhenFull             // the window has enough updates
	sealedAtDeadline           // the window's deadline has passed
	committingSealed           // the program has answered, and the window is being committed
)

// trySealWindow seals the window if an aggregation program has yet to process it, and reports
// whether it did.
func (l *Ledger) trySealWindow(why sealState, now int64) bool {
	if !l.Gathers() || l.sealState == committingSealed {
		return false
	}
	l.sealState, l.windowSealTime = why, now
	return true
}

// Sealed reports whether the window is waiting for the aggregation program.
func (l *Ledger) Sealed() bool { return l.sealState != unsealed && l.stopReason == "" }

// Draft describes the version that the aggregation program must compute from the sealed window.
func (l *Ledger) Draft() Commit {
	c := l.buildCommit(l.windowSealTime)
	c.Version++
	return c
}

// Combined commits the sealed window after the aggregation program has answered.
func (l *Ledger) Combined() *Decision {
	l.decision = Decision{Assign: l.decision.Assign[:0], Cancel: l.decision.Cancel[:0]}
	d, why := &l.decision, l.sealState
	l.sealState = committingSealed
	if why == sealedAtDeadline {
		l.tick(d, l.windowSealTime)
	}
	l.commitAndAssign(d, Command{Time: l.windowSealTime})
	l.sealState = unsealed
	return d
}

// updateBuffer stores the open window's updates individually, for the aggregation program.
type updateBuffer[T vec.Float] struct {
	deltas             [][]T // x' - x for each update, in the order of the ledger's window; never modified
	spareVectors       [][]T // vectors of earlier windows, for reuse
	sharedWithSnapshot bool  // a snapshot shares deltas, so they must not be reused
}

// enableUpdateBuffer makes the model store updates individually. Call it before the first update.
func (m *Model[T]) enableUpdateBuffer() {
	m.updateBuffer = &updateBuffer[T]{}
	if m.downlink != nil && m.downlink.exactModel == nil { // a program may change every parameter, even if updates are sparse
		m.downlink = nil
	}
}

// bufferUpdate stores a verified update, and advances the server's copy of the client's error
// feedback state.
func (m *Model[T]) bufferUpdate(frames []compress.Frame) {
	m.advanceFeedbackCursor(frames[0])
	change := m.updateBuffer.newZeroVector(m.codec.Dim())
	frames, values := m.splitFrames(frames)
	if len(values) > 0 { // statistics: difference from the newest version, not from the update's base
		vec.Sub(change[m.numTrainableParams:], m.readStatistics(values), m.Statistics())
	}
	for _, f := range frames {
		if m.codec.Mirrored() {
			m.codec.Advance(m.mirrors.Get(f.Client), change, -1, f)
		} else {
			m.codec.Add(change, -1, f)
		}
	}
	m.updateBuffer.deltas = append(m.updateBuffer.deltas, change)
}

// newZeroVector returns a vector of dim zeros, reusing a spare vector if there is one.
func (g *updateBuffer[T]) newZeroVector(dim int) []T {
	n := len(g.spareVectors)
	if n == 0 {
		return make([]T, dim)
	}
	change := g.spareVectors[n-1]
	g.spareVectors = g.spareVectors[:n-1]
	vec.Clear(change)
	return change
}

// clear empties the buffer for the next window.
func (g *updateBuffer[T]) clear() {
	if !g.sharedWithSnapshot {
		g.spareVectors = append(g.spareVectors, g.deltas...)
	}
	g.deltas, g.sharedWithSnapshot = nil, false
}

// Gathered returns the window's individual updates as model deltas, in the order of Draft.
func (m *Model[T]) Gathered() [][]T { return m.updateBuffer.deltas }

// Trained returns the number of trainable parameters. In the model vector they are followed by the
// statistics, which are averaged and not trained.
func (m *Model[T]) Trained() int { return m.numTrainableParams }

// commitProgramResult creates the next version from the aggregation program's result: the trainable
// parameters, optionally followed by the statistics.
func (m *Model[T]) commitProgramResult(answer []T, c *Commit) {
	m.copyOnWrite()
	last := m.newestVersion
	m.rememberParams()
	next := m.allocateVersion()
	m.sampleParamsBeforeStep(1)
	x, n := m.Exact(), m.numTrainableParams
	exact := next.X
	if m.downlink != nil {
		exact = m.downlink.exactModel
	}
	clear(m.sampledGradient)
	vec.Copy(exact[n:], x[n:])
	for i, e := range c.Updates {
		change, weight := m.updateBuffer.deltas[i], T(c.Scale*e.Weight)
		for k, at := range m.sampledParamIndices {
			m.sampledGradient[k] -= float32(weight * change[at])
		}
		if !m.averagesStatistics() {
			vec.Axpy(exact[n:], weight, change[n:])
		}
	}
	rejected := slices.Equal(answer, x) // an unchanged model means that the program rejects the whole window
	if m.averagesStatistics() && !rejected {
		m.combineStatistics(exact[n:], answer[n:], c)
	}
	vec.Copy(exact[:n], answer[:n])
	finite := vec.Finite(exact)
	next.Number, next.Bytes = last.Number+1, m.denseVersionBytes
	if m.downlink != nil {
		m.sum.ensureWritable() // a snapshot may be reading a restored sum, which a program leaves untouched
		m.runPass(residualPass[T]{})
		next.Bytes = m.publishCompressed(next, last, finite)
	}
	m.updateBuffer.clear()
	m.publishVersion(next, last, finite)
}

// Combine commits the sealed window with the aggregation program's result. The answer holds the
// next model's trainable parameters, optionally followed by proposed values for the Statistics.
func (m *Machine[T]) Combine(answer []T) *Decision {
	d := m.Ledger.Combined()
	m.Model.commitProgramResult(answer, d.Commit)
	m.reportStepToLedger(d)
	return d
}

// Gathers reports whether an external program aggregates the updates of each window.
func (l *Ledger) Gathers() bool { return l.config.Aggregate.UsesProgram() }

// restore reads the buffered updates from a snapshot.
func (g *updateBuffer[T]) restore(r *wire.Reader, dim int) {
	g.deltas = make([][]T, r.Count(dim*vec.Size[T]()))
	for i := range g.deltas {
		g.deltas[i] = make([]T, dim)
		if b := r.Take(dim * vec.Size[T]()); b != nil {
			vec.Read(g.deltas[i], b)
		}
	}
}
