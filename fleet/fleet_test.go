package fleet

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/fleet/speed"
)

// Steps by speed: H_i = floor(v_i/max v * H), at least 1, and a round takes as long as its steps.
// The speeds are those of the four workers of Liu et al. 2024 (arXiv 2401.09135), in seconds for 20
// steps.
func TestStepsBySpeed(t *testing.T) {
	f := New(Config{Count: 5, Durations: []float64{11.6, 15, 30.2, 66.6, 1000}}, 1, Work{StepRule: StepRule{Steps: 20}})
	if diff := cmp.Diff([]int{20, 15, 7, 3, 1}, f.localSteps); diff != "" {
		t.Errorf("steps: -want +got\n%s", diff)
	}
	if diff := cmp.Diff([]int64{11.6e9, 11.25e9, 10.57e9, 9.99e9, 50e9}, f.computeTimes); diff != "" {
		t.Errorf("nanoseconds: -want +got\n%s", diff)
	}
	for steps := 1; steps < 100; steps++ { // a share is exact, however it is rounded
		if got := StepsBySpeed(steps, 1, float64(steps)); got != 1 {
			t.Errorf("a client that is slower by a factor of %d does %d of as many steps, want 1", steps, got)
		}
	}
}

// The time of a round is for a number of samples, if the config gives one: twice the work takes
// twice as long.
func TestWorkTakesTime(t *testing.T) {
	c := Config{Count: 2, Speed: Speed{Distribution: speed.Fixed{Median: 1e9}}}
	work := Work{Samples: func(client int, _ float64, _ int) int { return 50 << client }}
	for samples, want := range map[int][]int64{0: {1e9, 1e9}, 50: {1e9, 2e9}, 200: {25e7, 5e8}} {
		c.Speed.Samples = samples
		if diff := cmp.Diff(want, New(c, 1, work).computeTimes); diff != "" {
			t.Errorf("a second for %d samples: -want +got\n%s", samples, diff)
		}
	}
}
