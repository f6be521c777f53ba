package main

import "testing"

// In everyday environments with little work the default is at most 5 points behind the best of the
// published policies on average, and never 20.
func TestDefaultIsNeverTheBadChoice(t *testing.T) {
	var sum, n float64
	for id := range 12 {
		e := generateEnv(id)
		if e.Data != "ratings" {
			e.Data = "mixture"
		}
		if e.Clients > 60 || e.Epochs > 2 {
			continue
		}
		task, best := newLearningTask(e, ""), 0.
		for _, kind := range untunedBaselines {
			name, sets := e.parsePolicy(kind)
			best = max(best, task.run(name, sets, 0).Mean)
		}
		gap := 100 * (task.run("default", nil, 0).Mean - best)
		t.Logf("environment %d: %+.1f points", id, gap)
		if gap < -20 {
			t.Errorf("environment %d: %.1f points behind the best policy: go run ./scripts/policybench -envs %d-%d", id, -gap, id, id)
		}
		sum, n = sum+gap, n+1
	}
	if n < 5 || sum/n < -5 {
		t.Errorf("%.1f points on average over %.0f environments", sum/n, n)
	}
}
