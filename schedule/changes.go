package schedule

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Change replaces the base learning rate of the rounds that start from Version or a later one.
type Change struct {
	Rate    float64
	Version uint64
}

// Changes is a piecewise constant learning rate, in ascending order of versions.
type Changes []Change

// ParseChanges reads text such as "0.01 from 200, 0.001 from 400".
func ParseChanges(text string) (all Changes, err error) {
	if text == "" {
		return nil, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		left, right, _ := strings.Cut(part, " from ")
		rate, rateErr := strconv.ParseFloat(strings.TrimSpace(left), 64)
		version, err := strconv.ParseUint(strings.TrimSpace(right), 10, 64)
		if rateErr != nil || err != nil || !(rate > 0) || math.IsInf(rate, 0) || len(all) > 0 && version <= all[len(all)-1].Version {
			return nil, fmt.Errorf("must list rates above 0 with ascending versions, such as %q", Changes{{0.01, 200}, {0.001, 400}})
		}
		all = append(all, Change{rate, version})
	}
	return all, nil
}

// String returns the text that ParseChanges reads.
func (all Changes) String() string {
	parts := make([]string, len(all))
	for i, c := range all {
		parts[i] = fmt.Sprintf("%g from %d", c.Rate, c.Version)
	}
	return strings.Join(parts, ", ")
}

// FindRate returns the base rate at a version, in a run that began with the rate initial.
func (all Changes) FindRate(initial float64, version uint64) float64 {
	for _, c := range slices.Backward(all) {
		if c.Version <= version {
			return c.Rate
		}
	}
	return initial
}

// ReplaceFrom returns the changes of a run that keeps next.Rate from next.Version on.
func (all Changes) ReplaceFrom(initial float64, next Change) Changes {
	earlier := slices.DeleteFunc(slices.Clone(all), func(c Change) bool { return c.Version >= next.Version })
	if earlier.FindRate(initial, next.Version) == next.Rate {
		return earlier
	}
	return append(earlier, next)
}

// FindFirstDifference returns the first version at which two lists give different rates, or math.MaxUint64.
func (all Changes) FindFirstDifference(initial float64, other Changes) uint64 {
	first := uint64(math.MaxUint64)
	for _, c := range slices.Concat(all, other) {
		if all.FindRate(initial, c.Version) != other.FindRate(initial, c.Version) {
			first = min(first, c.Version)
		}
	}
	return first
}
