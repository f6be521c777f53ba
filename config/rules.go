package config

import "weir/ledger"

// Rules returns the semantics version that the run follows: the newest, unless UnderRules has
// selected an older one.
func (c Config) Rules() ledger.Rules { return ledger.NewestRules - c.semanticsVersionsBehind }

// UnderRules returns c with the given semantics version, which this build must support. The version
// also determines the data reader, and the tensors that trainers exchange.
func (c Config) UnderRules(rules ledger.Rules) Config {
	c.semanticsVersionsBehind = ledger.NewestRules - min(rules, ledger.NewestRules)
	return c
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

func (s settings) setIfMissing(key, value string) {
	if !s.has(key) {
		s[key] = setting{location: location{rawValue: value}}
	}
}
