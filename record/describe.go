package record

import (
	"slices"
	"strings"

	"weir/config"
)

// addDescription adds the methods and choices of a run, given its config.yaml. The summary already
// has the guesses of the run's problem.
func (s *Summary) addDescription(storedConfig []byte) {
	if s.Methods != nil {
		return
	}
	if cfg, err := config.ParseStored(storedConfig); err == nil { // it may name a kind that only another build has
		d := cfg.DescribeRun()
		if s.Parameters > 0 && s.Parameters < cfg.Compress.MinParameters { // this model was sent exactly
			d.Methods = slices.DeleteFunc(d.Methods, func(m config.Method) bool { return strings.HasPrefix(m.Section, "compress") })
		}
		s.Methods, s.Choices = d.Methods, slices.Concat(d.Choices, s.Choices)
	}
}

// Emulated reports whether round durations followed the config, as they do in simulations and on
// workers that emulate.
func (l *Loaded) Emulated() bool {
	return l.Summary.Kind == "sim" || l.Summary.IsEmulated || l.findLocalEmulation().Speeds
}

// findLocalEmulation returns what weir up has emulated, which is nothing for any other run.
func (l *Loaded) findLocalEmulation() config.Emulation {
	if l.Summary.Kind == "sim" || !OnCluster(l.Dir) {
		return config.Emulation{}
	}
	cfg, err := config.ParseStored(l.Config)
	if err != nil {
		return config.Emulation{Speeds: true}
	}
	return cfg.LocalEmulation()
}

// HasEmulatedTimes reports whether a cluster's rounds or transfers took their times from the config.
func (l *Loaded) HasEmulatedTimes() bool {
	return l.Summary.IsEmulated || l.findLocalEmulation() != config.Emulation{}
}

// NameClock returns the label of the run's times: virtual time, emulated time or time.
func (l *Loaded) NameClock() string {
	switch {
	case l.Summary.Kind == "sim":
		return "virtual time"
	case l.HasEmulatedTimes():
		return "emulated time"
	}
	return "time"
}
