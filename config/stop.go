package config

import (
	"slices"

	"weir/internal/ending"
)

// StopOf returns the stop conditions of a resolved config, such as the one in a run's log.
func StopOf(resolved []byte) (Stop, error) {
	var only struct {
		Stop Stop `yaml:"stop"`
	}
	s := readSource(storedConfigName, resolved)
	r := decode(&only, storedConfigName, s.values)
	return only.Stop, joinErrors(append(s.errs, r.errs...))
}

// DifferencesExceptStop is like Differences, but ignores the stop keys and local.lr_changes, which
// a resumed run may change.
func DifferencesExceptStop(run, own []byte) []string {
	return slices.DeleteFunc(Differences(run, own), IsSteerable)
}

// MaxUpdates returns the number of committed updates at which stop.rounds ends the run, or 0.
func (c Config) MaxUpdates() uint64 { return uint64(c.Stop.Rounds) * uint64(c.CountContributors()) }

// IsStopCondition reports whether a run's stop reason is the name of a key in the section stop.
func IsStopCondition(reason string) bool { return ending.Reason(reason).IsStopCondition() }
