package outer

import (
	"weir/kind"
	"weir/portable"
	"weir/vec"
)

// Gain is Pooled with a measured gain r: the factor by which averaging shortens the square of an update. It is the
// number of equal machines if their updates are pure noise, and 1 if they agree. The next round moves r times as far as
// the fastest machine would: by a raised learning rate c in short rounds, and by momentum in long ones. This is the
// idea of AdaScale (Johnson et al. 2020), applied to rounds. For steps tau_i, weights w_i, updates delta_i and their mean u:
//
//	H = max tau      D = sum w_i tau_i / H      limit = D^2 H / sum w_i^2 tau_i
//	r = 1/a, between 1 and the limit      c = (r/D)^min(1, 4/H)      momentum = max(0, 1 - c D / r)
//	a = 0.7 a + 0.3 |u|^2 / (D^2 mean |delta_i|^2 of the machines with H steps)
//
// See docs/outer-optimisers.md#measured-gain.
type Gain struct {
	RaiseRate bool `yaml:"raise_rate" doc:"learning rate scaling: multiply the script's rate by up to the gain within each optimiser step, which lets short rounds pay; without it the rounds are longer"`

	round      RoundShape
	square     float64 // the mean squared norm of the updates that have the most steps
	rateFactor float64 // c, as it was planned
	hidden     float64 // the share of a small correlation between the updates that their quantization hides
}

const (
	// gainCoefficient is the weight of a round's measurement in the moving average a.
	gainCoefficient = 0.3
	// paceExponent makes the timeline advance a little less than the model moves, which keeps the script's loss.
	paceExponent = 0.9
	// In rounds of up to rateOnlySteps, the raised rate makes the whole distance.
	rateOnlySteps = 4
	// maxAgreement bounds one round's measurement. Equal machines never exceed 1.
	maxAgreement = 4
)

var gainKind = kind.Kind[Optimiser]{
	Name: "gain", Doc: "pooled momentum and a raised learning rate, by the gain that each round's updates show; needs problem.prepared",
	Default: Gain{RaiseRate: true},
}

// RoundShape has what follows from the steps and the weights of a round's updates.
type RoundShape struct {
	longest  float64 // H
	distance float64 // D
	// Limit is the gain if the updates are pure noise.
	Limit float64
}

// NewRoundShape returns the shape of a round. Without weights, each update counts by its steps.
func NewRoundShape(steps, weights []float64) RoundShape {
	var total, longest, weighted, noise float64
	for _, n := range steps {
		total, longest = total+n, max(longest, n)
	}
	for i, n := range steps {
		weight := n / total
		if weights != nil {
			weight = weights[i]
		}
		weighted, noise = weighted+float64(weight*n), noise+float64(float64(weight*weight)*n)
	}
	if !(weighted > 0) {
		return RoundShape{1, 1, 1}
	}
	return RoundShape{longest, weighted / longest, float64(weighted*weighted) / noise / longest}
}

// FindGain returns r for a round of this shape, after rounds that have measured the agreement a.
func (s RoundShape) FindGain(agreement float64) float64 { return max(1, min(s.Limit, 1/agreement)) }

// FindRateFactor returns c.
func (s RoundShape) FindRateFactor(agreement float64) float64 {
	return portable.Pow(s.FindGain(agreement)/s.distance, min(1, rateOnlySteps/s.longest))
}

// FindPace returns how many of the script's steps a step of the fastest machine replaces, for a gain r.
func FindPace(gain float64) float64 { return portable.Pow(gain, paceExponent) }

// ForRound returns the optimiser for a round whose machines were told to multiply their rates by rateFactor. A Gain
// that knows no round has no momentum.
func (o Gain) ForRound(steps, weights, norms []float64, rateFactor float64) Gain {
	o.round, o.square, o.rateFactor = NewRoundShape(steps, weights), 0, max(1, rateFactor)
	count := 0.0
	for i, n := range steps {
		if n == o.round.longest {
			o.square, count = o.square+float64(norms[i]*norms[i]), count+1
		}
	}
	o.square /= max(1, count)
	return o
}

// ForQuantiser returns the optimiser for updates of which a quantizer with error feedback has kept a share of the square.
// The machines' errors are independent, so they would pass for noise, and the timeline would advance too far.
func (o Gain) ForQuantiser(contraction float64) Gain {
	o.hidden = 1 - float64(contraction*contraction)
	return o
}

// restoreAgreement returns what the exact updates would have measured. Equal updates have equal errors, so the
// correction fades as the correlation approaches 1.
func (o Gain) restoreAgreement(measured float64) float64 {
	noise := 1 / o.round.Limit
	correlation := (measured - noise) / (1 - noise)
	if o.hidden == 0 || !(correlation > 0 && correlation < 1) {
		return measured
	}
	return noise + (measured-noise)/(1-float64(o.hidden*(1-correlation)))
}

// ReadAgreement returns a from the optimiser's state.
func (Gain) ReadAgreement(scalars []float64) float64 { return 1 - scalars[0] }

// LimitAgreement raises a to at least the given value, which lowers the gain.
func (Gain) LimitAgreement(scalars []float64, least float64) { scalars[0] = min(scalars[0], 1-least) }

// Memory implements Optimiser. The state is the momentum buffer, and 1 - a, since it begins at zero.
func (Gain) Memory() (vectors, scalars int) { return 1, 1 }

// Step32 implements Optimiser.
func (o Gain) Step32(s Step[float32]) { planGain(o, s).applyAll() }

// Step64 implements Optimiser.
func (o Gain) Step64(s Step[float64]) { planGain(o, s).applyAll() }

func planGain[T vec.Float](o Gain, s Step[T]) MomentumStep[T] {
	momentum := 0.0
	if o.round.Limit > 1 && o.square > 0 { // a single update has no less noise than its machine, whatever its weight
		before := o.ReadAgreement(s.Scalars)
		momentum = max(0, 1-float64(o.rateFactor*o.round.distance)/o.round.FindGain(before))
		scale := float64(s.Scale) / o.round.distance
		if measured := float64(float64(scale*scale)*vec.Norm2(s.Sum)) / o.square; measured >= 0 {
			// One slow machine's huge update must not hold the gain down for many rounds.
			s.Scalars[0] += float64(gainCoefficient * (before - min(o.restoreAgreement(measured), maxAgreement)))
		}
	}
	return planNesterov(Nesterov{LR: 1, Momentum: momentum, Every: 1}, s)
}
