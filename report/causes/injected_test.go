package causes

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"weir/internal/suite"
)

// A delay in one phase of a simulation is charged to that phase. python/tests/test_waits.py does the same on a cluster.
func TestInjectedDelaysAreChargedToTheirPhase(t *testing.T) {
	r, cells, worst := rand.New(rand.NewPCG(suite.Seed(), 1)), 0, 0.0
	for range suite.Repeats(2, 25) {
		delay := 0.1 + 3*r.Float64()
		rate := fmt.Sprintf("%.0fbit", 8*4*1000/delay) // for a model of 1,000 floats
		base := []string{
			fmt.Sprintf("clients={count: %d, concurrency: 0}", 1+r.IntN(30)),
			"clients.speed={kind: fixed, median: 1s}", "aggregate.kind=fedavg", "stop.versions=10",
		}
		check := func(phase Phase, base []string, set string) {
			before, after := simulated(t, base...).SecondsPerVersion(), simulated(t, append(base, set)...).SecondsPerVersion()
			after[phase] -= delay
			for p := range after {
				if worst = max(worst, math.Abs(after[p]-before[p])/delay); worst > 0.15 {
					t.Fatalf("%q, %s: %v is off by %.3g s", base, set, Phase(p), after[p]-before[p])
				}
			}
			cells++
		}
		for phase, set := range map[Phase]string{
			Compute: fmt.Sprintf("clients.speed.median=%.3fs", 1+delay),
			Upload:  "clients.link.up=" + rate, Download: "clients.link.down=" + rate,
			Window: fmt.Sprintf("aggregate={kind: fedfix, window: %.3fs}", 1+delay),
		} {
			check(phase, base, set)
		}
		// With half as many places as a version has updates, the second half waits for the first.
		half := 1 + r.IntN(15)
		check(Queue, []string{
			fmt.Sprintf("clients={count: %d, concurrency: %[1]d, speed: {kind: fixed, median: %.3fs}}", 2*half, delay),
			fmt.Sprintf("aggregate={kind: fedbuff, size: %d}", 2*half), "stop.versions=10",
		}, fmt.Sprint("clients.concurrency=", half))
	}
	t.Logf("%d cells; the largest error is %.1f%% of the delay", cells, 100*worst)
}
