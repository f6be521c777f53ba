package waterfill

import (
	"fmt"
	"math"
	"math/rand/v2"
)

// Measurement is the quality of the users' measurements. The zero value is perfect.
type Measurement struct {
	// Noise is the Euclidean norm of the error of every measured INSR, in a random direction.
	Noise float64
	// Share is the fraction of carriers, drawn at random, that are measured before an update. The
	// other carriers keep their power. 0 means all.
	Share float64
}

// Validate returns an error if a field of m is out of range.
func (m Measurement) Validate() error {
	if err := checkNonNegative(m.Noise); err != nil {
		return fmt.Errorf("noise: %w", err)
	}
	if !(m.Share >= 0 && m.Share <= 1) {
		return fmt.Errorf("measured: %v: must be above 0 and at most 1", m.Share)
	}
	return nil
}

func (m Measurement) isNoiselessAndComplete() bool {
	return m.Noise == 0 && (m.Share == 0 || m.Share == 1)
}

// bestResponseSolver computes users' best responses, one at a time. It is scratch memory for one
// goroutine.
type bestResponseSolver struct {
	game   *Game
	filler Filler
	insr   []float64

	measuredCarriers                           []int // indices of the measured carriers
	measuredPowers, measuredINSR, measuredMask []float64
}

func newBestResponseSolver(g *Game) *bestResponseSolver {
	return &bestResponseSolver{game: g, insr: make([]float64, g.Carriers)}
}

// bestResponse writes user q's best response to the others' powers p into best, and returns the
// water level.
func (s *bestResponseSolver) bestResponse(best []float64, q int, p []float64) float64 {
	s.game.INSR(q, p, s.insr)
	return s.waterFill(best, q)
}

func (s *bestResponseSolver) waterFill(best []float64, q int) float64 {
	return s.filler.Fill(best, s.insr, s.game.carrierPowerLimits[q], s.game.powerBudgets[q])
}

// noisyBestResponse is bestResponse with a measurement that may be noisy and partial. own holds the
// current powers of q, and sent returns the powers of another user.
func (s *bestResponseSolver) noisyBestResponse(
	best []float64, q int, own []float64, sent func(r int) []float64, m Measurement, r *rand.Rand,
) {
	s.game.measureINSR(q, s.insr, sent)
	if m.Noise > 0 {
		s.addNoise(m.Noise, r)
	}
	if m.Share == 0 || m.Share == 1 {
		s.waterFill(best, q)
		return
	}
	s.sampleCarriers(m.Share, r)
	copy(best, own)
	unmeasuredPower := sumOf(own)
	mask := s.game.carrierPowerLimits[q]
	s.measuredPowers, s.measuredINSR, s.measuredMask = s.measuredPowers[:0], s.measuredINSR[:0], s.measuredMask[:0]
	for _, k := range s.measuredCarriers {
		unmeasuredPower -= own[k]
		s.measuredINSR = append(s.measuredINSR, s.insr[k])
		s.measuredPowers = append(s.measuredPowers, 0)
		if mask != nil {
			s.measuredMask = append(s.measuredMask, mask[k])
		}
	}
	caps := s.measuredMask
	if mask == nil {
		caps = nil
	}
	s.filler.Fill(s.measuredPowers, s.measuredINSR, caps, s.game.powerBudgets[q]-unmeasuredPower)
	for i, k := range s.measuredCarriers {
		best[k] = s.measuredPowers[i]
	}
}

// addNoise adds a random error of the given norm to the measured INSR.
func (s *bestResponseSolver) addNoise(norm float64, r *rand.Rand) {
	s.measuredPowers = s.measuredPowers[:0]
	square := 0.0
	for range s.insr {
		v := r.NormFloat64()
		s.measuredPowers = append(s.measuredPowers, v)
		square += v * v
	}
	for k, v := range s.measuredPowers {
		s.insr[k] += norm * v / math.Sqrt(square)
	}
}

// sampleCarriers draws the carriers to measure: at least two, because power cannot be redistributed
// within a single carrier.
func (s *bestResponseSolver) sampleCarriers(share float64, r *rand.Rand) {
	n := len(s.insr)
	s.measuredCarriers = s.measuredCarriers[:0]
	for k := range n {
		s.measuredCarriers = append(s.measuredCarriers, k)
	}
	m := min(n, max(2, int(math.Ceil(share*float64(n)))))
	for i := range m {
		j := i + r.IntN(n-i)
		s.measuredCarriers[i], s.measuredCarriers[j] = s.measuredCarriers[j], s.measuredCarriers[i]
	}
	s.measuredCarriers = s.measuredCarriers[:m]
}

// distance is the Euclidean distance.
func distance(a, b []float64) float64 {
	sum := 0.0
	for k, v := range a {
		d := v - b[k]
		sum += d * d
	}
	return math.Sqrt(sum)
}
