package protocol

// Exchange is one clock synchronisation sample: a request to the leader and its reply. As in NTP,
// the one-way delays are unknown; the leader read the run's time between Sent and Heard.
type Exchange struct {
	Time  int64 // the run's time when the leader replied, in nanoseconds
	Sent  int64 // local clock when the request was sent, in nanoseconds since 1970
	Heard int64 // local clock when the reply arrived, in nanoseconds since 1970
}

// Clock bounds a machine's clock offset during an interval of the run: the clock showed the run's
// time plus an offset between Low and High.
type Clock struct {
	Name        string // name of the worker or node
	Process     string `json:",omitempty"` // process ID of the worker
	From, Until int64  // the interval, in nanoseconds of the run's time
	Low, High   int64  // bounds of the offset, in nanoseconds since 1970

	currentLow, currentHigh int64 // bounds of the offset at Until only: the intersection of the samples
	// Extremes of the current bounds since From. maxLow exceeds minHigh once the clock has drifted.
	maxLow, minHigh int64
}

const (
	// driftDivisor bounds clock drift to 1/driftDivisor of the elapsed time. That is 500 ppm, the
	// fastest rate at which ntpd slews a clock. A clock that moves faster was stepped.
	driftDivisor = 2000
	// maxIntervalDrift is how far a clock may drift within one interval. A millionth of the run's
	// time is added, so that long runs do not have many intervals.
	maxIntervalDrift = 20 * millisecond
)

// Add incorporates the next sample. If the clock was stepped before the sample, or has drifted too
// far since From, Add starts a new interval and returns the finished one.
func (c *Clock) Add(e Exchange) (finished *Clock) {
	low, high := e.Sent-e.Time, e.Heard-e.Time
	if high < low || high-low > Lease { // the clock was stepped during the exchange
		return nil
	}
	if c.High == 0 {
		c.startInterval(e.Time, low, high)
		return nil
	}
	before := *c
	recentDrift, totalDrift := (e.Time-c.Until)/driftDivisor, (e.Time-c.From)/driftDivisor
	nowLow, nowHigh := max(low, c.currentLow-recentDrift), min(high, c.currentHigh+recentDrift)
	if nowLow > nowHigh {
		c.startInterval(e.Time, low, high)
		return &before
	}
	if max(c.maxLow, nowLow)-min(c.minHigh, nowHigh) > maxIntervalDrift+e.Time/1e6 {
		c.startInterval(e.Time, nowLow, nowHigh)
		return &before
	}
	c.maxLow, c.minHigh = max(c.maxLow, nowLow), min(c.minHigh, nowHigh)
	// Between two samples, their bounds widen with the drift and meet half-way. The current bounds
	// also limit what the offset can have been at From.
	c.Low = max(min(c.Low, (c.currentLow+nowLow-recentDrift)/2), nowLow-totalDrift)
	c.High = min(max(c.High, (c.currentHigh+nowHigh+recentDrift)/2), nowHigh+totalDrift)
	c.Until, c.currentLow, c.currentHigh = e.Time, nowLow, nowHigh
	return nil
}

func (c *Clock) startInterval(at, low, high int64) {
	*c = Clock{
		Name: c.Name, Process: c.Process, From: at, Until: at, Low: low, High: high, currentLow: low, currentHigh: high,
		maxLow: low, minHigh: high,
	}
}
