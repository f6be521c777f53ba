package speed

import "math"

// Workload is the number of samples that a client processes in its configured round time. With a
// Workload of 0, a round's duration does not depend on its work.
type Workload int

// MaxRoundDuration bounds a round's duration, in nanoseconds, so that a trainer that reports an
// absurd number of samples cannot overflow the virtual clock. It is about 104 days.
const MaxRoundDuration = 1 << 53

// ScaleDuration returns the duration of a round that processed the given number of samples, from the
// client's configured round time. Both are in nanoseconds. A round without samples, such as a failed
// one, takes the configured time: otherwise a client could repeat it without the clock advancing.
func (w Workload) ScaleDuration(configured int64, samples int) int64 {
	if w <= 0 || samples <= 0 {
		return configured
	}
	return max(1, int64(min(math.Round(float64(configured)*float64(samples)/float64(w)), MaxRoundDuration)))
}
