package waterfill

import (
	"math"
	"slices"
)

// Filler computes water-filling solutions. It holds scratch memory, for one goroutine at a time.
type Filler struct {
	relativeINSR      []float64       // insr minus its minimum
	undecidedCarriers []carrierBounds // carriers not yet known to be dry (no power), full (at the mask) or in between
	breakpoints       []float64
}

// carrierBounds holds the water levels at which a carrier starts to receive power (floor, its insr)
// and reaches its mask (ceiling).
type carrierBounds struct{ floor, ceiling float64 }

// Fill writes into p the powers that spend the budget where insr is lowest:
//
//	p(k) = clamp(mu - insr(k), 0, mask(k)),   sum_k p(k) = budget
//
// It returns the water level mu. This is the Euclidean projection of -insr on {0 <= p <= mask, sum
// p = budget}. A nil mask is unbounded. If the mask sums to at most the budget, p is the mask.
//
// The sum of the powers is piecewise linear in mu, with a breakpoint at every floor and ceiling.
// Newton's method usually finds mu in O(K). Sorting the breakpoints takes O(K log K), and is used
// only if Newton's method fails.
func (f *Filler) Fill(p, insr, mask []float64, budget float64) float64 {
	if mask != nil && sumOf(mask) <= budget {
		copy(p, mask)
		level := 0.0
		for k, v := range insr {
			level = max(level, v+mask[k])
		}
		return level
	}
	lowest := slices.Min(insr)
	if budget <= 0 {
		clear(p)
		return lowest
	}
	f.relativeINSR = slices.Grow(f.relativeINSR[:0], len(insr))[:len(insr)]
	for k, v := range insr {
		f.relativeINSR[k] = v - lowest // shifting preserves precision if all floors are high
	}
	level, found := 0.0, false
	if mask == nil {
		level, found = f.findUncappedWaterLevel(budget)
	}
	if !found {
		level = f.findWaterLevel(mask, budget)
	}
	return lowest + f.writeExactPowers(p, mask, budget, level)
}

// writeExactPowers writes the powers for a level that is exact up to rounding. It distributes the
// rounding error in the budget over the carriers between their bounds, first by correcting the
// level, then by scaling their powers with a factor close to 1.
func (f *Filler) writeExactPowers(p, mask []float64, budget, level float64) float64 {
	full, between, n := writePowers(p, f.relativeINSR, mask, level)
	if n > 0 {
		level += (budget - full - between) / float64(n)
		full, between, _ = writePowers(p, f.relativeINSR, mask, level)
	}
	// The floors equal the level, and are so high that adding the power changes nothing.
	if between == 0 && full < budget {
		level = math.Nextafter(level, math.Inf(1))
		full, between, _ = writePowers(p, f.relativeINSR, mask, level)
	}
	if between > 0 {
		scaleInteriorPowers(p, f.relativeINSR, mask, level, (budget-full)/between)
	}
	return level
}

func sumOf(v []float64) float64 {
	sum := 0.0
	for _, x := range v {
		sum += x
	}
	return sum
}

// writePowers writes the powers at a water level. It returns the power on full carriers, the power
// on carriers between their bounds, and the number of carriers between their bounds.
func writePowers(p, floors, mask []float64, level float64) (full, between float64, n int64) {
	if mask == nil {
		for k, floor := range floors[:len(p)] {
			v, one := positivePart(level - floor)
			between += v
			n += one
			p[k] = v
		}
		return 0, between, n
	}
	for k, floor := range floors[:len(p)] {
		v, one := positivePart(level - floor)
		isFull := nonNegativeMask(v - mask[k])
		capped := selectIf(mask[k], isFull)
		full += capped
		v = selectIf(v, ^isFull)
		between += v
		n += one & ^isFull
		p[k] = v + capped
	}
	return full, between, n
}

// scaleInteriorPowers multiplies the powers that lie strictly between their bounds by factor.
func scaleInteriorPowers(p, floors, mask []float64, level, factor float64) {
	for k, v := range p {
		switch {
		case mask == nil:
			p[k] = v * factor
		case v > 0 && level-floors[k] < mask[k]:
			p[k] = min(v*factor, mask[k])
		}
	}
}

// findUncappedWaterLevel finds mu without a mask (Michelot 1986). It computes the level over all
// carriers, drops the carriers above the level, and repeats until none is above. It gives up after
// maxNewtonSteps, which happens if each iteration drops only a few carriers.
func (f *Filler) findUncappedWaterLevel(budget float64) (level float64, found bool) {
	active := append(f.breakpoints[:0], f.relativeINSR...)
	f.breakpoints = active
	sum := sumOf(active)
	for range maxNewtonSteps {
		level = (budget + sum) / float64(len(active))
		remaining := 0
		sum = 0
		for _, floor := range active {
			wet := nonNegativeMask(level - floor)
			sum += selectIf(floor, wet)
			active[remaining] = floor
			remaining -= int(wet)
		}
		switch remaining {
		case len(active):
			return level, true
		case 0: // rounding put the level below all floors
			return 0, false
		}
		active = active[:remaining]
	}
	return 0, false
}

// findWaterLevel finds mu for a positive budget that fits within the mask. With many carriers, the
// initial guess comes from a subsample.
func (f *Filler) findWaterLevel(mask []float64, budget float64) float64 {
	const minCarriersToSample, sampleStride = 512, 16
	guess := math.Inf(1)
	if len(f.relativeINSR) >= minCarriersToSample {
		guess = f.searchWaterLevel(budget/sampleStride, f.initUndecidedCarriers(mask, budget/sampleStride, sampleStride))
	}
	mean := f.initUndecidedCarriers(mask, budget, 1)
	if math.IsInf(guess, 0) {
		guess = mean
	}
	return f.searchWaterLevel(budget, guess)
}

