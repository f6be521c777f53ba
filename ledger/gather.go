package ledger

import (
	"slices"

	"weir/aggregate"
	"weir/compress"
	"weir/internal/wire"
	"weir/vec"
)

// A program may combine the updates of a window (aggregate.ByProgram). It is no part of the
// machine, and may take its time. So a window that is full is sealed: the ledger decides nothing
// more, and no command may be applied, until Machine.Combine has the next model. Then the window
// closes at the time at which it was sealed.

// sealed is why a window waits for a program.
type sealed uint8

const (
	unsealed  sealed = iota
	byUpdates        // it is full
	byTime           // its time is over
	combining        // it waits no more, and closes
)

// seal makes the window wait for the program, if there is one that has not been waited for.
func (l *Ledger) seal(why sealed, now int64) bool {
	if !l.Gathers() || l.sealed == combining {
		return false
	}
	l.sealed, l.sealedAt = why, now
	return true
}

// Sealed reports whether the window waits for the program.
func (l *Ledger) Sealed() bool { return l.sealed != unsealed && l.stopped == "" }

// Draft returns the version that the program is to make of a sealed window.
func (l *Ledger) Draft() Commit {
	c := l.draft(l.sealedAt)
	c.Version++
	return c
}

// Combined closes the sealed window.
func (l *Ledger) Combined() *Decision {
	l.decision = Decision{Assign: l.decision.Assign[:0], Cancel: l.decision.Cancel[:0]}
	d, why := &l.decision, l.sealed
	l.sealed = combining
	if why == byTime {
		l.tick(d, l.sealedAt)
	}
	l.proceed(d, Command{Time: l.sealedAt})
	l.sealed = unsealed
	return d
}

// gathered has the updates of the open window one by one.
type gathered[T vec.Float] struct {
	changes [][]T // x' - x, in the order of the ledger's window; their values do not change
	spare   [][]T // of earlier windows, to be overwritten
	frozen  bool  // a snapshot shares changes
}

// gathers makes the model keep updates apart. Call it before the first update.
func (m *Model[T]) gathers() {
	m.gathered = &gathered[T]{}
	if m.down != nil && m.down.exact == nil { // versions differ everywhere, however sparse updates are
		m.down = nil
	}
}

// gather keeps a verified update, and advances the server's copy of the client's feedback state.
func (m *Model[T]) gather(frames []compress.Frame) {
	m.follow(frames[0])
	change := m.gathered.blank(m.codec.Dim())
	frames, values := m.split(frames)
	if len(values) > 0 { // towards the client's values, from the newest version instead of its base
		vec.Sub(change[m.trained:], m.readValues(values), m.Statistics())
	}
	for _, f := range frames {
		if m.codec.Mirrored() {
			m.codec.Advance(m.mirrors.Get(f.Client), change, -1, f)
		} else {
			m.codec.Add(change, -1, f)
		}
	}
	m.gathered.changes = append(m.gathered.changes, change)
}

// blank returns zeros.
func (g *gathered[T]) blank(dim int) []T {
	n := len(g.spare)
	if n == 0 {
		return make([]T, dim)
	}
	change := g.spare[n-1]
	g.spare = g.spare[:n-1]
	clear(change)
	return change
}

// clear begins the next window.
func (g *gathered[T]) clear() {
	if !g.frozen {
		g.spare = append(g.spare, g.changes...)
	}
	g.changes, g.frozen = nil, false
}

// Gathered returns how each update of the window changes the model, in the order of Draft.
func (m *Model[T]) Gathered() [][]T { return m.gathered.changes }

// Trained is the number of parameters that are trained. Statistics, which are averaged, follow
// them.
func (m *Model[T]) Trained() int { return m.trained }

// replace makes the next version from what a program returned: the trained parameters, and maybe
// the statistics after them.
func (m *Model[T]) replace(answer []T, c *Commit) {
	m.own()
	last := m.newest
	if m.measure {
		m.before = append(m.before[:0], last.X...)
	}
	next := m.blank()
	m.beforeStep(1)
	x, n := m.Exact(), m.trained
	exact := next.X
	if m.down != nil {
		exact = m.down.exact
	}
	clear(m.gradient)
	vec.Copy(exact[n:], x[n:])
	for i, e := range c.Updates {
		change, weight := m.gathered.changes[i], T(c.Scale*e.Weight)
		for k, at := range m.sample {
			m.gradient[k] -= float32(weight * change[at])
		}
		if !m.averages() {
			vec.Axpy(exact[n:], weight, change[n:])
		}
	}
	rejected := slices.Equal(answer, x) // the program wants nothing of this window
	if m.averages() && !rejected {
		m.combineStatistics(exact[n:], answer[n:], c)
	}
	vec.Copy(exact[:n], answer[:n])
	finite := vec.Finite(exact)
	next.Number, next.Bytes = last.Number+1, m.dense
	if m.down != nil {
		next.Bytes = m.down.publish(next, last, m.dense)
	}
	m.gathered.clear()
	m.finish(next, last, finite)
}

// Combine closes the sealed window: answer has the next model's trained parameters. If the model
// has Statistics, the program's proposal for them may follow.
func (m *Machine[T]) Combine(answer []T) *Decision {
	d := m.Ledger.Combined()
	m.Model.replace(answer, d.Commit)
	m.settle(d)
	return d
}

// Gathers reports whether a program combines the updates of a window.
func (l *Ledger) Gathers() bool {
	_, gathers := l.config.Aggregate.Combine.(aggregate.ByProgram)
	return gathers
}

// restore reads the updates of a snapshot.
func (g *gathered[T]) restore(r *wire.Reader, dim int) {
	g.changes = make([][]T, r.Count(dim*vec.Size[T]()))
	for i := range g.changes {
		g.changes[i] = make([]T, dim)
		if b := r.Take(dim * vec.Size[T]()); b != nil {
			vec.Read(g.changes[i], b)
		}
	}
}
