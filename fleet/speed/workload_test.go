package speed

import (
	"math"
	"testing"
)

func TestScaleDuration(t *testing.T) {
	for _, c := range []struct {
		name       string
		workload   Workload
		configured int64
		samples    int
		want       int64
	}{
		{"the reference workload", 100, 1e9, 100, 1e9},
		{"more work", 100, 1e9, 1000, 10e9},
		{"less work", 100, 1e9, 1, 1e7},
		{"no workload", 0, 1e9, 1000, 1e9},
		{"no samples", 100, 1e9, 0, 1e9},
		{"the clock advances", 1e6, 10, 1, 1},
		{"no overflow", 1, 1e9, math.MaxInt, MaxRoundDuration},
	} {
		if got := c.workload.ScaleDuration(c.configured, c.samples); got != c.want {
			t.Errorf("%s: %d ns, want %d", c.name, got, c.want)
		}
	}
}
