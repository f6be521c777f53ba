package kind

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Range is an interval of numbers.
type Range struct {
	Low, High         float64
	LowOpen, HighOpen bool // true if the bound itself is excluded
}

// ParseRange parses an interval such as [0,1). The empty text is [0,).
func ParseRange(text string) (Range, error) {
	if text == "" {
		text = "[0,)"
	}
	low, high, hasComma := strings.Cut(text, ",")
	if !hasComma || !strings.ContainsAny(low[:min(1, len(low))], "[(") || !strings.HasSuffix(high, "]") && !strings.HasSuffix(high, ")") {
		return Range{}, fmt.Errorf("invalid range %q: must be an interval such as [0,1)", text)
	}
	r := Range{Low: math.Inf(-1), High: math.Inf(1), LowOpen: low[0] == '(', HighOpen: strings.HasSuffix(high, ")")}
	for _, bound := range []struct {
		text string
		to   *float64
	}{{low[1:], &r.Low}, {high[:len(high)-1], &r.High}} {
		if bound.text == "" {
			continue
		}
		v, err := strconv.ParseFloat(bound.text, 64)
		if err != nil {
			return Range{}, fmt.Errorf("invalid range %q: %w", text, err)
		}
		*bound.to = v
	}
	return r, nil
}

// Has reports whether the range contains v.
func (r Range) Has(v float64) bool {
	return (v > r.Low || v == r.Low && !r.LowOpen) && (v < r.High || v == r.High && !r.HighOpen)
}

// String describes the range as a phrase to follow "must", such as "be above 0 and at most 1".
func (r Range) String() string {
	text := func(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }
	low, high := "", ""
	switch {
	case math.IsInf(r.Low, 0):
	case r.LowOpen:
		low = "be above " + text(r.Low)
	case r.Low == 0:
		low = "not be negative"
	default:
		low = "be at least " + text(r.Low)
	}
	switch {
	case math.IsInf(r.High, 0):
	case r.HighOpen:
		high = "be below " + text(r.High)
	default:
		high = "be at most " + text(r.High)
	}
	switch {
	case low == "" && high == "":
		return "be a number"
	case low == "" || high == "":
		return low + high
	case !r.LowOpen && !r.HighOpen:
		return "be between " + text(r.Low) + " and " + text(r.High)
	case r.Low == 0 && !r.LowOpen:
		return "be at least 0 and " + strings.TrimPrefix(high, "be ")
	}
	return low + " and " + strings.TrimPrefix(high, "be ")
}
