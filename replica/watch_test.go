package replica

import (
	"testing"

	"weir/record"
)

func TestHasFallen(t *testing.T) {
	for name, c := range map[string]struct {
		isLarger, want bool
		values         []float64
	}{
		"collapse":            {true, true, []float64{.1, .7, .5, .4, .37}},
		"two bad values":      {true, false, []float64{.1, .7, .69, .4, .37}},
		"small dips":          {true, false, []float64{.1, .7, .6, .6, .6}},
		"noise of a low gain": {true, false, []float64{.9, .91, .9, .89, .9}},
		"rising loss":         {false, true, []float64{4, 2, 2.6, 2.8, 3}},
		"never better":        {false, false, []float64{4, 5, 6, 7, 8}},
	} {
		series := &record.Series{Larger: c.isLarger}
		for version, v := range c.values {
			series.Add(uint64(version), v)
		}
		if got := hasFallen(series); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
