package ledger

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"

	"weir/aggregate"
	"weir/compress"
	"weir/outer"
	"weir/vec"
)

// Version is a published model. Its vector does not change while it is held.
type Version[T vec.Float] struct {
	Number uint64
	X      []T
	Bytes  int // encoded size: of the frames since the previous version, or of the whole model
	held   int
}

// Model holds the vectors: the newest version, the window's sum and the outer optimiser's state.
// Vectors counts them.
type Model[T vec.Float] struct {
	codec   *compress.Codec[T]
	outer   outer.Optimiser
	memory  *outer.Memory[T] // the optimiser's
	newest  *Version[T]
	sum     windowSum[T]
	spare   []*Version[T] // released, to be overwritten
	down    *downlink[T]  // nil when versions travel whole
	dense   int           // bytes of a version that travels whole
	trained int           // parameters that the outer optimiser moves; statistics follow them

	cursors []compress.Cursor // by client; empty unless the codec is Ordered
	mirrors Mirrors[T]
	scratch []T // for norms
	frames  []compress.Frame

	frozen bool // a snapshot shares the vectors that a commit changes: they are copied before

	diverged bool // the last step led to a NaN or infinite value

	rules   Rules
	updates *updateMemory[T] // nil without one

	statistics statistics[T]

	gathered *gathered[T] // nil unless a program combines the updates

	measure bool    // measure the length of every step
	before  []T     // the model before the step, to measure its length
	moved   float64 // ||x - x'||, of the published versions

	motion   Motion
	sample   []int     // parameters on which it is measured
	start    []T       // their values before the step
	gradient []float32 // and their gradient
	seen     int       // how many of these are known
	scale    T         // of the gradient

	take func(lo, hi int) []T // part
}

// NewModel returns a model at version 0 with the parameters of start. C is the compression of
// updates and versions.
func NewModel[T vec.Float](c compress.Config, seed uint64, optimiser outer.Optimiser, start []T) (*Model[T], error) {
	d := len(start)
	codec, err := compress.NewCodec[T](c, d, seed)
	if err != nil {
		return nil, err
	}
	m := &Model[T]{
		codec: codec, outer: optimiser, memory: outer.NewMemory[T](optimiser, d-c.Means), trained: d - c.Means,
		sum: windowSum[T]{codec: codec}, mirrors: &inMemory[T]{codec: codec},
	}
	m.newest, m.take = &Version[T]{X: vec.Clone(start), held: 1}, m.part
	whole, err := compress.NewWhole[T](d)
	if err != nil {
		return nil, err
	}
	m.dense = whole.Fragments()*compress.HeaderSize + d*vec.Size[T]()
	if c.Versions().Lossless() && !sparse(c, optimiser) {
		return m, nil
	}
	down, err := compress.NewCodec[T](c.Versions(), d, ^seed)
	if err != nil {
		return nil, err
	}
	m.down = &downlink[T]{codec: down, encoder: down.NewEncoder()}
	if !c.Versions().Lossless() {
		m.down.exact, m.down.gap = vec.Clone(start), make([]T, d)
	}
	return m, nil
}

// Vectors is the most vectors of d that a model with this configuration holds, without mirrors: its
// state, a copy of it while a snapshot is written, and scratch. It takes one more for every older
// version that is held besides that of the snapshot.
func Vectors(rules Config, c compress.Config, o outer.Optimiser) int {
	state, _ := o.Memory()
	state += 2 // the newest version and the window's sum
	scratch := 0
	if !c.Versions().Lossless() {
		state, scratch = state+1, scratch+1 // the exact model; the gap
	}
	if _, remembers := rules.Aggregate.Memory.(aggregate.MeanMemory); remembers {
		state++
	}
	if _, gathers := rules.Aggregate.Combine.(aggregate.ByProgram); gathers { // a snapshot shares the updates
		scratch += 1 + cmp.Or(aggregate.Quota(rules.Aggregate.Policy), rules.Concurrency)
	}
	if rules.Staleness.UsesGap() {
		scratch++
	}
	return 2*state + scratch
}

// Codec is the codec of the updates.
func (m *Model[T]) Codec() *compress.Codec[T] { return m.codec }

// Dense is the size in bytes of a version that is sent whole.
func (m *Model[T]) Dense() int { return m.dense }

// Check verifies an update before the ledger decides on it: its frames, that they match the
// command, and that the feedback rule can decode them now. The frames are valid until the next
// call.
func (m *Model[T]) Check(c Command, update ...[]byte) ([]compress.Frame, Reason) {
	read := m.codec.Frames
	if c.Verified {
		read = m.codec.Reopen
	}
	frames, err := read(m.frames[:0], update...)
	m.frames = frames
	switch {
	case errors.Is(err, compress.ErrNotFinite):
		return nil, NotFinite
	case err != nil:
		return nil, BadFrame
	}
	return frames, m.checkVerified(c, frames)
}

