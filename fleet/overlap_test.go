package fleet

import (
	"slices"
	"testing"
	"time"

	"weir/kind"
)

func TestOverlapped(t *testing.T) {
	const second = int64(time.Second)
	f := &Fleet{computeTimes: []int64{12 * second, 36 * second}, overlap: 5, fullSteps: 12}
	f.link.Latency = kind.Duration(2 * second)
	f.assignStepsBySpeed(StepRule{Steps: 12})
	for _, test := range []struct {
		name      string
		client    uint32
		gap, want int64
	}{
		{"the model arrives during the five steps", 0, 2 * second, 2 * second},
		{"the model arrives after them", 0, 60 * second, 5 * second},
		{"a client with four steps overlaps one", 1, 60 * second, 3 * second},
	} {
		if got := f.Overlapped(test.client, 2, test.gap); got != test.want {
			t.Errorf("%s: %d ns, want %d", test.name, got, test.want)
		}
	}
	if got, want := f.Cycles(0, 0), []int64{12 * second, 13 * second}; !slices.Equal(got, want) {
		t.Errorf("cycles with transfers of 4 s: %v, want %v", got, want)
	}
	fixed := New(Config{Count: 1, Durations: []float64{12}}, 1, Work{Overlap: 5, FullSteps: 12})
	if got := fixed.Overlapped(0, 2, second); got != 0 {
		t.Errorf("a fixed duration is shortened by %d ns", got)
	}
}
