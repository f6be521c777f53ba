package waterfill

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"gonum.org/v1/gonum/mat"
)

// Game is an interference channel with its users. Gains and noise are normalised by the direct
// gain.
//
// A joint power vector has Users*Carriers entries, user after user; Block is one user's part.
type Game struct {
	Users, Carriers int
	// Scale is the largest total power that any user may send. Residuals are divided by Scale, so
	// they do not depend on the unit of power.
	Scale float64

	directGain         [][]float64    // G_qq(k)
	normalisedNoise    [][]float64    // noise_q(k)/G_qq(k)
	interferers        [][]interferer // interfering links per receiver, ordered by transmitter
	powerBudgets       []float64
	carrierPowerLimits [][]float64 // per-carrier power limits of each user; a nil row is unbounded
	initialPowers      [][]float64 // nil: every user spreads its budget evenly
}

// interferer is a transmitter that interferes with a receiver: gain is G_qr(k)/G_qq(k).
type interferer struct {
	transmitter int
	gain        []float64
}

// Channel describes a game.
type Channel struct {
	Users, Carriers int
	// Gain returns the power gains from a transmitter to a receiver on all carriers, or nil if the
	// transmitter does not reach the receiver. The game takes ownership of the slice.
	Gain   func(receiver, transmitter int) []float64
	Noise  [][]float64 // [user][carrier]
	Budget []float64   // [user]
	Mask   [][]float64 // [user][carrier] power limits; nil, a nil row and +Inf mean unbounded
	Start  [][]float64 // [user][carrier] initial powers; nil for uniform powers
}

// maxUserCarrierPairs bounds users*carriers.
const maxUserCarrierPairs = 1 << 28

// New returns the game on a channel. An error names the invalid entry, such as gain[0][1][2].
func New(c Channel) (*Game, error) {
	q, k := c.Users, c.Carriers
	if q < 1 {
		return nil, errors.New("gain: has no users: must be [Q][Q][K] with Q at least 1")
	}
	if k < 1 {
		return nil, errors.New("gain[0][0]: has no carriers: must be [Q][Q][K] with K at least 1")
	}
	if q > maxUserCarrierPairs/k {
		return nil, fmt.Errorf("gain: %d users on %d carriers: their product must be at most %d", q, k, maxUserCarrierPairs)
	}
	g := &Game{Users: q, Carriers: k, powerBudgets: c.Budget}
	if err := g.addNoise(c); err != nil {
		return nil, err
	}
	if err := g.addBudgets(c); err != nil {
		return nil, err
	}
	for receiver := range q {
		if err := g.addReceiver(c, receiver); err != nil {
			return nil, err
		}
	}
	for q, budget := range g.powerBudgets {
		if mask := g.carrierPowerLimits[q]; mask != nil {
			budget = min(budget, sumOf(mask))
		}
		g.Scale = max(g.Scale, budget)
	}
	return g, g.addInitialPowers(c)
}

// checkNonNegative returns an error unless v is finite and not negative.
func checkNonNegative(v float64) error {
	switch {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return fmt.Errorf("%v: must be a finite number", v)
	case v < 0:
		return fmt.Errorf("%v: must not be negative", v)
	}
	return nil
}

// maskDeadCarriers gives a user no power where its direct gain is 0. It returns gains that have 1 there, since others divide by them.
func (g *Game) maskDeadCarriers(q int, direct []float64) []float64 {
	if !slices.Contains(direct, 0) {
		return direct
	}
	direct, mask := slices.Clone(direct), slices.Clone(g.carrierPowerLimits[q])
	if mask == nil {
		mask = slices.Repeat([]float64{math.Inf(1)}, g.Carriers)
	}
	for k, v := range direct {
		if v == 0 {
			direct[k], mask[k] = 1, 0
		}
	}
	g.carrierPowerLimits[q] = mask
	return direct
}

