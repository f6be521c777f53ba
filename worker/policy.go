package worker

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"

	"go.uber.org/zap"

	"weir/internal/classify"
	"weir/internal/json"
	"weir/problem"
	"weir/protocol"
	"weir/trainer"
	"weir/vec"
)

// SitePolicy holds the restrictions that a machine's owner puts on its worker, whatever the run's config
// says. The worker sits between trainer and network, so they hold for any trainer.
type SitePolicy struct {
	Wrap    []string `json:"wrap,omitempty"`    // sandbox: a prefix for the trainer's command
	Devices []string `json:"devices,omitempty"` // GPUs; overrides problem.devices
	Samples int      `json:"samples,omitzero"`  // updates from fewer samples are not sent
	Norm    float64  `json:"norm,omitzero"`     // updates with a larger norm are not sent; 0 is no limit
	Silent  bool     `json:"silent,omitzero"`   // nothing that a trainer has chosen about its errors and warnings is sent

	// OmitsText sends the kind of an error or a warning, but not its text, which may quote data.
	OmitsText bool `json:"omits_text,omitzero"`
	// BinSamples is the minimum of samples behind a bin of a classifier's counts, if Samples is 0.
	BinSamples int `json:"bin_samples,omitzero"`

	OtherData []string `json:"other_data,omitempty"` // the site's data folders after the first
	Columns   []string `json:"columns,omitempty"`    // the only columns of the site's table that a run may use; empty for all
	Person    string   `json:"person,omitempty"`     // the table's column that says whose row it is

	Budget *SiteBudget `json:"budget,omitempty"` // the privacy budget that every round is charged to; nil if there is none
	Group  *SiteGroup  `json:"group,omitempty"`  // the group for secure aggregation; nil if there is none
}

// ReadSitePolicy reads a site policy from a JSON file. An empty path gives the zero policy.
func ReadSitePolicy(path string) (r SitePolicy, err error) {
	if path == "" {
		return r, nil
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	return r, err
}

// errEgressLimitExceeded marks the failure of a round whose update violates the site's egress
// limits.
var errEgressLimitExceeded = errors.New("the site's egress limits block the update")

// maxDistinctSamples returns an upper bound on the distinct samples in a client's round. A report
// counts a sample once for each use, so it can be far above the size of the client's data.
func (p *trainingPool[T]) maxDistinctSamples(client int, report *problem.Report) int {
	if report.Size > 0 {
		return min(report.Samples, report.Size)
	}
	if p.clientSamples == nil {
		return report.Samples
	}
	return min(report.Samples, p.clientSamples[client])
}

// checkEgressLimits returns a failure for an update that must not leave the site. The argument
// distinct is an upper bound on the distinct samples that the round used.
func checkEgressLimits[T vec.Float](r *SitePolicy, distinct int, delta []T) error {
	var why string
	switch {
	case distinct < r.Samples:
		why = fmt.Sprintf("it was trained on fewer than %d samples (leaves.samples)", r.Samples)
	case r.Norm > 0 && math.Sqrt(vec.Norm2(delta)) > r.Norm:
		why = fmt.Sprintf("its norm is above %g (leaves.norm)", r.Norm)
	default:
		return nil
	}
	err := fmt.Errorf("%w: %s", errEgressLimitExceeded, why)
	return &problem.Failure{What: err.Error(), Err: err}
}

// describeFailure returns the text of a failure that the site discloses to the run.
func (r *SitePolicy) describeFailure(f *problem.Failure) string {
	if !r.Silent && !r.OmitsText || errors.Is(f, errEgressLimitExceeded) {
		return f.What
	}
	if reason, isFixed := protocol.FindFixedReason(f.What); isFixed || r.Silent {
		return cmp.Or(reason, protocol.UndisclosedFailure)
	}
	ofTrainer, isOfTrainer := errors.AsType[*trainer.Error](f)
	if !isOfTrainer { // the worker's own words
		return f.What
	}
	return cmp.Or(ofTrainer.Outline(), "the trainer failed") + "; the full text is in its worker's log"
}

// discloseCounts returns the part of a classifier's counts, which may be nil, that the site lets leave.
func (r *SitePolicy) discloseCounts(c *classify.Counts) *classify.Counts {
	minSamples := cmp.Or(r.Samples, r.BinSamples)
	if minSamples <= 1 {
		return c
	}
	return c.Disclose(minSamples)
}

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
