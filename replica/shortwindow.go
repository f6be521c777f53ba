package replica

import (
	"weir/aggregate"
	"weir/config"
	"weir/internal/finding"
	"weir/kind"
	"weir/ledger"
)

// A window is judged from minJudgedUpdates on. The counts are halved at maxJudgedUpdates, so rounds that
// become slower late in a run are noticed too.
const minJudgedUpdates, maxJudgedUpdates = 3, 64

// WindowCheck warns if a written aggregate.window makes the server's steps too long. FedFix's unbiased
// weight is about share * cycle / window, so the window acts as a learning rate. An update that weighs
// over 1 moves the model further than its client has trained it.
type WindowCheck struct {
	Updates, HeavyUpdates int
	Warning               string
}

// addCommit returns a finding when, for the first time, most of the recent updates weigh over 1.
// outerRate is the commit's effective server learning rate, with which a user may have made up for the weights.
func (w *WindowCheck) addCommit(commit *ledger.Commit, outerRate float64, l *ledger.Ledger, c *config.Config) (none finding.Finding) {
	policy, _ := c.Aggregate.Policy.(aggregate.FedFix)
	_, isUnbiased := c.Aggregate.Weights.(aggregate.Unbiased)
	isJudged := policy.Period() > 0 && isUnbiased
	if !isJudged || w.Warning != "" {
		return none
	}
	for _, u := range commit.Updates {
		w.Updates++
		if w.Updates == maxJudgedUpdates {
			w.Updates, w.HeavyUpdates = w.Updates/2, w.HeavyUpdates/2
		}
		weight, cycle := commit.Weight(u), l.Standing(u.Client).Cycle
		if !(weight*min(1, outerRate) > 1) || cycle <= policy.Period() {
			continue
		}
		w.HeavyUpdates++
		if w.Updates >= minJudgedUpdates && 2*w.HeavyUpdates > w.Updates {
			f := finding.New(finding.ShortWindow, finding.Evidence{
				"window": policy.Window, "version": commit.Version,
				"cycle": kind.Duration(roundTo3Digits(float64(cycle))), "weight": weight,
			}).Of(u.Client)
			w.Warning = f.String()
			return f
		}
	}
	return none
}
