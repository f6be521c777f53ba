package worker

import (
	"errors"
	"slices"

	"go.uber.org/zap"

	"weir/problem"
)

// errBufferChanged withholds an update with record-level privacy whose buffers, which get no noise, have changed.
var errBufferChanged = errors.New("a buffer changes in the forward pass, which privacy.kind: sample forbids")

// applyEgressRules decides what a successful round may send. It returns a failure for an update
// that the site's limits block.
func (p *trainingPool[T]) applyEgressRules(t *roundJob[T], delta []T) error {
	distinct := p.maxDistinctSamples(t.plan.Round.Client, &t.report)
	if !p.privacy.Enabled() {
		return checkEgressLimits(&p.policy, distinct, delta)
	}
	_, isClientLevel := p.privacy.Client()
	if p.payer != nil {
		if distinct < p.policy.Samples { // the client's further rounds fail before they are paid for
			p.payer.itemsByClient.Store(t.client, distinct)
		}
		if slices.ContainsFunc(p.codec.Statistics(delta), func(v T) bool { return v != 0 }) {
			return &problem.Failure{What: errBufferChanged.Error(), Err: errBufferChanged}
		}
	}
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
