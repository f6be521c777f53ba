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
	s := readSource(written, resolved)
	r := decode(&only, written, s.given)
	return only.Stop, list(append(s.faults, r.faults...))
}

// DifferencesExceptStop is Differences without the stop conditions, which a resumed run may change.
func DifferencesExceptStop(run, own []byte) []string {
	return slices.DeleteFunc(Differences(run, own), func(line string) bool { return strings.HasPrefix(line, "stop.") })
}
