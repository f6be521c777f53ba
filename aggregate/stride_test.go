package aggregate

import (
	"math"
	"testing"
)

func TestStepScalesGrowWithManySteadyClients(t *testing.T) {
	gait := Gait{Shortest: .5, Base: .2, Slope: 2, Growth: 4. / 3, Widest: .6}
	for _, c := range []struct {
		before, cosine float64
		working        int
		want           float64
	}{
		{1.8, 1, 100, 2}, // not at once
		{2, 1, 100, 8. / 3},
		{2, .9, 100, 2.4},
		{3.5, 1, 100, 4},
		{2.9, 1, 25, 3},
		{2, 1, 10, 2}, // too few
		{4, .7, 100, 3.2},
		{4, .4, 100, 2},
		{4, -1, 100, .5}, // it swings
		{3, math.NaN(), 100, 3},
	} {
		s := Stride{Steps: c.before}
		if gait.Turn(&s, c.cosine, c.working); math.Abs(s.Steps-c.want) > 1e-12 {
			t.Errorf("%+v: %v", c, s.Steps)
		}
	}
}

func TestSlowClientsShortenTheStepsOfFew(t *testing.T) {
	gait := Gait{Caution: 1.5}
	for _, c := range []struct {
		lag              float64
		updates, working int
		overhang, want   float64
	}{
		{0, 1, 4, 0, .5},
		{2, 1, 4, 0, .2},
		{2, 225, 900, 0, .5 / 1.1},
		{1000, 1, 9, 0, 2. / 9 / 2.5}, // it hangs
		{0, 1, 4, 10, .1},             // a heavy client
	} {
		if got := gait.Step(&Stride{Steps: 2, Lag: c.lag}, c.updates, c.working, c.overhang); math.Abs(got-c.want) > 1e-12 {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
