package config

import "weir/ledger"

// Rules returns the number of the rules that the run follows: the newest, unless UnderRules has
// chosen others.
func (c Config) Rules() ledger.Rules { return ledger.NewestRules - c.rulesAge }

// UnderRules returns the config of a run that began with the given rules, which this build must
// know. The rules also choose the data reader and what trainers do.
func (c Config) UnderRules(rules ledger.Rules) Config {
	c.rulesAge = ledger.NewestRules - min(rules, ledger.NewestRules)
	return c
}