// searchWaterLevel finds the level at which the undecided carriers hold the budget, by Newton's
// method from an initial guess.
func (f *Filler) searchWaterLevel(budget, guess float64) float64 {
	const tolerance = 1e-14 // a relative step this small is below the rounding error
	low, high := -math.MaxFloat64, math.MaxFloat64
	// At a level in (low, high), the carriers already decided hold the power base + slope*level.
	base, slope := 0.0, 0.0
	for tries := 0; len(f.undecidedCarriers) > 0; tries++ {
		at := guess
		if tries >= maxNewtonSteps || !(guess > low && guess < high) {
			at = f.pickBreakpoint(low, high, tries)
		}
		power, rising := powerAtLevel(f.undecidedCarriers, at)
		power, rising = base+slope*at+power, slope+rising
		if rising > 0 {
			step := (budget - power) / rising
			guess = at + step
			if math.Abs(step) <= tolerance*math.Abs(at) {
				return guess
			}
		}
		if power < budget {
			low = at
		} else {
			high = at
		}
		full, floors, between := f.pruneDecidedCarriers(low, high)
		base += full - floors
		slope += between
	}
	switch {
	case slope > 0:
		return (budget - base) / slope
	case high < math.MaxFloat64: // the carriers that are full hold the budget, and the next floor is at high
		return high
	}
	return low
}

// maxNewtonSteps is the number of Newton steps, and then of median-of-three guesses, before the
// search falls back to sorting the breakpoints.
const maxNewtonSteps = 24

// initUndecidedCarriers makes the carriers whose index is a multiple of stride the undecided set.
// It returns the level at which they would hold the budget if none were dry or full.
func (f *Filler) initUndecidedCarriers(mask []float64, budget float64, stride int) float64 {
	f.undecidedCarriers = f.undecidedCarriers[:0]
	sum := budget
	for k := 0; k < len(f.relativeINSR); k += stride {
		floor, ceiling := f.relativeINSR[k], math.MaxFloat64
		if mask != nil {
			ceiling = min(floor+mask[k], math.MaxFloat64)
		}
		f.undecidedCarriers = append(f.undecidedCarriers, carrierBounds{floor, ceiling})
		sum += floor
	}
	return sum / float64(len(f.undecidedCarriers))
}

// powerAtLevel returns the carriers' total power at a water level, and its slope: the number of
// carriers whose power would grow with the level.
func powerAtLevel(carriers []carrierBounds, level float64) (sum, rising float64) {
	n := int64(0)
	for _, s := range carriers {
		wet, one := positivePart(level - s.floor)
		over, less := positivePart(level - s.ceiling)
		sum += wet - over
		n += one - less
	}
	return sum, float64(n)
}

// A branch on whether a carrier receives power is often mispredicted, so the functions below use
// sign-bit masks instead.

// nonNegativeMask returns -1 (all bits set) if v >= 0, and 0 otherwise. v must not be NaN.
func nonNegativeMask(v float64) int64 { return ^(int64(math.Float64bits(v)) >> 63) }

// selectIf returns v if bitMask is -1, and 0 if bitMask is 0.
func selectIf(v float64, bitMask int64) float64 {
	return math.Float64frombits(math.Float64bits(v) & uint64(bitMask))
}

// positivePart returns max(v, 0), and an indicator that is 1 if v >= 0 and 0 otherwise.
func positivePart(v float64) (float64, int64) {
	bitMask := nonNegativeMask(v)
	return selectIf(v, bitMask), bitMask & 1
}

// pruneDecidedCarriers removes the carriers that have no breakpoint between low and high. It
// returns the power of the full carriers, and the sum of the floors and the count of those between
// their bounds.
func (f *Filler) pruneDecidedCarriers(low, high float64) (full, floors, between float64) {
	remaining, n := 0, int64(0)
	for _, s := range f.undecidedCarriers {
		dry := nonNegativeMask(s.floor - high)
		isFull := nonNegativeMask(low - s.ceiling)
		wet := nonNegativeMask(low-s.floor) & nonNegativeMask(s.ceiling-high)
		full += selectIf(s.ceiling-s.floor, isFull)
		floors += selectIf(s.floor, wet)
		n -= wet
		f.undecidedCarriers[remaining] = s
		remaining += int(1 + (dry | isFull | wet))
	}
	f.undecidedCarriers = f.undecidedCarriers[:remaining]
	return full, floors, float64(n)
}

// pickBreakpoint returns a breakpoint between low and high: the median of three or, after too many
// tries, the median of all.
func (f *Filler) pickBreakpoint(low, high float64, tries int) float64 {
	breakpointOf := func(s carrierBounds) float64 {
		if s.floor > low && s.floor < high {
			return s.floor
		}
		return s.ceiling
	}
	n := len(f.undecidedCarriers)
	if tries < 2*maxNewtonSteps {
		a, b, c := breakpointOf(f.undecidedCarriers[0]), breakpointOf(f.undecidedCarriers[n/2]), breakpointOf(f.undecidedCarriers[n-1])
		return max(min(a, b), min(max(a, b), c))
	}
	f.breakpoints = f.breakpoints[:0]
	for _, s := range f.undecidedCarriers {
		for _, v := range [2]float64{s.floor, s.ceiling} {
			if v > low && v < high {
				f.breakpoints = append(f.breakpoints, v)
			}
		}
	}
	slices.Sort(f.breakpoints)
	return f.breakpoints[len(f.breakpoints)/2]
}