// checkVerified is Check for frames that were verified before.
func (m *Model[T]) checkVerified(c Command, frames []compress.Frame) Reason {
	return cmp.Or(m.fits(c, frames[0].Header), m.checkStatistics(frames))
}

// fits checks that a verified update matches its command, and that the feedback rule can decode it
// now.
func (m *Model[T]) fits(c Command, first compress.Header) Reason {
	if first.Client != c.Client || first.Seq != c.Seq || first.Base != c.Base {
		return BadFrame
	}
	if m.codec.Ordered() {
		if _, err := m.cursor(c.Client).Next(first); err != nil {
			return OutOfStep
		}
	}
	return None
}

// Norm is the norm of what verified frames would add to the window's sum at weight 1. Statistics
// that are values do not count.
func (m *Model[T]) Norm(frames []compress.Frame) float64 {
	frames, _ = m.split(frames)
	var mirror *compress.Mirror[T]
	if client := frames[0].Client; m.codec.Mirrored() && m.mirrors.Has(client) {
		mirror = m.mirrors.Get(client)
	}
	squares, scratch := m.codec.Norm2(mirror, frames, m.scratch)
	m.scratch = scratch
	return math.Sqrt(squares)
}

// cursor is the server's position in a client's updates, when the codec is Ordered.
func (m *Model[T]) cursor(client uint32) *compress.Cursor {
	for int(client) >= len(m.cursors) {
		m.cursors = append(m.cursors, compress.Cursor{})
	}
	return &m.cursors[client]
}

// Cursor is the server's position in a client's updates. It is zero when the codec is not Ordered,
// and for a client that has never sent an update.
func (m *Model[T]) Cursor(client uint32) compress.Cursor {
	if int(client) >= len(m.cursors) {
		return compress.Cursor{}
	}
	return m.cursors[client]
}

// Decode adds an update to the window's sum, and advances the server's copy of the client's
// feedback state. Frames come from Check. The update counts with weight or, under an update memory,
// with the client's number of samples.
func (m *Model[T]) Decode(frames []compress.Frame, weight, samples float64) {
	m.follow(frames[0])
	frames, values := m.split(frames)
	if m.codec.Mirrored() {
		mirror, sum := m.mirrors.Get(frames[0].Client), m.sum.whole()
		for _, f := range frames {
			m.codec.Advance(mirror, sum, T(weight), f)
		}
		m.addValues(values, weight)
		return
	}
	if u := m.updates; u != nil {
		if weight == 0 { // late: what it changes belongs to no version
			m.own()
			for _, f := range frames {
				m.codec.Add(u.total, T(samples), f)
			}
			return
		}
		u.admitted += samples
		weight = samples
	}
	m.sum.add(frames, T(weight))
	m.addValues(values, weight)
}

// follow moves the cursor of a client past its update, which begins with the frame f.
func (m *Model[T]) follow(f compress.Frame) {
	if !m.codec.Ordered() {
		return
	}
	at := m.cursor(f.Client)
	next := must(at.Next(f.Header)) // Check passed it
	if m.updates != nil && next.Epoch > at.Epoch && at.Step > 0 {
		m.updates.restart = true
	}
	*at = next
}

// Commit makes the next version from the window's sum. Rate multiplies the outer optimiser's own
// rate. Samples is the size of all clients' data, for the update memory.
func (m *Model[T]) Commit(scale, rate, samples float64) {
	m.own()
	last := m.newest
	if m.measure {
		m.before = append(m.before[:0], last.X...)
	}
	next := m.blank()
	m.beforeStep(T(scale))
	if m.updates != nil {
		m.updates.begin(samples)
	}
	next.Number, next.Bytes = last.Number+1, m.dense
	mean := T(scale) // the factor of the statistics' gradient
	if m.averages() {
		mean = m.closeMean(scale)
	}
	var finite bool
	switch {
	case m.down == nil:
		finite = m.step(next.X, last.X, T(scale), T(rate), mean)
	case m.down.exact == nil:
		factor := outer.Factor(m.outer.(outer.Linear), T(scale), T(rate)) // sparse has checked the type
		next.Bytes, finite = m.down.move(next, last, m.take, -factor, -mean, m.dense)
	default:
		finite = m.step(m.down.exact, m.down.exact, T(scale), T(rate), mean)
		next.Bytes = m.down.publish(next, last, m.dense)
	}
	m.sum.clear()
	if m.updates != nil {
		m.endMemory()
	}
	m.finish(next, last, finite)
}

// finish publishes the next version.
func (m *Model[T]) finish(next, last *Version[T], finite bool) {
	if next != last {
		next.held = 1
		m.Release(last)
	}
	m.newest = next
	m.afterStep()
	m.diverged = !finite
	if m.measure {
		vec.Sub(m.before, next.X, m.before)
		m.moved = math.Sqrt(vec.Norm2(m.before[:len(m.before)-len(m.Statistics())]))
	}
}

