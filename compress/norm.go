package compress

import (
	"math"

	"weir/vec"
)

// Norm2 is the squared Euclidean norm of what an update adds to a sum at weight 1: the values sent
// or, if the codec is Mirrored, the client's new h. Mirror is the client's, or nil, and only read.
// Scratch is reused and returned for the next call.
func (c *Codec[T]) Norm2(mirror *Mirror[T], update []Frame, scratch []T) (float64, []T) {
	sum := 0.0
	for _, f := range update {
		if mirror == nil {
			scratch = room(scratch, tile)
			sum += c.squares(f, scratch)
			continue
		}
		scratch = room(scratch, int(f.Length))
		y := scratch[:f.Length]
		if f.Epoch == mirror.epoch {
			copy(y, mirror.h[f.Offset:])
		} else {
			clear(y)
		}
		c.coder(f.Fragment).add(y, 1, f)
		sum += vec.Norm2(y)
	}
	return sum, scratch
}

// room returns scratch, or a new one if it has not n values.
func room[T vec.Float](scratch []T, n int) []T {
	if len(scratch) < n {
		return make([]T, n)
	}
	return scratch
}

// squares is the sum of squares of a frame's values. Scratch is at least a tile.
func (c *Codec[T]) squares(f Frame, scratch []T) float64 {
	switch {
	case f.squares > 0:
		return f.squares
	case f.Kind == KindDense:
		return vec.Norm2Bytes[T](f.payload)
	case f.chosen():
		sum := 0.0
		for first := 0; first < int(f.Count); first += group {
			x := scratch[:min(group, int(f.Count)-first)]
			readValues(x, f.Values, f.payload, first, 1)
			sum += vec.Norm2(x)
		}
		return sum
	}
	code := c.coder(f.Fragment).(tiler[T]) // as all others
	var sum vec.Squares[T]
	for at, rest := 0, f.payload; at < int(f.Length); at += tile {
		x := scratch[:min(tile, int(f.Length)-at)]
		clear(x)
		rest = code.addTiles(x, 1, rest, at, f.key)
		sum.Add(x)
	}
	return sum.Sum()
}

// withhold removes from m and g the share that the next update must leave out after a refusal (see
// Memory.Refused). It returns this rest, nil if the update holds everything, and the part of g to
// send.
func (c *Codec[T]) withhold(m *Memory[T], g []T) (rest, part []T) {
	if m == nil || m.caution == 0 || c.forgets {
		return nil, g
	}
	share := T(0.75)
	if m.caution > 1 {
		share = T(math.Ldexp(1, 1-int(m.caution)))
	}
	m.caution--
	if c.mean { // the rest of the way from h to g is part of the next difference
		part = append(make([]T, 0, c.dim), g...)
		vec.Scale(part, share)
		if m.h != nil {
			vec.Axpy(part, 1-share, m.h)
		}
		return nil, part
	}
	owed := m.owing(c.dim)
	rest = append(make([]T, 0, c.dim), owed...)
	vec.Add(rest, g)
	vec.Scale(rest, 1-share)
	vec.Scale(owed, share)
	part = append(make([]T, 0, c.dim), g...)
	vec.Scale(part, share)
	return rest, part
}

// maxCaution keeps the share to send above a millionth, and fits the memory's encoding.
const maxCaution = 20

// Refused records that the server refused the last update for its size, after Return. What is out
// of scale is not sent again: the client forgets all that it owes, and goes on with its next round.
// Its next updates hold 3/4, 1/2, 1/4, ... of what it has to send, for a caution of 1, 2, 3, ... A
// refusal raises the caution by 2, and every update lowers it by 1.
func (m *Memory[T]) Refused() {
	m.e, m.v = nil, nil
	m.RaiseCaution()
}

// RaiseCaution is Refused for a client that keeps what it owes, and sends it in parts.
func (m *Memory[T]) RaiseCaution() { m.caution = min(m.caution+2, maxCaution) }

// Insist limits the caution after Refused: the next update holds at least an eighth. So work that
// is always far too large stays out, and does not get in by parts. With Mean it holds at least
// half: parts add up in the server's memory, and the bound of differences does not fall.
func (c *Codec[T]) Insist(m *Memory[T]) {
	most := uint8(4)
	if c.Mean() {
		most = 2
	}
	m.caution = min(m.caution, most)
}
