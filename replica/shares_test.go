package replica

import "testing"

// The overlap is told only where the duration of transfers is known.
func TestOverlap(t *testing.T) {
	for _, c := range []struct {
		name             string
		blocked, carried int64
		timed            bool
		want             float64 // below 0 for none
	}{
		{"nothing was communicated", 0, 0, true, 1},
		{"never blocked", 0, 0, false, 1},
		{"no pipeline", 2, 0, true, 0},
		{"simulated pipeline", 2, 8, true, 0.75},
		{"pipeline on a cluster", 2, 0, false, -1},
	} {
		j := Journal{Compute: 5, Blocked: c.blocked, Carried: c.carried}
		got := -1.0
		if o := j.timeShares(10, c.timed).Overlap; o != nil {
			got = *o
		}
		if got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}
