package compress

import (
	"fmt"
	"math"

	"weir/vec"
)

// Share holds the sparsification settings of topk, blocktopk and randk: density and value encoding.
type Share struct {
	Density float64 `yaml:"density" range:"[0,1]" doc:"sparsification density: the fraction of coordinates that is sent"`
	K       int     `yaml:"k" doc:"number of coordinates sent per fragment (per block for blocktopk), instead of density"`
	Values  Values  `yaml:"values" options:"fp32,bf16,int8,int4,int2" doc:"quantization of the values that are sent: fp32, bf16, int8, int4 or int2"`
}

// defaultShare lost the least accuracy among the settings that compress 100x (docs/results.md).
var defaultShare = Share{Density: 0.03, Values: Int4}

// sparsifier is a Compressor that sends only some coordinates.
type sparsifier interface{ share() Share }

func (s Share) share() Share { return s }

// sentCoordinateCount returns how many of n coordinates are sent.
func (s Share) sentCoordinateCount(n int) int {
	if n == 0 {
		return 0
	}
	if s.K > 0 {
		return min(s.K, n)
	}
	return max(1, int(math.Round(s.Density*float64(n))))
}

// withHeadroom returns s with its density multiplied by Config.Headroom, capped at 1.
func (s Share) withHeadroom(headroom float64) Share {
	s.Density = min(1, s.Density*max(1, headroom))
	return s
}

// checkPayloadSize returns an error if an explicit K makes the payload too large for one frame.
func (s Share) checkPayloadSize(bytes int) error {
	if s.K > 0 && bytes > maxPayloadBytes {
		return fmt.Errorf("compress.k: %d values do not fit into one frame: set compress.density instead", s.K)
	}
	return nil
}

// contraction returns delta when k of n coordinates are sent. It ignores the rounding error of int4
// and int2 values, whose worst-case bounds are too loose to be useful.
func (s Share) contraction(n, k int) float64 {
	delta := 1.0
	if n > 0 {
		delta = float64(k) / float64(n)
	}
	switch s.Values {
	case BF16:
		delta *= 1 - 1.0/(1<<18) // the relative rounding error of bf16 is half a unit in the last place
	case Int8:
		delta *= 1 - valuesPerGroup/(255.0*255.0) // the error is half a quantization step, relative to the group's maximum
	}
	return delta
}

// appendSelectedValues appends p, the values at the fragment's selected coordinates idx, and
// returns the fragment's compression error ||p - q||^2.
func (enc *Encoder[T]) appendSelectedValues(dst []byte, h *Header, v Values, idx []uint32, p []T) ([]byte, float64) {
	s := &enc.step
	h.Values, h.Count = v, uint32(len(idx))
	q := append(enc.decodedValues[:0], p...)
	enc.decodedValues = q
	dst = appendValues(dst, v, q)
	lost := s.inputNorm2 - s.priorInputNorm2 + norm2Change(p, q)
	s.applySentValues(int(h.Offset), idx, q, p)
	return dst, lost
}

// A sparse payload consists of the selected values followed by their Rice-coded indices (rice.go).

// maxSparseBytes returns the maximum size of a sparse payload with up to k of n coordinates.
func maxSparseBytes[T vec.Float](v Values, n, k int) int {
	return valueBytes[T](v, k) + maxRiceBytes(n, k)
}

func (enc *Encoder[T]) appendSparse(dst []byte, h *Header, v Values, idx []uint32, p []T) ([]byte, float64) {
	h.Kind = KindSparse
	dst, lost := enc.appendSelectedValues(dst, h, v, idx, p)
	if len(enc.selectedBitmap) > 0 && len(idx) > 0 && riceLowBits(int(h.Length), len(idx)) == 0 { // such a code is the bitmap
		return append(dst, enc.selectedBitmap[:idx[len(idx)-1]/8+1]...), lost
	}
	return appendRice(dst, int(h.Length), idx), lost
}

// checkSparse verifies a sparse frame of at most k values.
func checkSparse[T vec.Float](f Frame, v Values, k int) error {
	if err := f.checkHeader(KindSparse, v, k); err != nil {
		return err
	}
	n, size := int(f.Count), valueBytes[T](v, int(f.Count))
	if size > len(f.payload) {
		return fmt.Errorf("%w: sparse payload of %d bytes for %d values", ErrSize, len(f.payload), n)
	}
	if !areValuesFinite[T](v, f.payload[:size], n) {
		return ErrNotFinite
	}
	if !isValidRice(f.payload[size:], int(f.Length), n) {
		return fmt.Errorf("%w: expected %d indices below %d", ErrIndex, n, f.Length)
	}
	return nil
}

// addSparse adds weight times the frame's values to y, the slice of a vector that the frame covers.
func addSparse[T vec.Float](y []T, weight T, f Frame) {
	size := valueBytes[T](f.Values, int(f.Count))
	r, _ := newRiceReader(f.payload[size:], int(f.Length), int(f.Count))
	var idx [valuesPerGroup]uint32
	var x [valuesPerGroup]T
	for first := 0; first < int(f.Count); first += valuesPerGroup {
		n := min(valuesPerGroup, int(f.Count)-first)
		r.read(idx[:n])
		readValues(x[:n], f.Values, f.payload[:size], first, weight)
		for j, i := range idx[:n] {
			y[i] += x[j]
		}
	}
}
