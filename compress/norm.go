package compress

import (
	"math"

	"weir/vec"
)

// Norm2 returns the squared Euclidean norm of the decoded update: of the sent values or, if the
// codec is Mirrored, of the client's new estimate h. Mirror is the client's mirror or nil, and is
// not modified. The scratch buffer is returned for reuse in the next call.
func (c *Codec[T]) Norm2(mirror *Mirror[T], update []Frame, scratch []T) (float64, []T) {
	sum := 0.0
	for _, f := range update {
		if mirror == nil {
			scratch = ensureLen(scratch, tileSize)
			sum += c.frameNorm2(f, scratch)
			continue
		}
		if f.Kind == KindSparse && f.Epoch == mirror.epoch {
			scratch = ensureLen(scratch, tileSize)
			sum += mirror.measureAdvanced(f, scratch)
			continue
		}
		scratch = ensureLen(scratch, int(f.Length))
		y := scratch[:f.Length]
		if f.Epoch == mirror.epoch {
			copy(y, mirror.estimate[f.Offset:])
		} else {
			clear(y)
		}
		c.coderOf(f.Fragment).addDecoded(y, 1, f)
		sum += vec.Norm2(y)
	}
	return sum, scratch
}

// ensureLen returns scratch if it has at least n elements, and otherwise a new slice of length n.
func ensureLen[T vec.Float](scratch []T, n int) []T {
	if len(scratch) < n {
		return make([]T, n)
	}
	return scratch
}

// frameNorm2 returns the sum of squares of a frame's values. Scratch must hold at least one tile.
func (c *Codec[T]) frameNorm2(f Frame, scratch []T) float64 {
	switch {
	case f.cachedNorm2 > 0:
		return f.cachedNorm2
	case f.Kind == KindDense:
		return vec.Norm2Bytes[T](f.payload)
	case f.Kind == KindLloyd:
		return lloydCoder[T]{}.measureSquares(f)
	case f.isSparsified():
		sum := 0.0
		for first := 0; first < int(f.Count); first += valuesPerGroup {
			x := scratch[:min(valuesPerGroup, int(f.Count)-first)]
			readValues(x, f.Values, f.payload, first, 1)
			sum += vec.Norm2(x)
		}
		return sum
	}
	code := c.coderOf(f.Fragment).(tileCoder[T]) // every remaining kind of frame has a tileCoder
	var sum vec.Squares[T]
	for at, rest := 0, f.payload; at < int(f.Length); at += tileSize {
		x := scratch[:min(tileSize, int(f.Length)-at)]
		clear(x)
		rest = code.addTiles(x, 1, rest, at, f.randomSeed)
		sum.Add(x)
	}
	return sum.Sum()
}

// applyBackoff scales the update down after a refusal (see Memory.Refused). It returns the withheld
// part, which the caller adds to the residual after encoding (nil if there is none to add), and the
// part of g to send.
func (c *Codec[T]) applyBackoff(m *Memory[T], g []T) (withheld, part []T) {
	if m == nil || m.backoffLevel == 0 || c.dropsReturnedUpdates {
		return nil, g
	}
	fraction := T(0.75)
	if m.backoffLevel > 1 {
		fraction = T(math.Ldexp(1, 1-int(m.backoffLevel)))
	}
	m.backoffLevel--
	if c.serverKeepsMeanOnly { // nothing is withheld: the next g - h includes the remainder
		part = append(make([]T, 0, c.dim), g...)
		vec.Scale(part, fraction)
		if m.estimate != nil {
			vec.Axpy(part, 1-fraction, m.estimate)
		}
		return nil, part
	}
	residual := m.ensureResidual(c.dim)
	withheld = append(make([]T, 0, c.dim), residual...)
	vec.Add(withheld, g)
	vec.Scale(withheld, 1-fraction)
	vec.Scale(residual, fraction)
	part = append(make([]T, 0, c.dim), g...)
	vec.Scale(part, fraction)
	return withheld, part
}

// maxBackoffLevel keeps the sent fraction above one millionth, and fits the Memory encoding.
const maxBackoffLevel = 20

// Refused starts an exponential backoff after the server has refused an update for its norm. Call
// it after Return. The client discards its residual and momentum, so the oversized content is not
// resent. At backoff level 1, 2, 3, ... an update carries 3/4, 1/2, 1/4, ... of what the client has
// to send. A refusal raises the level by 2, and every update lowers it by 1.
func (m *Memory[T]) Refused() {
	m.residual, m.momentum = nil, nil
	m.RaiseCaution()
}

// RaiseCaution raises the backoff level like Refused, but keeps the residual, to be sent in parts.
func (m *Memory[T]) RaiseCaution() { m.backoffLevel = min(m.backoffLevel+2, maxBackoffLevel) }

// Insist caps the backoff level after Refused, so that the next update carries at least 1/8. A
// client whose updates are always far too large then cannot get them accepted in small parts. With
// Mean the minimum is 1/2: parts add up in the server's memory, and the norm bound on differences
// does not shrink.
func (c *Codec[T]) Insist(m *Memory[T]) {
	maxLevel := uint8(4)
	if c.Mean() {
		maxLevel = 2
	}
	m.backoffLevel = min(m.backoffLevel, maxLevel)
}