func (g *Game) addReceiver(c Channel, q int) error {
	direct := c.Gain(q, q)
	if direct == nil {
		return fmt.Errorf("gain[%d][%d]: is missing: every receiver needs a direct gain from its own transmitter", q, q)
	}
	if err := g.checkRow(direct, "gain[%d][%d]", q, q); err != nil {
		return err
	}
	if !slices.ContainsFunc(direct, func(v float64) bool { return v > 0 }) {
		return fmt.Errorf("gain[%d][%d]: is 0 on all carriers: the direct gain must be above 0 on one", q, q)
	}
	given := direct
	direct = g.maskDeadCarriers(q, given)
	for k, v := range direct {
		g.normalisedNoise[q][k] /= v
		if math.IsInf(g.normalisedNoise[q][k], 0) {
			return fmt.Errorf("gain[%d][%d][%d]: %v: is too small: the noise divided by it overflows", q, q, k, v)
		}
	}
	g.directGain = append(g.directGain, direct)
	var interferers []interferer
	for r := range g.Users {
		if r == q {
			continue
		}
		gain := c.Gain(q, r)
		if gain == nil {
			continue
		}
		if err := g.checkRow(gain, "gain[%d][%d]", q, r); err != nil {
			return err
		}
		interferes := false
		for k := range gain {
			if gain[k] /= direct[k]; given[k] == 0 { // the user does not listen there
				gain[k] = 0
			}
			if math.IsInf(gain[k], 0) {
				return fmt.Errorf("gain[%d][%d][%d]: %v: is too small relative to gain[%d][%d][%d]", q, q, k, direct[k], q, r, k)
			}
			interferes = interferes || gain[k] > 0
		}
		if interferes {
			interferers = append(interferers, interferer{r, gain})
		}
	}
	g.interferers = append(g.interferers, interferers)
	return nil
}

// checkRow validates one row of carriers. Its name is formatted from name and at only on error.
func (g *Game) checkRow(row []float64, name string, at ...any) error {
	if len(row) != g.Carriers {
		return fmt.Errorf(name+": has %d carriers: must have %d, like gain[0][0]", append(at, len(row), g.Carriers)...)
	}
	for k, v := range row {
		if err := checkNonNegative(v); err != nil {
			return fmt.Errorf(name+"[%d]: %w", append(at, k, err)...)
		}
	}
	return nil
}

func (g *Game) addNoise(c Channel) error {
	if len(c.Noise) != g.Users {
		return fmt.Errorf("noise: has %d users: must have %d, like gain", len(c.Noise), g.Users)
	}
	for q, row := range c.Noise {
		if err := g.checkRow(row, "noise[%d]", q); err != nil {
			return err
		}
		for k, v := range row {
			if v == 0 {
				return fmt.Errorf("noise[%d][%d]: 0: must be above 0, otherwise the rate is infinite", q, k)
			}
		}
		g.normalisedNoise = append(g.normalisedNoise, append([]float64(nil), row...))
	}
	return nil
}

func (g *Game) addBudgets(c Channel) error {
	if len(c.Budget) != g.Users {
		return fmt.Errorf("budget: has %d users: must have %d, like gain", len(c.Budget), g.Users)
	}
	for q, v := range c.Budget {
		if err := checkNonNegative(v); err != nil {
			return fmt.Errorf("budget[%d]: %w", q, err)
		}
	}
	if c.Mask == nil {
		g.carrierPowerLimits = make([][]float64, g.Users)
		return nil
	}
	if len(c.Mask) != g.Users {
		return fmt.Errorf("mask: has %d users: must have %d, like gain", len(c.Mask), g.Users)
	}
	for q, row := range c.Mask {
		bounded, err := g.checkMask(q, row)
		if err != nil {
			return err
		}
		if !bounded {
			row = nil
		}
		g.carrierPowerLimits = append(g.carrierPowerLimits, row)
	}
	return nil
}

// checkMask checks a user's mask and reports whether it bounds anything.
func (g *Game) checkMask(q int, row []float64) (bounded bool, err error) {
	if row == nil {
		return false, nil
	}
	if len(row) != g.Carriers {
		return false, fmt.Errorf("mask[%d]: has %d carriers: must have %d, like gain[0][0]", q, len(row), g.Carriers)
	}
	for k, v := range row {
		if !math.IsInf(v, 1) {
			bounded = true
			if err := checkNonNegative(v); err != nil {
				return false, fmt.Errorf("mask[%d][%d]: %w (null means no limit)", q, k, err)
			}
		}
	}
	return bounded, nil
}

