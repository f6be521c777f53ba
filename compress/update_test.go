package compress

import (
	"bytes"
	"testing"

	"weir/internal/suite"
)

// An update that stays in the process is the one that would have been sent: the same bytes, norm
// and sum.
func TestMadeIsWhatIsSent_Long(t *testing.T) {
	suite.Long(t)
	for _, feedback := range Feedbacks.Names() {
		everyConfig(func(name string, set func(*flatConfig)) {
			c := codec[float32](t, 70_000, func(f *flatConfig) {
				set(f)
				f.Feedback = feedback
			})
			sender, maker := c.NewEncoder(), c.NewEncoder()
			sends, makes := c.NewMemory(0), c.NewMemory(0)
			var made Update
			for seq := range uint64(4) {
				g := gaussian[float32](c.Dim(), seq)
				if seq == 1 {
					clear(g[100:]) // sparse
				}
				id := ID{Client: 3, Seq: seq, Base: 2}
				sent, want, err := sender.Encode(nil, id, sends, g)
				if err != nil {
					t.Fatal(name, err)
				}
				got, err := maker.Make(&made, id, makes, g)
				if err != nil || got != want || made.Size() != len(sent) || !bytes.Equal(made.Append(nil), sent) {
					t.Fatalf("%s %s, update %d: %d bytes, sent %d; %+v, sent %+v; %v", feedback, name, seq, made.Size(),
						len(sent), got, want, err)
				}
				same(t, c, made.Frames, sent)
				if sealed := made.Seal(); !bytes.Equal(sealed, sent) {
					t.Fatalf("%s %s, update %d: sealed otherwise", feedback, name, seq)
				}
				clear(g)
				same(t, c, made.Frames, sent)
				if seq == 2 { // it goes with the next one
					if c.Return(sends, sent) != nil || c.Return(makes, sent) != nil {
						t.Fatal("not taken back")
					}
				}
			}
		})
	}
}

// same compares the norm and the values of frames with those of an update.
func same(t *testing.T, c *Codec[float32], frames []Frame, update []byte) {
	t.Helper()
	parsed, err := c.Frames(nil, update)
	if err != nil {
		t.Fatal(err)
	}
	var norms [2]float64
	sums := [2][]float32{make([]float32, c.Dim()), make([]float32, c.Dim())}
	for i, frames := range [][]Frame{frames, parsed} {
		norms[i], _ = c.Norm2(nil, frames, nil)
		for _, f := range frames {
			c.coderOf(f.Fragment).addDecoded(sums[i][f.Offset:][:f.Length], 0.3, f)
		}
	}
	if norms[0] != norms[1] {
		t.Errorf("norm %v, sent %v", norms[0], norms[1])
	}
	equal(t, sums[0], sums[1])
}
