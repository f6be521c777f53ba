package chart

import (
	"math"
	"strconv"
)

// Axis describes the x or y axis of a chart.
type Axis struct {
	Label string // axis title; empty if the chart's title already says it
	Unit  Unit
	// Zero makes a linear axis begin at 0.
	Zero bool
	// Log allows a logarithmic axis even if some values are 0. Zeros are drawn at the lower edge.
	Log bool
}

// scale maps values to positions in [0, 1].
type scale struct {
	lo, hi       float64
	isLog        bool
	unit         unitMultiple // the unit that tick labels are written in
	ticks        []float64
	tickSpacing  float64 // distance between ticks on a linear scale
	hasByteTicks bool    // format the ticks of a logarithmic scale as byte sizes
}

// logScaleMinRatio is the ratio of largest to smallest value above which a scale becomes
// logarithmic.
const logScaleMinRatio = 100

// newScale returns a scale that covers [lo, hi] with about numTicks ticks. If roundEnds is set, the
// ends are extended to the next tick. Positive values that span more than two decades get a
// logarithmic scale, unless the axis begins at 0.
func newScale(a Axis, lo, hi float64, numTicks int, roundEnds bool) scale {
	if a.Zero {
		lo, hi = math.Min(lo, 0), math.Max(hi, 0)
	} else if lo > 0 && hi/lo > logScaleMinRatio {
		s := newLogScale(lo, hi)
		s.hasByteTicks = a.Unit == Bytes
		return s
	}
	if !(hi-lo > 1e-9*math.Max(math.Abs(hi), math.Abs(lo))) { // all values are equal
		pad := math.Abs(hi) / 10
		if pad == 0 {
			pad = 1
		}
		hi += pad
		if !a.Zero || hi-pad < 0 {
			lo -= pad
		}
	}
	s := scale{lo: lo, hi: hi}
	size := math.Max(math.Abs(lo), math.Abs(hi))
	s.unit.factor, s.unit.name = a.Unit.Scale(size)
	s.tickSpacing = roundToNiceNumber((hi-lo)/s.unit.factor/float64(numTicks)) * s.unit.factor
	if roundEnds {
		s.lo = math.Floor(lo/s.tickSpacing+1e-9) * s.tickSpacing
		s.hi = math.Ceil(hi/s.tickSpacing-1e-9) * s.tickSpacing
	}
	// Extend the axis to a nearby tick, so that the end of the curves has a label.
	if next := math.Ceil(hi/s.tickSpacing) * s.tickSpacing; next-hi < (hi-lo)/20 {
		s.hi = next
	}
	for i := math.Ceil(s.lo/s.tickSpacing - 1e-9); i*s.tickSpacing <= s.hi+1e-9*s.tickSpacing; i++ {
		s.ticks = append(s.ticks, i*s.tickSpacing)
	}
	return s
}

func newLogScale(lo, hi float64) scale {
	first, last := math.Floor(math.Log10(lo)+1e-9), math.Ceil(math.Log10(hi)-1e-9)
	s := scale{lo: math.Pow(10, first), hi: math.Pow(10, last), isLog: true, unit: unitMultiple{1, ""}}
	for e := first; e <= last; e += math.Ceil((last - first) / 6) {
		s.ticks = append(s.ticks, math.Pow(10, e))
	}
	return s
}

// roundToNiceNumber rounds v to 1, 2 or 5 times a power of ten.
func roundToNiceNumber(v float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(v)))
	switch f := v / power; {
	case f < 1.5:
		return power
	case f < 3:
		return 2 * power
	case f < 7:
		return 5 * power
	}
	return 10 * power
}

// position returns the position of v on the scale, from 0 to 1. A logarithmic scale clamps smaller
// values, such as 0, to its lower edge.
func (s scale) position(v float64) float64 {
	if s.isLog {
		return math.Log(math.Max(v, s.lo)/s.lo) / math.Log(s.hi/s.lo)
	}
	return (v - s.lo) / (s.hi - s.lo)
}

// canPlot reports whether v is finite, and so can be plotted.
func (scale) canPlot(v float64) bool {
	return !math.IsNaN(v) && !math.IsInf(v, 0)
}

func (s scale) formatTick(v float64) string {
	if s.isLog {
		if s.hasByteTicks {
			return Size(v)
		}
		if v >= 1e-3 && v < 1e4 {
			return trimTrailingZeros(strconv.FormatFloat(v, 'f', 3, 64))
		}
		return shortenExponent(strconv.FormatFloat(v, 'e', 0, 64))
	}
	v, spacing := v/s.unit.factor, s.tickSpacing/s.unit.factor
	suffix := ""
	if math.Abs(v) < spacing/2 {
		if s.unit.name == "%" {
			return "0%"
		}
		return "0"
	}
	if s.unit.name == "%" {
		suffix = "%"
	} else if largest := math.Max(math.Abs(s.lo), math.Abs(s.hi)) / s.unit.factor; largest >= 1e5 {
		big := pickUnit(siPrefixes, largest, 1)
		v, spacing, suffix = v/big.factor, spacing/big.factor, big.name
	}
	if spacing < 1e-5 {
		return shortenExponent(strconv.FormatFloat(v, 'e', 1, 64))
	}
	decimals := max(0, -int(math.Floor(math.Log10(spacing)+1e-9)))
	return groupIntegerDigits(strconv.FormatFloat(v, 'f', decimals, 64)) + suffix
}

func groupIntegerDigits(s string) string {
	for i := range s {
		if s[i] == '.' {
			return groupThousands(s[:i]) + s[i:]
		}
	}
	return groupThousands(s)
}

// titleWithUnit returns the axis label with its unit.
func (a Axis) titleWithUnit(s scale) string {
	if a.Label == "" || s.unit.name == "" || a.Unit == Share {
		return a.Label
	}
	return a.Label + " (" + s.unit.name + ")"
}
