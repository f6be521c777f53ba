package compress

import (
	"math"
	"testing"

	"weir/vec"
)

// The norm of an update is that of what it decodes to, for every compressor and rule.
func TestNormIsThatOfWhatIsDecoded(t *testing.T) {
	for _, feedback := range []string{"ec", "ef21", "econtrol"} {
		everyConfig(func(name string, set func(*flatConfig)) {
			c := codec[float32](t, 9_000, func(c *flatConfig) { set(c); c.Feedback = feedback })
			encoder, memory, mirror := c.NewEncoder(), c.NewMemory(0), c.NewMirror()
			var scratch []float32
			for seq := range uint64(4) {
				if seq == 3 && c.Ordered() { // a new epoch: what the mirror holds is over
					memory = c.NewMemory(1)
				}
				update, _, err := encoder.Encode(nil, ID{Seq: seq}, memory, gaussian[float32](c.Dim(), seq))
				if err != nil {
					t.Fatal(name, err)
				}
				frames, err := c.Frames(nil, update)
				if err != nil {
					t.Fatal(name, err)
				}
				known := mirror
				if seq == 0 || !c.Mirrored() {
					known = nil
				}
				var got float64
				got, scratch = c.Norm2(known, frames, scratch)
				decoded := make([]float32, c.Dim())
				for _, f := range frames {
					if c.Mirrored() {
						c.Advance(mirror, decoded, 1, f)
					} else {
						c.Add(decoded, 1, f)
					}
				}
				if want := vec.Norm2(decoded); want == 0 || math.Abs(got/want-1) > 1e-9 {
					t.Errorf("%s %s, update %d: norm %v, want %v", feedback, name, seq, math.Sqrt(got), math.Sqrt(want))
				}
			}
		})
	}
}

// A client that is refused for its size forgets what it sent, sends less the next time, and then by
// degrees all that it owes.
func TestRefusedClientSendsLess(t *testing.T) {
	c := codec[float64](t, 3, func(*flatConfig) {})
	encoder, memory := c.NewEncoder(), c.NewMemory(0)
	var sent []float64
	for seq := range uint64(7) {
		update, stats, err := encoder.Encode(nil, ID{Seq: seq}, memory, []float64{1, 0, 0})
		if err != nil {
			t.Fatal(err)
		}
		if sent = append(sent, stats.Norm); seq < 2 {
			if err := c.Return(memory, update); err != nil {
				t.Fatal(err)
			}
			memory.Refused()
		}
	}
	if sent[1] != .5 || sent[2] != .25 {
		t.Errorf("norms %v: want half of the work after a refusal, and less after another", sent)
	}
	total := 0.
	for _, norm := range sent[2:] {
		total += norm
		if norm > 2 {
			t.Errorf("norms %v: want what is owed to go out by degrees", sent)
		}
	}
	if math.Abs(total-5) > 1e-12 || memory.backoffLevel != 0 {
		t.Errorf("norms %v: all work since then is to be sent in the end", sent)
	}
}
