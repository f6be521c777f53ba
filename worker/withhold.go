package worker

import (
	"go.uber.org/zap"

	"weir/problem"
)

// applyEgressRules decides what a successful round may send. It returns a failure for an update
// that the site's limits block.
func (p *trainingPool[T]) applyEgressRules(t *roundJob[T], delta []T) error {
	distinct := p.maxDistinctSamples(t.plan.Round.Client, &t.report)
	if !p.privacy.Enabled() {
		return checkEgressLimits(&p.policy, distinct, delta)
	}
	_, isClientLevel := p.privacy.Client()
	if problem.Withhold(&t.report, delta) {
		p.log.Named(TrainerLogName).Warn("an update was NaN, infinite or too large; sending zeros instead", zap.Uint32("client", t.client))
	}
	err := checkEgressLimits(&p.policy, distinct, delta)
	if err != nil && isClientLevel { // a failed round would publish that the update's norm or data passed a limit
		p.log.Named(TrainerLogName).Warn("sending zeros instead of an update", zap.Uint32("client", t.client), zap.Error(err))
		clear(delta)
		return nil
	}
	return err
}
