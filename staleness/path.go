package staleness

import "math"

// Remembered is the number of recent versions in the ring buffer of a Path.
const Remembered = 256

// Path tracks the length of the model's trajectory, for the Gap rule. It sums the norms of the
// steps between versions, and so stores no vector. The result is an upper bound on the true
// distance. The zero value is ready to use.
type Path struct {
	Version uint64              // the version that the newest step produced
	Covered [Remembered]float64 // cumulative path length at each version, indexed by version modulo Remembered
	Power   float64             // moving average of the squared step norm
}

// meanSquareEMAWeight is the EMA coefficient of Path.Power. The first 1/meanSquareEMAWeight steps
// use a plain mean instead.
const meanSquareEMAWeight = 0.1

// Move records the norm of the step to the next version.
func (p *Path) Move(length float64) {
	last := p.Covered[p.Version%Remembered]
	p.Version++
	p.Covered[p.Version%Remembered] = last + length
	weight := max(meanSquareEMAWeight, 1/float64(p.Version))
	p.Power += float64(weight * (float64(length*length) - p.Power))
}

// Since returns the path length from version base to the newest version, in units of the running
// RMS of the step norm. If base has left the ring buffer, the oldest stored version is used
// instead.
func (p *Path) Since(base uint64) float64 {
	if base >= p.Version || p.Power == 0 {
		return 0
	}
	base = max(base, p.Version-min(p.Version, Remembered-1))
	return (p.Covered[p.Version%Remembered] - p.Covered[base%Remembered]) / math.Sqrt(p.Power)
}
