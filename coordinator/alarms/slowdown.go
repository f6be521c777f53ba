package alarms

import (
	"math"
	"slices"
)

// slowdownDetector detects that a client's machine, its link or a disk has become slower than its
// own baseline.
//
// It is a rank-based change detector with hysteresis. A sample is slow if it exceeds all but two of
// the recent baseline samples, and is at least twice as large as most of them. A slow sample adds 1
// to the score, and any other sample subtracts 2. The state becomes slow at a score of 7, and
// normal again at 0. Only ranks matter, so for any distribution of durations at most about one
// normal sample in eleven counts as slow.
type slowdownDetector struct {
	baseline        [baselineSamples]bfloat16 // ring buffer of recent normal samples
	baselineCount   uint32                    // total samples ever added to the baseline
	slowSampleScore int8
	isSlow          bool
	slowSinceRound  uint64  // the round in which the slowdown began
	slowSampleMean  float32 // running mean of the slow samples
}

const (
	baselineSamples        = 32
	maxBaselineOutliers    = 2 // baseline samples that may exceed a slow sample
	slowdownAlarmThreshold = 7
)

// bfloat16 is the upper half of a positive float32, which is accurate to 1%. Comparing the bits as
// integers compares the values.
type bfloat16 uint16

const bfloat16ExponentLowBit = bfloat16(1 << 7) // the lowest bit of the exponent: adding it doubles the value

func toBFloat16(v float32) bfloat16 { return bfloat16(math.Float32bits(v) >> 16) }

func (b bfloat16) value() float32 { return math.Float32frombits(uint32(b) << 16) }

// addSample records a round's duration, which must be positive, and reports whether the state
// changed between slow and normal.
func (p *slowdownDetector) addSample(round uint64, took float64) (changed bool) {
	b := toBFloat16(float32(took))
	longer, double := 0, 0
	for _, c := range p.baseline {
		if b > c {
			longer++
		}
		if b >= c+bfloat16ExponentLowBit {
			double++
		}
	}
	was := p.isSlow
	switch {
	case p.baselineCount < baselineSamples:
	case longer >= baselineSamples-maxBaselineOutliers && double > baselineSamples/2:
		if p.slowSampleScore == 0 {
			p.slowSinceRound, p.slowSampleMean = round, 0
		}
		p.slowSampleScore = min(p.slowSampleScore+1, slowdownAlarmThreshold)
		p.slowSampleMean += (float32(took) - p.slowSampleMean) / float32(p.slowSampleScore)
		p.isSlow = p.isSlow || p.slowSampleScore == slowdownAlarmThreshold
	default:
		p.slowSampleScore = max(p.slowSampleScore-2, 0)
		p.isSlow = p.isSlow && p.slowSampleScore > 0
	}
	if p.slowSampleScore <= 1 { // keep the possible start of a slowdown out of the baseline
		p.baseline[p.baselineCount%baselineSamples] = b
		p.baselineCount++
	}
	return p.isSlow != was
}

// baselineMedian returns the median of the baseline samples.
func (p *slowdownDetector) baselineMedian() float64 {
	sorted := p.baseline
	slices.Sort(sorted[:])
	return float64(sorted[baselineSamples/2].value())
}
