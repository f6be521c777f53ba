package config

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"weir/aggregate"
	"weir/ledger"
)

// Rules returns the number of the rules that the run follows: the newest, unless UnderRules has
// chosen others.
func (c Config) Rules() ledger.Rules { return ledger.NewestRules - c.rulesAge }

// UnderRules returns the config of a run that began with the given rules, which this build must
// know. The rules also choose the data reader, the types of problem.args and what trainers do.
func (c Config) UnderRules(rules ledger.Rules) Config {
	next := c
	next.rulesAge = ledger.NewestRules - min(rules, ledger.NewestRules)
	if c.origin != nil && next.rulesAge != c.rulesAge {
		next.convertFreeValues(c.freeScalar())
	}
	return next
}

// rulesComment is the line of a run's config.yaml that names its rules. As a comment it is no
// setting, so earlier builds read the file, and a new run from it has the newest rules.
const rulesComment = "# The run began under rules %d.\n"

// RulesOf returns the rules of the run whose config.yaml has this text.
func RulesOf(text []byte) ledger.Rules {
	for line := range bytes.Lines(text) {
		var rules ledger.Rules
		if n, _ := fmt.Sscanf(string(line), rulesComment, &rules); n == 1 {
			return rules
		}
		if !bytes.HasPrefix(line, []byte("#")) {
			break
		}
	}
	if hasMarks(text) { // 0.2.0 wrote marks, and 0.1.0 did not
		return ledger.RulesV3
	}
	return ledger.FirstRules
}

// LoadRun is Load for the config.yaml of a run that is resumed. The result has the run's rules.
func LoadRun(path string, sets []string) (Config, error) {
	c, err := Load(path, sets)
	if err != nil {
		return c, err
	}
	text, err := ReadFile(path)
	return c.UnderRules(RulesOf(text)), err
}

// WithDefaultsOf returns the config that the release with the given rules made of the same file
// and settings. A sweep that this release began needs it to recognise its runs.
func (c Config) WithDefaultsOf(rules ledger.Rules) (Config, error) {
	c = c.UnderRules(rules)
	if rules != ledger.FirstRules || c.origin == nil { // no default has changed since 0.2.0
		return c, nil
	}
	given := maps.Clone(c.origin.given)
	given.addFirstPolicyDefaults(&c)
	resolved, _ := resolve(c.origin.file, given)
	given.addEarlierValues(resolved.choices())
	next := c.withSettings(given)
	return next, next.Validate()
}

// policyKeys are the keys of which any one turned the default policy off in 0.1.0.
var policyKeys = []string{
	"aggregate.kind", "aggregate.window", "aggregate.weights", "aggregate.weight_cap", "staleness.kind",
	"compress.feedback", "compress.memory", "outer.kind",
}

// addFirstPolicyDefaults adds what 0.1.0 derived differently for c, the config of s.
func (s settings) addFirstPolicyDefaults(c *Config) {
	if s["aggregate.memory"].text == "mean" || s["compress.memory"].text == "mean" {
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
		s[key] = setting{place: place{text: value}}
	}
}
