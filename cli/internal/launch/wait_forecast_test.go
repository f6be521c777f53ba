package launch

import (
	"testing"
	"time"

	"weir/coordinator/web"
)

func TestObservationsAreFrequentOnlyNearTheEnd(t *testing.T) {
	var f endForecast
	for _, step := range []struct {
		seconds  int64
		done     float64
		interval time.Duration
	}{
		{0, 0, MaxWaitInterval},
		{500, 0.5, MaxWaitInterval},
		{996, 0.996, minEndingInterval + 2*time.Second},
		{1000, 1, minEndingInterval},
		{1100, 1, minEndingInterval + 5*time.Second}, // a long validation
	} {
		got := f.limitInterval(MaxWaitInterval, &web.Status{Done: step.done}, time.Unix(step.seconds, 0))
		if got.Round(time.Millisecond) != step.interval {
			t.Errorf("after %d s: %v, want %v", step.seconds, got, step.interval)
		}
	}
}
