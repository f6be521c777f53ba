package compress

import "testing"

func TestAModelBelowMinParametersIsSentExactly(t *testing.T) {
	twoBits := TopK{Share: Share{Density: 0.5, Values: Int2}}
	cfg := Config{Compressor: twoBits, Feedback: EC{Beta: 1}, Down: Down{Compressor: twoBits}, MinParameters: 1000}
	for dim, isExact := range map[int]bool{999: true, 1000: false} {
		updates, err := NewCodec[float32](cfg, dim, 1)
		if err != nil {
			t.Fatal(err)
		}
		versions, err := NewVersionCodec[float32](cfg, dim, 1)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []*Codec[float32]{updates, versions.Delta} {
			sent, received := gaussian[float32](dim, 1), make([]float32, dim)
			frames, _, err := c.NewEncoder().Encode(nil, ID{}, c.NewMemory(0), sent)
			if c.addUpdate(received, 1, frames); err != nil || sameBits(sent, received) != isExact {
				t.Errorf("%d parameters: %v; want exact values: %t", dim, err, isExact)
			}
		}
	}
}