func (g *Game) addInitialPowers(c Channel) error {
	if c.Start == nil {
		return nil
	}
	const slack = 1 + 1e-9 // for the rounding of sums
	if len(c.Start) != g.Users {
		return fmt.Errorf("start: has %d users: must have %d, like gain", len(c.Start), g.Users)
	}
	for q, row := range c.Start {
		if err := g.checkRow(row, "start[%d]", q); err != nil {
			return err
		}
		if sum := sumOf(row); sum > g.powerBudgets[q]*slack {
			return fmt.Errorf("start[%d]: sums to %v: must not be above budget[%d], which is %v", q, sum, q, g.powerBudgets[q])
		}
		for k, v := range row {
			if mask := g.carrierPowerLimits[q]; mask != nil && v > mask[k]*slack {
				return fmt.Errorf("start[%d][%d]: %v: must not be above mask[%d][%d], which is %v", q, k, v, q, k, mask[k])
			}
		}
	}
	g.initialPowers = c.Start
	return nil
}

// Saturated lists the users whose masks sum to at most their budgets. These users always transmit
// at their mask limits.
func (g *Game) Saturated() []int {
	var users []int
	for q, mask := range g.carrierPowerLimits {
		if mask != nil && sumOf(mask) <= g.powerBudgets[q] {
			users = append(users, q)
		}
	}
	return users
}

// Start returns the initial powers: Channel.Start if given, otherwise every user's budget spread
// evenly within its mask.
func (g *Game) Start() []float64 {
	p := make([]float64, g.Users*g.Carriers)
	var f Filler
	flat := make([]float64, g.Carriers)
	for q := range g.Users {
		if g.initialPowers != nil {
			copy(g.Block(p, q), g.initialPowers[q])
		} else {
			f.Fill(g.Block(p, q), flat, g.carrierPowerLimits[q], g.powerBudgets[q])
		}
	}
	return p
}

// Block is user q's part of a joint power vector.
func (g *Game) Block(p []float64, q int) []float64 { return p[q*g.Carriers : (q+1)*g.Carriers] }

// residual returns the largest distance of a user from its best response, divided by Scale.
func (g *Game) residual(distances []float64) float64 {
	if largest := slices.Max(distances); largest > 0 {
		return largest / g.Scale
	}
	return 0 // avoids 0/0 if all budgets are 0
}

// INSR writes user q's interference-plus-noise-to-signal ratio to insr: the noise and interference
// while the others send p, divided by the user's direct gain.
func (g *Game) INSR(q int, p, insr []float64) {
	g.measureINSR(q, insr, func(r int) []float64 { return g.Block(p, r) })
}

// measureINSR is INSR with each transmitter's powers supplied by the function sent.
func (g *Game) measureINSR(q int, insr []float64, sent func(r int) []float64) {
	copy(insr, g.normalisedNoise[q])
	interferers := g.interferers[q]
	for ; len(interferers) >= 2; interferers = interferers[2:] { // two at a time, so that insr is read and written half as often
		p, gain := sent(interferers[0].transmitter)[:len(insr)], interferers[0].gain[:len(insr)]
		p2, gain2 := sent(interferers[1].transmitter)[:len(insr)], interferers[1].gain[:len(insr)]
		for k := range insr {
			insr[k] += gain[k]*p[k] + gain2[k]*p2[k]
		}
	}
	if len(interferers) == 1 {
		p, gain := sent(interferers[0].transmitter)[:len(insr)], interferers[0].gain[:len(insr)]
		for k := range insr {
			insr[k] += gain[k] * p[k]
		}
	}
}

// Rate is a user's rate in bits per channel use, given its powers and its INSR.
func Rate(p, insr []float64) float64 {
	sum := 0.0
	for k, v := range p {
		sum += math.Log1p(max(v, 0) / insr[k])
	}
	return sum / math.Ln2
}

// ActiveCarriers returns the carriers with more than a billionth of a user's total power p. Relaxation
// leaves less than that on carriers that the user has abandoned.
func ActiveCarriers(p []float64) (carriers []int) {
	threshold := 1e-9 * sumOf(p)
	for k, v := range p {
		if v > threshold {
			carriers = append(carriers, k)
		}
	}
	return carriers
}

// Lipschitz is the matrix S of the best responses: S_qr = max_k G_qr(k)/G_qq(k), 0 on the diagonal.
func (g *Game) Lipschitz() *mat.Dense {
	s := mat.NewDense(g.Users, g.Users, nil)
	for q, interferers := range g.interferers {
		for _, l := range interferers {
			largest := 0.0
			for _, v := range l.gain {
				largest = max(largest, v)
			}
			s.Set(q, l.transmitter, largest)
		}
	}
	return s
}
