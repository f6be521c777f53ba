package replica

import (
	"weir/config"
	"weir/internal/finding"
	"weir/vec"
)

// steerableSettings are the settings that a Resume entry may change.
type steerableSettings struct {
	stop        config.Stop
	rateChanges string
}

func selectSteerable(c *config.Config) steerableSettings {
	return steerableSettings{c.Stop, c.Local.LRChanges}
}

// WarnOfLateRates corrects the record of a run that resumes with other learning rates for rounds that have already
// begun, as when its log was ahead of its tables. earlierConfig is the resolved config with which they began.
func WarnOfLateRates[T vec.Float](r *Run[T], earlierConfig []byte) {
	own, earlier := r.config.Local, config.Local{LRChanges: config.ReadRateChanges(earlierConfig)}
	first, version := own.ListRateChanges().FindFirstDifference(own.LR, earlier.ListRateChanges()), r.Ledger.Version()
	if first < version || first == version && r.Ledger.Started() && r.Ledger.Stopped() == "" {
		evidence := finding.Evidence{"key": config.RateChangesKey, "stated": first}
		r.Journal.raiseFinding(finding.New(finding.LateRate, evidence).About(nameVersion(version)))
	}
}
