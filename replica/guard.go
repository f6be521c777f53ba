package replica

import (
	"fmt"
	"slices"

	"weir/internal/finding"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/problem"
)

// The ledger's guard decides what stays out of the model. This file tells the user, and judges the result.

// ExplodedUpdates is how a run has diverged if ledger.HasExploded.
const ExplodedUpdates = "the updates keep growing, also at the script's own learning rate"

// ruinFactor is the multiple of its best loss, or of 1, beyond which a final loss is no longer explained by overfitting.
const ruinFactor = 100

func newOutlierFinding(client uint32) finding.Finding {
	return finding.New(finding.OutlierUpdate, nil).Of(client)
}

func (j *Journal) recordIntervention(c *ledger.Commit) {
	for _, client := range c.Guard.Outliers {
		j.raiseFinding(newOutlierFinding(client))
	}
	if c.Guard.MaxGain > 0 {
		j.raiseFinding(finding.New(finding.LoweredGain, finding.Evidence{"version": c.Version - 1}))
	}
}

// explainOmission returns the reason in the row of an update whose whole round the guard has left out, or "".
func explainOmission(c *ledger.Commit, u ledger.Update) string {
	switch {
	case slices.Contains(c.Guard.Outliers, u.Client):
		return ledger.TooLarge.String()
	case c.Guard.Outliers != nil || c.Guard.RestoresGood:
		return "round undone"
	}
	return ""
}

// findRuin describes a loss that shows the final model to be useless, or returns "". An earlier version may still recover.
func (r *Run[T]) findRuin(version uint64) string {
	if r.Ledger.Stopped() == "" || version != r.Ledger.Version() || !semantics.Has(r.Ledger.Rules(), semantics.RuinedRunsFail) {
		return ""
	}
	for _, m := range r.Journal.Latest {
		series := r.Journal.Metrics[m.Name]
		if problem.IsLoss(m.Name) && !series.Larger && m.Value > ruinFactor*max(1, series.Best) {
			return fmt.Sprintf("%s has risen from %.3g to %.3g", m.Name, series.Best, m.Value)
		}
	}
	return ""
}
