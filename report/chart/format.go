package chart

import (
	"math"
	"strconv"
	"strings"
)

// Unit is the kind of quantity that an axis or a value measures.
type Unit int

// The supported units.
const (
	Plain Unit = iota
	Seconds
	Bytes
	Share // a fraction, shown in percent
)

// unitMultiple is a named multiple of a unit, such as kB or min.
type unitMultiple struct {
	factor float64
	name   string
}

var (
	timeUnits  = []unitMultiple{{1e-6, "µs"}, {1e-3, "ms"}, {1, "s"}, {60, "min"}, {3600, "h"}, {86400, "days"}}
	byteUnits  = []unitMultiple{{1, "B"}, {1e3, "kB"}, {1e6, "MB"}, {1e9, "GB"}, {1e12, "TB"}}
	siPrefixes = []unitMultiple{{1, ""}, {1e3, "k"}, {1e6, "M"}, {1e9, "G"}, {1e12, "T"}}
)

// pickUnit returns the largest multiple that goes into size at least minCount times, or the first.
func pickUnit(units []unitMultiple, size, minCount float64) unitMultiple {
	chosen := units[0]
	for _, s := range units {
		if size >= s.factor*minCount {
			chosen = s
		}
	}
	return chosen
}

// noBreakSpace is a no-break space, which keeps a number and its unit on one line.
const noBreakSpace = "\u00a0"

// pickTimeUnit returns the customary unit for a time: seconds up to ten minutes, minutes up to
// three hours.
func pickTimeUnit(size float64) unitMultiple {
	switch {
	case size < 1:
		return pickUnit(timeUnits[:2], size, 1)
	case size < 600:
		return timeUnits[2]
	case size < 3*3600:
		return timeUnits[3]
	case size < 48*3600:
		return timeUnits[4]
	}
	return timeUnits[5]
}

// Scale returns the customary multiple of the unit for values up to size, such as 60 and "min".
func (u Unit) Scale(size float64) (factor float64, name string) {
	s := unitMultiple{1, ""}
	switch u {
	case Seconds:
		s = pickTimeUnit(size)
	case Bytes:
		s = pickUnit(byteUnits, size, 1.5)
	case Share:
		s = unitMultiple{0.01, "%"}
	}
	return s.factor, s.name
}

// Time formats seconds in their customary unit: 512 s, 14.2 min, 3.4 h.
func Time(seconds float64) string { return TimeInUnitOf(seconds, seconds) }

// TimeInUnitOf formats seconds in the customary unit for like, so that a column shares one unit.
func TimeInUnitOf(seconds, like float64) string {
	size := math.Abs(like)
	if size == 0 || math.IsNaN(size) || math.IsInf(size, 0) {
		return Number(seconds) + noBreakSpace + "s"
	}
	s := pickTimeUnit(size)
	return Number(seconds/s.factor) + noBreakSpace + s.name
}

// Size formats a number of bytes: 812 MB, 4.1 kB, 17 B.
func Size(bytes float64) string {
	s := pickUnit(byteUnits, math.Abs(bytes), 1)
	return Number(bytes/s.factor) + noBreakSpace + s.name
}

// Number formats v with about three significant digits, or with all of its integer digits: 0.826,
// 41.3, 1,204.
func Number(v float64) string {
	s := PaddedNumber(v)
	if strings.ContainsAny(s, "e∞") {
		return s
	}
	return trimTrailingZeros(s)
}

// PaddedNumber formats v like Number but keeps trailing zeros (0.830), so that columns line up.
func PaddedNumber(v float64) string {
	size := math.Abs(v)
	switch {
	case math.IsNaN(v):
		return "not a number"
	case math.IsInf(v, 0):
		return strings.Replace(strconv.FormatFloat(v, 'g', -1, 64), "Inf", "∞", 1)
	case v == 0:
		return "0"
	case size < 1e-3 || size >= 1e7:
		return shortenExponent(strconv.FormatFloat(v, 'e', 2, 64))
	case size >= 99.95:
		return groupThousands(strconv.FormatFloat(v, 'f', 0, 64))
	case size < 0.1:
		return strconv.FormatFloat(v, 'f', 4, 64)
	case size < 1:
		return strconv.FormatFloat(v, 'f', 3, 64)
	case size < 9.995:
		return strconv.FormatFloat(v, 'f', 2, 64)
	}
	return strconv.FormatFloat(v, 'f', 1, 64)
}

// Count formats an integer with thousands separators: 12,345.
func Count(n uint64) string { return groupThousands(strconv.FormatUint(n, 10)) }

// Percent formats a fraction as a percentage: 41%, 2.5%, 0.04%.
func Percent(fraction float64) string {
	v := 100 * fraction
	switch size := math.Abs(v); {
	case size >= 9.95 || v == 0:
		return strconv.FormatFloat(v, 'f', 0, 64) + "%"
	case size >= 0.995:
		return trimTrailingZeros(strconv.FormatFloat(v, 'f', 1, 64)) + "%"
	}
	return trimTrailingZeros(strconv.FormatFloat(v, 'f', max(2, 1-int(math.Floor(math.Log10(math.Abs(v))))), 64)) + "%"
}

func groupThousands(digits string) string {
	sign := ""
	if strings.HasPrefix(digits, "-") {
		sign, digits = "-", digits[1:]
	}
	var b strings.Builder
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			b.WriteByte(',')
		}
		b.WriteRune(d)
	}
	return sign + b.String()
}

func trimTrailingZeros(s string) string {
	if !strings.Contains(s, ".") {
		return s
	}
	return strings.TrimSuffix(strings.TrimRight(s, "0"), ".")
}

// shortenExponent shortens scientific notation: 1.20e-05 becomes 1.2e-5.
func shortenExponent(s string) string {
	mantissa, power, found := strings.Cut(s, "e")
	if !found {
		return s
	}
	n, err := strconv.Atoi(power)
	if err != nil {
		return s
	}
	return trimTrailingZeros(mantissa) + "e" + strconv.Itoa(n)
}
