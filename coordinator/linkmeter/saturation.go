package linkmeter

import (
	"slices"
	"time"
)

const (
	// SaturationWindow is the time over which a SaturationDetector judges.
	SaturationWindow = 20 * time.Second
	// MinCommitDelay is the age from which an uncommitted entry counts as waiting: more than a round trip on earth.
	MinCommitDelay = 3 * SampleInterval

	windowSamples = int(SaturationWindow / SampleInterval)
	rateSamples   = int(time.Second / SampleInterval) // a thin link passes only a few packets in one interval
	minLogShare   = 0.05                              // of the sent bytes; with less, the log has too little to send
)

// LeaderSample is the state of a leader's log and link at one moment. All its numbers only grow.
type LeaderSample struct {
	At                       time.Time
	LastIndex, CommitIndex   uint64
	ProposedBytes, SentBytes uint64
}

// SaturationDetector finds out whether a leader's commits wait for the network. Steady traffic alone is no
// sign of that, and neither are slow commits: it takes both at the same time. The zero value is ready to use.
type SaturationDetector struct {
	samples     []LeaderSample // oldest first
	isSaturated bool
}

// AddSample must be called every SampleInterval. It returns the rate in bits per second at which the link is
// full, or 0.
func (d *SaturationDetector) AddSample(s LeaderSample) float64 {
	if d.samples = append(d.samples, s); len(d.samples) <= windowSamples {
		return 0
	}
	d.samples = slices.Delete(d.samples, 0, 1)
	var rates, ratesWhileWaiting []float64
	for i := rateSamples; i < len(d.samples); i++ {
		now, before := d.samples[i], d.samples[i-rateSamples]
		rate := 8 * float64(now.SentBytes-before.SentBytes) / now.At.Sub(before.At).Seconds()
		if rates = append(rates, rate); now.CommitIndex < d.samples[i-int(MinCommitDelay/SampleInterval)].LastIndex {
			ratesWhileWaiting = append(ratesWhileWaiting, rate)
		}
	}
	sent, proposed := s.SentBytes-d.samples[0].SentBytes, s.ProposedBytes-d.samples[0].ProposedBytes
	peak := summariseRates(sent, rates).Peak
	full := len(slices.DeleteFunc(ratesWhileWaiting, func(rate float64) bool { return rate < plateauFraction*peak }))
	if d.isSaturated { // hysteresis
		d.isSaturated = 4*full >= len(rates)
	} else {
		d.isSaturated = 2*full >= len(rates) && peak > 0 && float64(proposed) >= minLogShare*float64(sent)
	}
	if !d.isSaturated {
		return 0
	}
	return peak
}

// CountSentBytes returns the bytes that the samples have seen leave.
func (m *Meter) CountSentBytes() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bytes[1]
}
