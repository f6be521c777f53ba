package updatememory

import (
	"math"

	"weir/portable"
)

// Only runs that release 0.3.0 began need this file. Their step depends on the origin of the
// parameters, and is too long for a pretrained model.

const (
	release030InitialScale = 2 // times m^(1/4)
	release030MinScale     = 1.2
	release030MaxScale     = 17
	release030MaxStep      = 1.6

	// After each period the step scale moves, in its logarithm, the fraction stepScaleSmoothing * (m/n)^(1/4)
	// of the way to targetStepScale * m^(1/4) * exp(cosineGain * (cosine - 1)) * sqrt(ratio) * f^2. The
	// ratio is that of recordPeriodNorm, and f is the damping factor.
	stepScaleSmoothing = .09
	targetStepScale    = 50
	cosineGain         = 5
	displacementGain   = .75 // the rate at which the damping factor falls with the displacement
	minGradientRatio   = .05
	fastReuseFactor    = 6 // multiplies maxReuse for fast clients
)

// release030State is the further state of release030Scale.
type release030State struct {
	fastReuse                      float64 // the reuse of the fast clients, as if they had all data
	displacement                   float64 // the last result of Model.MeasureDisplacement
	periodStepSum, maxGradientNorm float64 // see recordPeriodNorm
}

// dampingFactor shortens the steps of a model that has moved far for the size of its parameters.
func (s *release030State) dampingFactor() float64 {
	return portable.Exp(float64(-displacementGain * s.displacement))
}

// recordPeriodNorm takes the norm of the summed pseudo-gradients of the period that has just ended. It
// returns the ratio of the period's mean pseudo-gradient to the largest of any period.
func (s *release030State) recordPeriodNorm(norm float64) (ratio float64) {
	mean := norm / s.periodStepSum
	if s.periodStepSum = 0; math.IsNaN(mean) || math.IsInf(mean, 0) || mean == 0 {
		return 1
	}
	s.maxGradientNorm = max(s.maxGradientNorm, mean)
	return max(minGradientRatio, mean/s.maxGradientNorm)
}

type release030Scale struct{}

func (release030Scale) nextStep(a *Account) (step, fastStep float64) {
	state := &a.release030
	if a.scale.Steps == 0 {
		a.scale.Steps = float64(release030InitialScale * portable.Pow(float64(a.activeClients()), 1./4))
		state.displacement = 1 // unknown before the first step
	}
	scaled := a.advancePeriod(float64(a.scale.Steps * state.dampingFactor()))
	limit := func(reuse float64) float64 {
		excess := float64(scaled*reuse) / maxReuse
		return min(release030MaxStep, scaled/math.Sqrt(1+float64(excess*excess)))
	}
	step = limit(a.slow.reuse)
	fastStep = a.nextFastStep(step, max(0, limit(state.fastReuse)-step))
	state.periodStepSum += step + fastStep
	return step, fastStep
}

// addFastReuse adds the fast clients to the reuse, given the sum of their squared r_i.
func (a *Account) addFastReuse(squares float64) {
	squares = float64(squares*float64(a.activeClients())) / float64(float64(a.progress.Clients)*(fastReuseFactor*fastReuseFactor))
	a.slow.reuse = math.Sqrt(float64(a.slow.reuse*a.slow.reuse) + squares)
	fastSamples := float64(max(1, a.terms.fastSamples))
	a.release030.fastReuse = float64(math.Sqrt(squares)*(fastSamples+float64(a.terms.slowSamples))) / fastSamples
}

func (release030Scale) freshWeight(a *Account, step float64) float64 {
	if a.memory.Fresh == 0 || step == 0 {
		return a.memory.Fresh
	}
	return a.raiseForSlowClients(a.memory.Fresh, step)
}

func (r release030Scale) observeModel(a *Account, m Model) {
	a.observeSlowPart(m)
	a.release030.displacement = m.MeasureDisplacement()
	m.AddStepToPeriod()
	if a.endsPeriod {
		cosine, norm := m.FinishPeriod()
		r.approachTarget(a, cosine, a.release030.recordPeriodNorm(norm))
	}
}

func (r release030Scale) adaptScale(a *Account, cosine float64) { r.approachTarget(a, cosine, 1) }

func (release030Scale) approachTarget(a *Account, cosine, gradientRatio float64) {
	if math.IsNaN(cosine) {
		return
	}
	scale, active, damping := a.scale.Steps, float64(a.activeClients()), a.release030.dampingFactor()
	target := float64(targetStepScale*portable.Pow(active, 1./4)) * portable.Exp(float64(cosineGain*(cosine-1)))
	target = float64(float64(target*math.Sqrt(gradientRatio)) * float64(damping*damping))
	smoothing := float64(stepScaleSmoothing * portable.Pow(active/float64(a.progress.Clients), 1./4))
	scale = float64(scale * portable.Pow(target/scale, smoothing))
	a.scale.Steps = min(release030MaxScale, max(release030MinScale/(1+a.scale.Lag), scale))
}
