package compress

import (
	"bytes"
	"errors"
	"math"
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
	encoder := codec.NewEncoder()
	for i := range codec.Fragments() {
		if got, err = encoder.AppendWholeFrame(got, 7, x, i); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(got, want) {
		t.Errorf("the frames have %d bytes, and differ from the %d of the whole model", len(got), len(want))
	}
	for _, at := range []int{0, len(x) - 1} {
		x[at] = float32(math.Inf(1))
		if _, err := encoder.AppendWholeFrame(nil, 7, x, min(at, codec.Fragments()-1)); !errors.Is(err, ErrNotFinite) {
			t.Errorf("an infinite value at %d: %v", at, err)
		}
	}
}
