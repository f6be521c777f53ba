package protocol

// Stretch is the factor by which a run with many workers lengthens the intervals of its idle traffic, and
// the timeouts that depend on them. Zero counts as one.
type Stretch uint8

const (
	workersPerStretch = 256 // the heartbeats that a leader gets in a second, below maxStretch
	maxStretch        = 5   // a lease stays below RestartTimeout, and a heartbeat's interval within half a plain Lease
)

// ChooseStretch returns the stretch for a number of workers.
func ChooseStretch(workers int) Stretch {
	if workers <= workersPerStretch {
		return 0
	}
	return Stretch(min(1+(workers-1)/workersPerStretch, maxStretch))
}

// LengthenDuration returns a duration under a stretch.
func LengthenDuration[D ~int64](s Stretch, d D) D { return d * D(min(max(s, 1), maxStretch)) }
