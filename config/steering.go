package config

import (
	"strings"

	"weir/problem"
	"weir/schedule"
)

// RateChangesKey is the key in which a run records the learning rates that it was resumed with.
const RateChangesKey = "local.lr_changes"

// IsSteerable reports whether a line of Differences is about a key that a resumed run may change.
func IsSteerable(difference string) bool {
	return strings.HasPrefix(difference, "stop.") || strings.HasPrefix(difference, RateChangesKey+":")
}

// ReadRateChanges returns local.lr_changes of a resolved config, such as the one in a run's log.
func ReadRateChanges(resolved []byte) string {
	return readSource(storedConfigName, resolved).values[RateChangesKey].rawValue
}

// ListRateChanges returns the parsed LRChanges of a valid config.
func (l Local) ListRateChanges() schedule.Changes {
	all, _ := schedule.ParseChanges(l.LRChanges) //nolint:errcheck // checkRateChanges reports it
	return all
}

func (c *validator) checkRateChanges() {
	if c.Local.LRChanges == "" {
		return
	}
	_, err := schedule.ParseChanges(c.Local.LRChanges)
	c.require(err == nil, RateChangesKey, "%v", err)
}

// addRateChanges makes the changes a part of the schedule, so every problem that follows one follows them.
func (l Local) addRateChanges(r *problem.Run) {
	changes, factor := l.ListRateChanges(), r.Schedule
	if len(changes) == 0 {
		return
	}
	rate := func(version uint64) float64 { return factor.Of(changes.FindRate(l.LR, version), version) }
	r.ScheduledRate, r.Schedule = rate, func(version uint64) float64 { return rate(version) / l.LR }
}