// part returns a part of the version's gradient, before it is scaled: the coordinates from lo to
// hi. Parts are taken in order, and whoever takes one clears it.
func (m *Model[T]) part(lo, hi int) []T {
	sum := m.sum.part(lo, hi)
	if m.updates != nil && (lo < m.trained || !m.averages()) {
		m.updates.blend(sum, lo, lo < m.trained)
	}
	m.observe(sum, lo)
	return sum
}

// parts yields the ranges of coordinates that a version is made of, one after the other. None has
// both parameters and statistics.
func (m *Model[T]) parts(yield func(lo, hi int) bool) {
	for lo, hi := 0, 0; lo < m.codec.Dim(); lo = hi {
		hi = min(lo+tile, m.codec.Dim())
		if lo < m.trained {
			hi = min(hi, m.trained)
		}
		if !yield(lo, hi) {
			return
		}
	}
}

// step makes the next model from the gradient, and reports whether it is finite: the outer
// optimiser moves what is trained, and statistics move by mean times their gradient.
func (m *Model[T]) step(next, x []T, scale, rate, mean T) (finite bool) {
	n := m.trained
	linear, ok := m.outer.(outer.Linear)
	if !ok {
		sum := m.sum.whole()
		for lo, hi := range m.parts {
			m.part(lo, hi)
		}
		outer.Apply(m.outer, outer.Step[T]{Next: next[:n], X: x[:n], Sum: sum[:n], Scale: scale, Rate: rate, Memory: m.memory})
		vec.Step(next[n:], x[n:], mean, sum[n:])
		return vec.Finite(next)
	}
	finite = true
	factor := outer.Factor(linear, scale, rate)
	for lo, hi := range m.parts {
		if lo >= n {
			factor = mean
		}
		vec.Step(next[lo:hi], x[lo:hi], factor, m.part(lo, hi))
		finite = vec.Finite(next[lo:hi]) && finite
	}
	return finite
}

// blank returns a version for the next model: the newest itself if nothing else holds it.
func (m *Model[T]) blank() *Version[T] {
	if m.newest.held == 1 {
		return m.newest
	}
	if n := len(m.spare); n > 0 {
		next := m.spare[n-1]
		m.spare = m.spare[:n-1]
		return next
	}
	return &Version[T]{X: make([]T, m.codec.Dim())}
}

// Newest is the newest version. The next commit may overwrite it; use Hold to keep it.
func (m *Model[T]) Newest() *Version[T] { return m.newest }

// Hold keeps v unchanged until it is released as often as it was held, and returns it.
func (m *Model[T]) Hold(v *Version[T]) *Version[T] {
	v.held++
	return v
}

// Release ends one Hold of v.
func (m *Model[T]) Release(v *Version[T]) {
	if v.held--; v.held == 0 && len(v.X) == m.codec.Dim() {
		m.spare = append(m.spare, v)
	}
}

// Digest is the digest of the newest version.
func (m *Model[T]) Digest() string { return Digest(m.newest.X) }

// Digest is the SHA-256 of a vector's values in little-endian order, in hexadecimal.
func Digest[T vec.Float](x []T) string {
	h := sha256.New()
	must(0, vec.Write(h, x))
	return hex.EncodeToString(h.Sum(nil))
}

// Restore replaces the state by a snapshot of a model with the same configuration, or returns
// ErrSnapshot.
func (m *Model[T]) Restore(snapshot []byte) error {
	r, rules, err := openSnapshot(snapshot)
	if err != nil {
		return err
	}
	m.rules = rules
	next := &Version[T]{Number: r.Uint64(), X: make([]T, len(m.newest.X)), held: 1}
	for _, v := range append([][]T{next.X, m.sum.whole()}, m.view(next).vectors...) {
		if n := r.Uint64(); n != uint64(len(v)) {
			return fmt.Errorf("%w: a vector of %d, not %d", ErrSnapshot, n, len(v))
		}
		if b := r.Take(len(v) * vec.Size[T]()); b != nil {
			vec.Read(v, b)
		}
	}
	r.Floats(m.memory.Scalars)
	if m.updates != nil {
		m.updates.admitted, m.updates.restart = r.Float(), r.Float() != 0
	}
	if m.averages() {
		m.statistics.weight = r.Float()
	}
	if m.gathered != nil {
		m.gathered.restore(&r, len(next.X))
	}
	m.cursors = make([]compress.Cursor, r.Count(3*8))
	for i := range m.cursors {
		m.cursors[i] = compress.Cursor{Epoch: uint32(r.Uint64()), Step: uint32(r.Uint64())}
		if b := r.Take(r.Count(1)); len(b) > 0 {
			mirror, err := m.codec.RestoreMirror(b)
			if err != nil {
				return fmt.Errorf("%w: %w", ErrSnapshot, err)
			}
			m.mirrors.Set(uint32(i), mirror)
		}
	}
	if r.Failed || len(r.Rest) > 0 {
		return fmt.Errorf("%w: damaged", ErrSnapshot)
	}
	m.newest = next
	return nil
}
