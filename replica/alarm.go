package replica

import (
	"fmt"
	"math"

	"weir/aggregate"
	"weir/config"
	"weir/internal/finding"
	"weir/ledger"
)

// divergenceFactor detects divergence: a run has diverged when its loss exceeds divergenceFactor
// times max(1, best loss so far).
const divergenceFactor = 1e6

// Diverged describes the metric of the newest evaluation that shows divergence, or returns "" if
// there is none.
func (j *Journal) Diverged() string {
	for _, m := range j.Latest {
		switch {
		case math.IsNaN(m.Value) || math.IsInf(m.Value, 0):
			return m.Name + " is not a number"
		case m.Name == "loss" && m.Value > divergenceFactor*max(1, j.Metrics[m.Name].Best):
			return fmt.Sprintf("loss is %.3g", m.Value)
		}
	}
	return j.Ruin
}

// The weights of a version should sum to 1 on average, before FedAsync's alpha; staleness discounts
// reduce the sum. A warning is issued when the exponential moving average of the sum, over about
// weightSumEMASpan versions, leaves the range from minWeightSum to maxWeightSum.
const (
	weightSumEMASpan = 20
	maxWeightSum     = 2.5
	minWeightSum     = 0.05
)

// Balance monitors the sum of the aggregation weights per version, to warn if it drifts from 1.
type Balance struct {
	Expected float64 // the expected sum; 0 disables the check (weights are normalised, or clients own blocks)
	Mean     float64 // exponential moving average of sum/Expected
	Warned   bool
}

func newBalance(c config.Config) Balance {
	if _, measured := c.Aggregate.Weights.(aggregate.ByParticipation); !measured {
		return Balance{}
	}
	return Balance{Expected: aggregate.Gain(c.Aggregate.Policy), Mean: 1}
}

// addCommit updates the moving average. It returns a finding the first time the average is far from
// 1.
func (b *Balance) addCommit(c *ledger.Commit) (none finding.Finding) {
	if b.Expected == 0 {
		return none
	}
	sum := 0.0
	for _, e := range c.Updates {
		sum += c.Weight(e) / b.Expected
	}
	b.Mean += (sum - b.Mean) / weightSumEMASpan
	if b.Warned || b.Mean < maxWeightSum && b.Mean > minWeightSum {
		return none
	}
	b.Warned = true
	direction := "large"
	if b.Mean < 1 {
		direction = "small"
	}
	return finding.New(finding.UnbalancedWeights, finding.Evidence{"version": c.Version, "sum": b.Mean, "direction": direction})
}
