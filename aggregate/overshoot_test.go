package aggregate

import (
	"slices"
	"testing"
)

func TestOvershootCoversVersionsUntilItIsCorrected(t *testing.T) {
	var o Overshoot
	for i, update := range []struct {
		name         string
		client       uint32
		base         uint64
		weight, norm float64
		want         []float64 // the allowances of versions 0, 1, ... after the update
	}{
		{"weight 1", 0, 0, 1, 4, []float64{0, 0}},
		{"weight 11", 0, 1, 11, 4, []float64{0, 0, 40}},
		{"a smaller overshoot, trained before the first", 1, 1, 2, 1, []float64{0, 0, 40, 40}},
		{"half a correction", 1, 3, .5, 30, []float64{0, 0, 40, 40, 40}},
		{"the other half", 2, 2, .5, 30, []float64{0, 0, 40, 40, 40, 40}},
		{"an ordinary update", 1, 5, .5, 1, []float64{0, 0, 40, 40, 40, 40, 0}},
		{"a smaller overshoot after the correction", 2, 6, 2, 3, []float64{0, 0, 0, 0, 0, 0, 0, 3}},
		{"that client's next ordinary update", 2, 7, .5, 3, make([]float64, 9)},
	} {
		version := uint64(i + 1)
		o.RecordUpdate(update.client, update.base, version, update.weight, update.norm)
		var got []float64
		for base := range version + 1 {
			got = append(got, o.Allowance(base))
		}
		if !slices.Equal(got, update.want) {
			t.Errorf("after %s the allowances are %v, want %v", update.name, got, update.want)
		}
	}
}

// A client that always sends the largest admitted norm with the weight 11 cannot raise its limit past
// ten times the bound.
func TestOvershootsDoNotCompound(t *testing.T) {
	bound, n, clients := NormBound{12, true}, Norms{Lenient: true}, make([]Sizes, 9)
	for i := range clients {
		n.Refuses(bound, &clients[i], 1, false)
	}
	var o Overshoot
	const rounds = 5
	for base := range uint64(rounds) {
		norm := max(4, o.Allowance(base))
		if n.RefusesBeyond(bound, &clients[0], norm, false, o.Allowance(base)) {
			t.Fatalf("round %d: the norm %g is refused", base, norm)
		}
		o.RecordUpdate(0, base, base+1, 11, n.Clamp(bound, norm))
	}
	if allowance := o.Allowance(rounds); allowance != 120 || !n.RefusesBeyond(bound, &clients[0], 121, false, allowance) {
		t.Errorf("the allowance is %g, want 120 and the refusal of a larger norm", allowance)
	}
}
