package alarms

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// transfers are those of a client behind a shared link of 20 Mbit/s, relative to their median.
var transfers = []float64{
	.04, .91, .93, .35, .41, .77, .59, .85, 1.08, 1.99, .4, .47, 1.01, .52,
	1.27, 1.7, .71, 1.16, 2.44, .4, 1.02, .38, 1.35, .67, .36, 1.36, .35, .44,
	1.2, 1.26, 2.87, 2.25, 1.45, 1.3, .8, .97, 1.46, 1.49, 1.63, .99, .57, 1.48,
	1.38, 1.12, 1.3, 2.05, 1.04, .95, 1.66, 2.07, 1.2, 1.37, 1.07, .62, 1.87, .33,
}

// Rounds whose durations vary, each in its own way, in the logarithm.
var calm = map[string]func(r *rand.Rand) float64{
	"steady":         func(*rand.Rand) float64 { return 0 },
	"lognormal .1":   func(r *rand.Rand) float64 { return .1 * r.NormFloat64() },
	"lognormal .2":   func(r *rand.Rand) float64 { return .2 * r.NormFloat64() },
	"lognormal .5":   func(r *rand.Rand) float64 { return .5 * r.NormFloat64() },
	"recorded":       func(r *rand.Rand) float64 { return math.Log(transfers[r.IntN(len(transfers))]) },
	"a tenth spikes": func(r *rand.Rand) float64 { return .05*r.NormFloat64() + pick(r, .1, math.Log(10)) },
	"two kinds":      func(r *rand.Rand) float64 { return .05*r.NormFloat64() + pick(r, .3, math.Log(3)) },
}

func pick(r *rand.Rand, probability, v float64) float64 {
	if r.Float64() < probability {
		return v
	}
	return 0
}

// A subject that stays as it was is never slow, in 300,000 rounds of each kind. One that becomes
// four times slower is named within ten rounds, and it is over within ten rounds after that.
func TestPace(t *testing.T) {
	for name, vary := range calm {
		r := rand.New(rand.NewPCG(1, 2))
		took := func(factor float64) float64 { return factor * math.Exp(vary(r)) }
		for range 300 {
			var p slowdownDetector
			for round := range uint64(1000) {
				if p.addSample(round, took(1)) {
					t.Errorf("%s: slow after %d calm rounds", name, round)
				}
			}
		}
		if !slices.Contains([]string{"steady", "lognormal .1", "lognormal .2"}, name) { // the others vary by as much
			continue
		}
		for range 30 {
			var p slowdownDetector
			for round := range uint64(100) {
				p.addSample(round, took(1))
			}
			var turns []uint64
			since := uint64(0)
			for round := uint64(100); round < 140; round++ {
				factor := 4.
				if round >= 120 {
					factor = 1
				}
				if p.addSample(round, took(factor)) {
					if p.isSlow {
						since = p.slowSinceRound
					}
					turns = append(turns, round)
				}
			}
			if len(turns) != 2 || turns[0] >= 110 || turns[1] < 120 || turns[1] >= 130 || since < 98 || since > 103 {
				t.Errorf("%s: slow from round 100 to 120, changes noticed in %v, since %d", name, turns, since)
			}
		}
	}
}

func BenchmarkPace(b *testing.B) {
	var p slowdownDetector
	for i := range b.N {
		p.addSample(uint64(i), 1+float64(i%7))
	}
}
