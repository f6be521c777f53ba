package replica

import (
	"testing"

	"weir/record"
)

func TestStoppedImproving(t *testing.T) {
	for name, c := range map[string]struct {
		slope, noise float64 // of a loss, for each evaluation
		evaluations  int
		isLarger     bool
		want         bool
	}{
		"flat and noisy":      {slope: -0.001, noise: 0.05, evaluations: 80, want: true},
		"converged":           {noise: 4.4e-16, evaluations: 80},
		"rising":              {slope: 0.01, evaluations: 80, want: true},
		"falling, with noise": {slope: -0.01, noise: 0.05, evaluations: 80},
		"falling slowly":      {slope: -1e-5, evaluations: 300},
		"a rising accuracy":   {slope: 0.01, evaluations: 80, isLarger: true},
		"too few evaluations": {slope: 0.01, evaluations: 11},
	} {
		s := record.Series{Larger: c.isLarger}
		for i := range c.evaluations {
			s.Add(uint64(i), 2+c.slope*float64(i)+c.noise*float64(i%2))
		}
		if got := describeStall(&s) != ""; got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
