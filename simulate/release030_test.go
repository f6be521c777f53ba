package simulate

import (
	"math"
	"testing"

	"weir/ledger"
)

// release030Run is the default policy of release 0.3.0, written out for a scalar model
// and a buffer of one update. All clients are active, and reach their optimum in each round.
type release030Run struct {
	optima, shares        []float64
	start, displacement   float64
	base, h, turns, reuse []float64
	baseVersion           []int
	isSlow                map[int]bool // has an entry for each client that has sent an update
	x, k, spent, lag      float64
	stepSum, maxGradient  float64
	periods               [2]float64 // summed steps of the current and the previous period
	version, inPeriod     int
}

func newRelease030Run(optima, shares []float64) *release030Run {
	zeros := func() []float64 { return make([]float64, len(optima)) }
	return &release030Run{
		optima: optima, shares: shares, base: zeros(), h: zeros(), turns: zeros(), reuse: zeros(),
		baseVersion: make([]int, len(optima)), isSlow: map[int]bool{}, displacement: 1, k: 2 * math.Pow(float64(len(optima)), .25),
	}
}

// sumMemory returns the update memory, the fast clients' part of it, and their data share.
func (r *release030Run) sumMemory() (all, fast, fastShare float64) {
	for c, isSlow := range r.isSlow {
		if all += r.shares[c] * r.h[c]; !isSlow {
			fast, fastShare = fast+r.shares[c]*r.h[c], fastShare+r.shares[c]
		}
	}
	return all, fast, fastShare
}

// nextStepSizes returns s and s' for an update of client i.
func (r *release030Run) nextStepSizes(i int) (s, further float64) {
	n := float64(len(r.optima))
	var slowSum, fastSum, fastReuse, knownShare float64
	for c, isSlow := range r.isSlow {
		if knownShare += r.shares[c]; r.turns[c] > 0 {
			own := r.shares[c] * float64(r.version+1) / r.turns[c]
			if isSlow {
				slowSum += own
			} else {
				fastSum, fastReuse = fastSum+own, math.Hypot(fastReuse, own/6)
			}
		}
	}
	scaled := r.k * math.Exp(-.75*r.displacement) * math.Sqrt(min(1, n*r.shares[i])) / n
	limit := func(reuse float64) float64 { return min(1.6, 1/math.Hypot(1/scaled, reuse/1.2)) }
	s = limit(math.Hypot(slowSum, fastReuse))
	all, fast, fastShare := r.sumMemory()
	if fastShare > 0 && fastShare < knownShare-1e-9 {
		lost := max(0, limit(fastReuse*knownShare/fastShare)-s)
		if further = lost * max(0, 1-r.spent/100); all*fast < 0 { // the cosine of scalars is 1 or -1
			further, r.spent = 0, r.spent+3*lost
		}
	}
	r.spent, r.lag = r.spent+s, max(0, fastSum/max(1e-9, fastShare)/n-1)
	return s, further
}

// commit makes a version of client i's update.
func (r *release030Run) commit(i int) float64 {
	n, u, freshWeight := len(r.optima), .3, 1.
	if n <= 3 {
		u, freshWeight = .6, .75
	}
	if r.turns[i] == 0 {
		r.isSlow[i] = r.shares[i]*max(1, float64(r.version-r.baseVersion[i])/float64(n)) > .67
		if n <= 3 {
			u = 1
		}
	}
	r.inPeriod++
	endsPeriod := float64(r.inPeriod) >= float64(n)*(1+r.lag)
	s, further := r.nextStepSizes(i)
	q, fresh := u*(r.base[i]-r.optima[i]-r.h[i]), freshWeight*(s+further)
	if r.isSlow[i] { // the tests have at most one slow client
		fresh = max(fresh, min(.6, r.reuse[i]))
	}
	memory, _, _ := r.sumMemory()
	r.h[i] += q
	heard := 0.
	for c := range r.isSlow {
		heard += r.shares[c]
	}
	if r.version < n {
		heard = 1
	}
	step := fresh*q/u + s*memory/math.Sqrt(heard)
	if _, fast, fastShare := r.sumMemory(); further > 0 {
		step += further * fast / fastShare
	}
	for c := range r.isSlow {
		r.reuse[c] += s * r.shares[c] / math.Sqrt(heard)
	}
	r.x, r.periods[0], r.version = r.x-step, r.periods[0]+float64(float32(step)), r.version+1 // steps are sampled in float32
	r.displacement = min(1, math.Abs((r.x-r.start)/r.x))
	r.base[i], r.baseVersion[i], r.turns[i], r.reuse[i] = r.x, r.version, r.turns[i]+1, 0
	if r.stepSum += s + further; endsPeriod {
		gradient := math.Abs(r.periods[0]) / r.stepSum
		r.stepSum, r.maxGradient = 0, max(r.maxGradient, gradient)
		if r.periods[1] != 0 {
			target := 50 * math.Pow(float64(n), .25) * math.Exp(5*(math.Copysign(1, r.periods[0]*r.periods[1])-1))
			target *= math.Sqrt(max(.05, gradient/r.maxGradient)) * math.Exp(-1.5*r.displacement)
			r.k = min(17, max(1.2/(1+r.lag), r.k*math.Pow(target/r.k, .09)))
		}
		r.periods, r.inPeriod = [2]float64{0, r.periods[0]}, 0
	}
	return r.x
}

func TestRelease030KeepsItsStepRule(t *testing.T) {
	for name, c := range workedCases {
		t.Run(name, func(t *testing.T) {
			r := newRelease030Run(c.optima, c.shares())
			r.start, r.x = c.start, c.start
			for i := range r.base {
				r.base[i] = c.start
			}
			c.checkVersions(t, ledger.RulesV4, r.commit)
		})
	}
}
