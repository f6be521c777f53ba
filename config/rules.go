package config

import (
	"maps"
	"slices"

	"weir/aggregate"
	"weir/internal/semantics"
	"weir/ledger"
)

// Rules returns the semantics version that the run follows: the newest, unless UnderRules has
// selected an older one.
func (c Config) Rules() ledger.Rules { return ledger.NewestRules - c.semanticsVersionsBehind }

// UnderRules returns c with the given semantics version, which this build must support. The version
// also determines the data reader, the types in problem.args and the behaviour of trainers.
func (c Config) UnderRules(rules ledger.Rules) Config {
	next := c
	next.semanticsVersionsBehind = ledger.NewestRules - min(rules, ledger.NewestRules)
	if c.origin != nil && next.semanticsVersionsBehind != c.semanticsVersionsBehind {
		next.convertFreeFormValues(c.freeFormParser())
	}
	return next
}

// RulesOf returns the semantics version of a run, given the text of its config.yaml. A new run from
// that file uses the newest version.
func RulesOf(text []byte) ledger.Rules {
	_, stored := readConfigSource(storedConfigName, text)
	return stored.rules
}

// LoadRun loads the config.yaml of a run to resume. The result keeps the run's semantics version.
func LoadRun(path string, sets []string) (Config, error) {
	c, err := Load(path, sets)
	if err != nil {
		return c, err
	}
	text, err := ReadFile(path)
	return c.UnderRules(RulesOf(text)), err
}

// WithDefaultsOf resolves c's explicit settings with the defaults of the release that had the given
// semantics version. A sweep started by that release needs this to recognise its runs.
func (c Config) WithDefaultsOf(rules ledger.Rules) (Config, error) {
	c = c.UnderRules(rules)
	if semantics.Has(rules, semantics.LimitedReuse) || c.origin == nil {
		return c, nil
	}
	given := maps.Clone(c.origin.explicitSettings)
	if !semantics.Has(rules, semantics.PolicyOnlyByKind) {
		given.addFirstPolicyDefaults(&c)
		resolved, _ := resolve(c.origin.file, given)
		given.addLegacyValues(resolved.selectedKinds())
	} else {
		given.addV3Defaults(&c)
	}
	if resolved, _ := resolve(c.origin.file, given); resolved.hasAdaptiveMemory() {
		given.setIfMissing("aggregate.fresh", "0.5")
		given.setIfMissing("selection.kind", "random")
	}
	next := c.withSettings(given)
	return next, next.Validate()
}

// policyKeys lists the keys that disabled the default policy in release 0.1.0, if any was set.
var policyKeys = []string{
	"aggregate.kind", "aggregate.window", "aggregate.weights", "aggregate.weight_cap", "staleness.kind",
	"compress.feedback", "compress.memory", "outer.kind",
}

// addFirstPolicyDefaults adds the defaults that release 0.1.0 derived differently. C is s,
// resolved.
func (s settings) addFirstPolicyDefaults(c *Config) {
	if s["aggregate.memory"].rawValue == "mean" || s["compress.memory"].rawValue == "mean" {
		return
	}
	chosen := slices.DeleteFunc(slices.Clone(policyKeys), func(key string) bool { return !s.has(key) })
	if _, rounds := c.Aggregate.Policy.(aggregate.FedAvg); rounds && len(chosen) > 1 {
		s.setIfMissing("aggregate.memory", "none")
	}
	if len(chosen) > 0 {
		s.setIfMissing("aggregate.kind", "fedfix")
	}
	if s.has("aggregate.weights") {
		s.setIfMissing("staleness.kind", "constant")
	}
}

func (s settings) setIfMissing(key, value string) {
	if !s.has(key) {
		s[key] = setting{location: location{rawValue: value}}
	}
}
