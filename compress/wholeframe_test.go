package compress

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"testing"
)

func TestWholeFramesOneByOne(t *testing.T) {
	x := make([]float32, 200_000) // two dense frames, a sparse one and an empty one
	for i := range 110_000 {
		x[i] = float32(i) - 0.5
	}
	want, err := EncodeWhole(7, x)
	codec, codecErr := NewWhole[float32](len(x))
	if err != nil || codecErr != nil {
		t.Fatal(err, codecErr)
	}
	var got []byte
	for i := range codec.Fragments() {
		lo, hi := codec.Bounds(i)
		if got, err = codec.AppendWholeFrame(got, 7, i, x[lo:hi]); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(got, want) {
		t.Errorf("the frames have %d bytes, and differ from the %d of the whole model", len(got), len(want))
	}
	x[0] = float32(math.Inf(1))
	_, hi := codec.Bounds(0)
	if _, err := codec.AppendWholeFrame(nil, 7, 0, x[:hi]); !errors.Is(err, ErrNotFinite) {
		t.Errorf("an infinite value: %v", err)
	}
}

// A buffer of exactly a model's size is not replaced by a larger one.
func TestWholeModelFillsItsBuffer(t *testing.T) {
	x := slices.Repeat([]float32{1}, 200_000)
	want, err := EncodeWhole(7, x)
	if err != nil {
		t.Fatal(err)
	}
	buffer := make([]byte, len(want))
	if got, err := AppendWhole(buffer[:0], 7, x); err != nil || &got[0] != &buffer[0] {
		t.Errorf("the frames are in another buffer: %v", err)
	}
}
