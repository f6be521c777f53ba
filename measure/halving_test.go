package measure

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// A sixth of the cost of all full runs finds one of the two fastest of 48 candidates, though
// every draw is off by some percent. Those that diverge or never reach the target are not in the
// way.
func TestHalve(t *testing.T) {
	const n, budget = 48, 8.
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		needs := make([]float64, n) // time to the target; the value grows with the square root of the time
		for i := range needs {
			needs[i] = 0.2 * math.Pow(1.1, float64(i))
		}
		random.Shuffle(n, func(i, j int) { needs[i], needs[j] = needs[j], needs[i] })
		spent, seen := 0., map[int]bool{}
		left, draws, err := successiveHalving(n, budget, func(who, draws []int, length float64) ([][]candidateScore, error) {
			all := make([][]candidateScore, len(draws))
			for d, draw := range draws {
				if seen[draw] {
					t.Errorf("seed %d: draw %d was there before", seed, draw)
				}
				seen[draw] = true
				for _, i := range who {
					takes := needs[i] * (1 + 0.05*random.NormFloat64())
					s := candidateScore{secondsToTarget: takes, costInFullRuns: min(takes, length), metricValue: math.Sqrt(length / takes)}
					if takes > length {
						s.secondsToTarget = math.Inf(1)
					}
					if takes > 10 {
						s.metricValue = divergedMetricValue
					}
					spent += s.costInFullRuns
					all[d] = append(all[d], s)
				}
			}
			return all, nil
		})
		if err != nil || spent > budget || draws < 2 {
			t.Errorf("seed %d: spent %.1f of %g full runs, %d draws, error %v", seed, spent, budget, draws, err)
		}
		if !slices.Contains(left, 0) {
			t.Errorf("seed %d: the first config is not among the finalists %v", seed, left)
		}
		if best := slices.MinFunc(left, func(a, b int) int { return int(math.Copysign(1, needs[a]-needs[b])) }); needs[best] > 0.2*1.11 {
			t.Errorf("seed %d: the best finalist takes %.2f, the best of all 0.2", seed, needs[best])
		}
	}
}

// Candidates are not judged by simulations in which most of them make no version.
func TestHalveWaitsForVersions(t *testing.T) {
	const n = 48
	spent := 0.
	left, _, err := successiveHalving(n, 8, func(who, draws []int, length float64) ([][]candidateScore, error) {
		all := make([][]candidateScore, len(draws))
		for d := range draws {
			for _, i := range who {
				s := candidateScore{secondsToTarget: math.Inf(1), metricValue: unknownMetricValue, costInFullRuns: length}
				if length > 0.1 {
					s.metricValue = float64(i)
				}
				spent += s.costInFullRuns
				all[d] = append(all[d], s)
			}
		}
		return all, nil
	})
	if err != nil || !slices.Contains(left, n-1) || spent > n/2 {
		t.Errorf("finalists %v after %.1f full runs, error %v: the best was %d", left, spent, err, n-1)
	}
}

// A search that is interrupted returns the candidates that were left.
func TestHalveInterrupted(t *testing.T) {
	stop := errors.New("interrupted")
	for rounds, want := range []int{48, 12, 3} {
		left, draws, err := successiveHalving(48, 12, func(who, draws []int, length float64) ([][]candidateScore, error) {
			if rounds--; rounds < 0 {
				return nil, stop
			}
			return [][]candidateScore{make([]candidateScore, len(who))}, nil
		})
		if !errors.Is(err, stop) || draws != 0 || len(left) != want {
			t.Errorf("%d configs are left after %d draws, error %v, want %d", len(left), draws, err, want)
		}
	}
}
