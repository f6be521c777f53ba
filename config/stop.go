package config

import (
	"slices"
	"strings"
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

// DifferencesExceptStop is like Differences, but ignores stop keys, which a resumed run may change.
func DifferencesExceptStop(run, own []byte) []string {
	return slices.DeleteFunc(Differences(run, own), func(line string) bool { return strings.HasPrefix(line, "stop.") })
}
