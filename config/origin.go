package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"weir/kind"
)

// cause says why a setting is implied. Every rule that implies a setting needs one.
type cause struct {
	reason string // follows the word "because", and names the keys that decide
	// isRoutine leaves the cause to config.yaml: the run's methods show the value, or the value only
	// repeats another key.
	isRoutine bool
}

// newCause returns a cause that a run announces.
func newCause(reason string) cause { return cause{reason: reason} }

// newRoutineCause returns a cause that only config.yaml states.
func newRoutineCause(reason string) cause { return cause{reason: reason, isRoutine: true} }

// impliedDefaults collects the defaults that depend on other keys.
type impliedDefaults struct{ explicit, implied settings }

// addImpliedSettings adds a group of defaults, each KEY=VALUE. The whole group is skipped if its
// first key already has a different value, whether explicit or implied.
func (d impliedDefaults) addImpliedSettings(why cause, sets ...string) {
	for i, set := range sets {
		key, value, _ := strings.Cut(set, "=")
		own, known := d.explicit[key]
		if !known {
			own, known = d.implied[key]
		}
		switch {
		case !known && !d.explicit.has(key):
			d.implied[key] = setting{location: location{rawValue: value}, cause: why}
		case i == 0 && own.rawValue != value:
			return
		}
	}
}

// tracedSetting is a setting with its origin, and with whether a run announces it.
type tracedSetting struct {
	kind.ResolvedSetting
	isRoutine bool
}

// ResolvedSettings lists every key that has an effect, with its value and the origin of that value.
// The default policy has the value adaptive.
func (c Config) ResolvedSettings() (all []kind.ResolvedSetting) {
	for _, s := range c.traceSettings() {
		all = append(all, s.ResolvedSetting)
	}
	return all
}

func (c Config) traceSettings() (all []tracedSetting) {
	var explicit settings
	if c.origin != nil {
		explicit = c.origin.explicitSettings
	}
	implied, omitted := c.deriveDefaults(explicit), c.omittedKeys()
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(key string, k *kind.Key, v reflect.Value) {
		if k.IsSection() || slices.ContainsFunc(omitted, func(o string) bool { return key == o || isKeyInSection(key, o) }) {
			return
		}
		s := tracedSetting{ResolvedSetting: kind.ResolvedSetting{Key: key, Value: c.formatValue(key, v), Origin: kind.OriginDefault}}
		if rule, isImplied := implied[key]; isImplied {
			s.Origin, s.Reason, s.isRoutine = kind.OriginImplied, rule.cause.reason, rule.cause.isRoutine
		} else if why := explicit[key].cause.reason; why != "" {
			s.Origin, s.Reason = kind.OriginImplied, why
		} else if explicit[key].fromMachinesFile {
			s.Origin, s.Reason, s.isRoutine = kind.OriginImplied, "clients.file lists that many", true
		} else if key == "compress.feedback" && explicit[key].rawValue == "none" && s.Value != "none" {
			s.Origin, s.Reason = kind.OriginImplied, "aggregate.memory is mean and needs it, although nothing is compressed"
		} else if key == "compress.feedback" && explicit[key].rawValue == "econtrol" && s.Value == "forget" {
			s.Origin, s.Reason = kind.OriginImplied, blockEControlReason
		} else if explicit.has(key) {
			s.Origin = kind.OriginWritten
		}
		if args, isFreeForm := v.Interface().(map[string]any); isFreeForm {
			all = appendFreeFormSettings(all, s, args)
		} else {
			all = append(all, s)
		}
	})
	return all
}

// formatValue returns the value of a key as people should read it.
func (c Config) formatValue(key string, v reflect.Value) string {
	switch {
	case key == "aggregate.kind" && c.Ledger().IsAdaptive():
		return "adaptive"
	case key == maxNormKey && c.origin != nil && c.origin.isUnboundedSimulation:
		return "0"
	case key == overlapKey && c.Local.HasAutoOverlap():
		return "auto"
	}
	return kind.Text(v)
}

// appendFreeFormSettings appends a setting for each value in a free-form section.
func appendFreeFormSettings(all []tracedSetting, section tracedSetting, values map[string]any) []tracedSetting {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		s := section
		s.Key, s.Value = section.Key+"."+name, fmt.Sprint(values[name])
		if inner, isSection := values[name].(map[string]any); isSection {
			all = appendFreeFormSettings(all, s, inner)
		} else {
			all = append(all, s)
		}
	}
	return all
}
