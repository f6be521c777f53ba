package ledger

import (
	"slices"

	"weir/compress"
	"weir/vec"
)

// tileLen is the number of coordinates that a commit processes at a time (loop tiling), so that the
// slices of all vectors involved stay in the CPU cache.
const tileLen = 1 << 12

// minDimForDeferredUpdates is the model size from which small updates are deferred. The sum of a
// smaller model fits in the CPU cache.
const minDimForDeferredUpdates = 1 << 18

// windowSum is the weighted sum of the open window's updates.
//
// Adding a small update to a long vector costs a pass over all of its memory. Such updates are
// therefore deferred until the sum is read, and are then all added tile by tile.
type windowSum[T vec.Float] struct {
	codec           *compress.Codec[T]
	denseSum        []T  // sum of the updates that were not deferred; nil until first needed
	hasDenseSum     bool // denseSum may be non-zero
	deferredUpdates []*deferredUpdate[T]
	deferredBytes   int // encoded size of the deferred updates, at most a third of the vector's size

	spareUpdates []*deferredUpdate[T] // buffers of earlier deferred updates, for reuse
	cursor       sumCursor[T]         // for passes on one core

	denseSumShared, deferredShared bool // whether a snapshot shares denseSum, and the deferred updates
}

// deferredUpdate is an update that has not been added to the sum yet.
type deferredUpdate[T vec.Float] struct {
	compress.Update
	weight T
}

// add adds a verified update, multiplied by weight, to the sum.
func (s *windowSum[T]) add(frames []compress.Frame, weight T) {
	size := 0
	for i := range frames {
		size += frames[i].Size()
	}
	dim := s.codec.Dim()
	if dim < minDimForDeferredUpdates || 3*(s.deferredBytes+size) > vec.Size[T]()*dim || !compress.IsStreamable(frames) {
		x := s.materialise()
		for _, f := range frames {
			s.codec.Add(x, weight, f)
		}
		return
	}
	w := new(deferredUpdate[T])
	if n := len(s.spareUpdates); n > 0 {
		w, s.spareUpdates = s.spareUpdates[n-1], s.spareUpdates[:n-1]
	}
	w.Copy(frames)
	w.weight = weight
	s.deferredUpdates, s.deferredBytes = append(s.deferredUpdates, w), s.deferredBytes+size
}

// materialise adds all deferred updates and returns the complete sum. The caller may modify it.
func (s *windowSum[T]) materialise() []T {
	s.ensureWritable()
	s.hasDenseSum = true
	s.cursor.moveToCoordinate(s, 0)
	for lo := 0; len(s.deferredUpdates) > 0 && lo < len(s.denseSum); lo += tileLen {
		s.cursor.addDeferredTo(s.denseSum[lo:min(lo+tileLen, len(s.denseSum))], lo)
	}
	s.dropDeferred()
	return s.denseSum
}

// resetToZero sets the sum to zero and returns it. The caller may modify it.
func (s *windowSum[T]) resetToZero() []T {
	s.dropDeferred()
	s.ensureWritable()
	if s.hasDenseSum {
		vec.Clear(s.denseSum)
	}
	return s.materialise()
}

// ensureWritable allocates denseSum if necessary, and copies it if a snapshot shares it.
func (s *windowSum[T]) ensureWritable() {
	switch {
	case s.denseSum == nil:
		s.denseSum = make([]T, s.codec.Dim())
	case s.denseSumShared && s.hasDenseSum:
		s.denseSum = vec.Clone(s.denseSum)
	}
	s.denseSumShared = false
}

// clear starts a new window. All tiles of the previous window must have been taken.
func (s *windowSum[T]) clear() {
	s.hasDenseSum = false
	s.dropDeferred()
}

// dropDeferred discards the deferred updates, and recycles their buffers unless a snapshot shares
// them.
func (s *windowSum[T]) dropDeferred() {
	if !s.deferredShared {
		s.spareUpdates = append(s.spareUpdates, s.deferredUpdates...)
	}
	s.deferredUpdates, s.deferredBytes = s.deferredUpdates[:0], 0
}

// freeze returns a copy-on-write snapshot, which stays readable while s changes, until thaw.
func (s *windowSum[T]) freeze() windowSum[T] {
	s.denseSumShared, s.deferredShared = true, true
	return s.shallowCopy()
}

func (s *windowSum[T]) thaw() { s.denseSumShared, s.deferredShared = false, false }

// shallowCopy returns a copy that shares the vectors of s but has its own cursor.
func (s *windowSum[T]) shallowCopy() windowSum[T] {
	return windowSum[T]{codec: s.codec, denseSum: s.denseSum, hasDenseSum: s.hasDenseSum, deferredUpdates: slices.Clone(s.deferredUpdates)}
}

// forEachTile calls do with each tile of the sum, and stops at the first error. A tile is valid
// only during the call.
func (s *windowSum[T]) forEachTile(do func([]T) error) error {
	piece := make([]T, min(tileLen, s.codec.Dim()))
	s.cursor.moveToCoordinate(s, 0)
	for lo := 0; lo < s.codec.Dim(); lo += tileLen {
		piece = piece[:min(tileLen, s.codec.Dim()-lo)]
		clear(piece)
		if s.hasDenseSum {
			copy(piece, s.denseSum[lo:])
		}
		s.cursor.addDeferredTo(piece, lo)
		if err := do(piece); err != nil {
			return err
		}
	}
	return nil
}

// sumCursor reads consecutive tiles of a windowSum. Cursors may work on disjoint ranges concurrently.
type sumCursor[T vec.Float] struct {
	readers []compress.Reader[T] // one for each deferred update
	scratch []T                  // all zeros between uses
}

// moveToCoordinate makes lo the first coordinate of the next tile.
func (c *sumCursor[T]) moveToCoordinate(s *windowSum[T], lo int) {
	c.readers = slices.Grow(c.readers[:0], len(s.deferredUpdates))[:len(s.deferredUpdates)]
	for i, w := range s.deferredUpdates {
		c.readers[i].Reset(w.Frames, w.weight)
		c.readers[i].SkipTo(lo)
	}
}

// takeTile returns coordinates lo to hi of the sum, whose dense part must be writable. The caller
// must zero each tile after use. After the last tile, windowSum.clear starts the next window.
func (c *sumCursor[T]) takeTile(s *windowSum[T], lo, hi int) []T {
	var tile []T
	if s.hasDenseSum {
		tile = s.denseSum[lo:hi]
	} else {
		if len(c.scratch) < hi-lo {
			c.scratch = make([]T, hi-lo)
		}
		tile = c.scratch[:hi-lo]
	}
	c.addDeferredTo(tile, lo)
	return tile
}

// addDeferredTo adds the deferred updates to the tile that starts at coordinate lo.
func (c *sumCursor[T]) addDeferredTo(tile []T, lo int) {
	for i := range c.readers {
		c.readers[i].Add(tile, lo)
	}
}
