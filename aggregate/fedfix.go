package aggregate

import (
	"errors"
	"math"

	"weir/kind"
)

// FedFix is the policy that commits all buffered updates at fixed intervals:
// docs/aggregation.md#fedfix.
type FedFix struct {
	Window Window `yaml:"window" doc:"aggregation interval: a duration; median for the median of the clients' cycle times; or auto for a part of that median, measured throughout the run"`
}

var fedFixKind = kind.Kind[Policy]{
	Name: "fedfix", Doc: "FedFix: aggregates the updates that have arrived at fixed time intervals (Fraboni et al. 2023)", Default: FedFix{},
	Brings: [][]string{{"aggregate.weights=unbiased", "staleness.kind=constant"}},
}

// Period implements Timed.
func (f FedFix) Period() int64 {
	if f.Window == AutoWindow {
		return 0
	}
	return int64(f.Window)
}

// Every implements Timed.
func (FedFix) Every(period int64) Policy { return FedFix{Window(period)} }

// Full implements Policy. While the interval is still unknown, a window closes once as many updates
// have arrived as clients are training. That takes about the median cycle time.
func (f FedFix) Full(arrived, awaited int) bool { return f.Period() == 0 && arrived >= awaited }

// Due implements Policy. It returns the next multiple of the interval, so commit times do not
// drift.
func (f FedFix) Due(opened int64) int64 {
	if f.Period() == 0 {
		return Never
	}
	return (opened/int64(f.Window) + 1) * int64(f.Window)
}

// Participation implements Policy. The rate is exactly 1/ceil(tau_i/window) if all clients train
// continuously. Otherwise it is an estimate, in which an update waits half a window on average.
func (f FedFix) Participation(each []float64, p Population) bool {
	if p.allTrainContinuously() {
		for i, tau := range p.Cycles {
			each[i] = 1 / max(1, math.Ceil(tau/float64(f.Window)))
		}
		return true
	}
	if !p.hasCycleTimes() {
		fill(each, float64(p.Concurrency)/float64(len(each)))
		return false
	}
	p.fillArrivalRates(each, float64(f.Window)/2)
	scaleAll(each, float64(f.Window))
	return false
}

// Window is FedFix's aggregation interval in nanoseconds; 0 means the median of the clients' cycle
// times.
type Window int64

// AutoWindow is the interval that follows the measured cycle times throughout a run:
// docs/aggregation.md#the-automatic-window.
const AutoWindow Window = math.MaxInt64

func (w Window) String() string {
	switch w {
	case 0:
		return "median"
	case AutoWindow:
		return "auto"
	}
	return kind.Duration(w).String()
}

// Pattern returns a regular expression for the values that are not plain numbers.
func (Window) Pattern() string { return "median|auto|" + kind.Duration(0).Pattern() }

// MarshalText implements encoding.TextMarshaler.
func (w Window) MarshalText() ([]byte, error) { return []byte(w.String()), nil }

// UnmarshalText parses a duration or one of the words "median" and "auto".
func (w *Window) UnmarshalText(b []byte) error {
	switch string(b) {
	case "median":
		*w = 0
		return nil
	case "auto":
		*w = AutoWindow
		return nil
	}
	var d kind.Duration
	if err := d.UnmarshalText(b); err != nil {
		return errors.New("must be a duration such as 30s, or median (of the clients' cycle times), or auto")
	}
	if d == 0 {
		return errors.New("must be longer than zero (try 30s, or median)")
	}
	*w = Window(d)
	return nil
}
