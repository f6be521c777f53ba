package aggregate

import "slices"

// Population holds the properties of the clients that determine their participation rates.
type Population struct {
	Concurrency int       // number of clients that train at the same time
	Cycles      []float64 // each client's cycle time tau_i, from assignment to arrival, in nanoseconds; empty if unknown
	// Dropouts reports whether clients may drop out during a round, or start a round before the
	// previous update is committed. No policy's Participation is exact in that case.
	Dropouts bool
}

func (p Population) hasCycleTimes() bool { return len(p.Cycles) > 0 }

// allTrainContinuously reports whether every client trains all the time, with a known cycle time.
func (p Population) allTrainContinuously() bool {
	return p.hasCycleTimes() && p.Concurrency >= len(p.Cycles) && !p.Dropouts
}

// fillArrivalRates sets rates[i] to the arrival rate of client i's updates, up to a common factor,
// and returns the sum of the rates.
//
// Idle clients are sampled uniformly, so all have the same mean idle time I between rounds. Client
// i then has the rate 1/(I + tau_i + wait). I is found by bisection, from sum_i tau_i rate_i =
// Concurrency.
func (p Population) fillArrivalRates(rates []float64, wait float64) float64 {
	n := len(rates)
	if !p.hasCycleTimes() {
		fill(rates, 1)
		return float64(n)
	}
	busy := func(idle float64) float64 {
		sum := 0.0
		for _, tau := range p.Cycles {
			sum += tau / (idle + tau + wait)
		}
		return sum
	}
	idle := 0.0
	if target := float64(p.Concurrency); busy(0) > target {
		low, high := 0.0, float64(n)*slices.Max(p.Cycles)/target
		for range 60 {
			if idle = (low + high) / 2; busy(idle) > target {
				low = idle
			} else {
				high = idle
			}
		}
	}
	total := 0.0
	for i, tau := range p.Cycles {
		rates[i] = 1 / (idle + tau + wait)
		total += rates[i]
	}
	return total
}

func fill(values []float64, v float64) {
	for i := range values {
		values[i] = v
	}
}

func scaleAll(values []float64, factor float64) {
	for i := range values {
		values[i] = float64(values[i] * factor)
	}
}
