package compress

import (
	"math/rand/v2"
	"testing"
)

// A Reader adds what Codec.Add does, in pieces of any length.
func TestReaderAddsInPieces(t *testing.T) {
	for _, values := range []Values{FP32, BF16, Int8, Int4} {
		c := codec[float32](t, 3_000_000, func(f *flatConfig) { f.Kind, f.Density, f.Values = "topk", 0.1, values.String() })
		if c.Fragments() < 2 {
			t.Fatal("one fragment")
		}
		update, _, err := c.NewEncoder().Encode(nil, ID{}, c.NewMemory(0), gaussian[float32](c.Dim(), 3))
		if err != nil {
			t.Fatal(err)
		}
		frames, err := c.Frames(nil, update)
		if err != nil || !IsStreamable(frames) {
			t.Fatal(err, IsStreamable(frames))
		}
		want, got := make([]float32, c.Dim()), make([]float32, c.Dim())
		for _, f := range frames {
			c.Add(want, 0.3, f)
		}
		var r Reader[float32]
		r.Reset(frames, 0.3)
		random := rand.New(rand.NewPCG(1, uint64(values)))
		for lo := 0; lo < len(got); {
			hi := min(lo+1+random.IntN(1<<random.IntN(20)), len(got))
			r.Add(got[lo:hi], lo)
			lo = hi
		}
		equal(t, got, want)
	}
}
