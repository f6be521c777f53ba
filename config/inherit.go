package config

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"weir/kind"
	"weir/ledger"
)

// Inherit returns the config with which a process takes part in a run that has begun. Run is the
// run's config as its log or folder has it.
//
// A key that the user did not write takes the run's value, so a changed default never shuts a
// process out of its run. The error names a written key that disagrees.
func (c Config) Inherit(run []byte, rules ledger.Rules) (Config, error) {
	c = c.UnderRules(rules)
	differs := Differences(run, c.Shared())
	if len(differs) == 0 {
		return c, nil
	}
	stored := readSource(written, run)
	if !c.followsFromSettings() || len(stored.faults) > 0 {
		return c, errors.New(differs[0])
	}
	given := stored.given
	given.recall(written)
	for _, d := range allKeys() {
		if namesLocalResource(d) {
			given.forget(d.Name)
		}
	}
	given.add(&source{given: maps.Clone(c.origin.given)}) // its rivals were checked when c was loaded
	next := c.withSettings(given)
	if differs := Differences(run, next.Shared()); len(differs) > 0 {
		return c, errors.New(differs[0])
	}
	for _, u := range next.unused() {
		if c.origin.given.has(u.Key) {
			return c, fmt.Errorf("%s: set here, and not used by the run's %s", u.Key, u.By)
		}
		given.forget(u.Key)
	}
	return next, next.Validate()
}

// followsFromSettings reports whether c was loaded, and no Go program has changed it since. Else
// it is unknown which of its values were chosen.
func (c Config) followsFromSettings() bool {
	return c.origin != nil && bytes.Equal(c.withSettings(c.origin.given).Shared(), c.Shared())
}

// namesLocalResource reports whether a key says which program runs on a machine, or which of its
// files are read. Such keys are never inherited: another machine must not choose them.
func namesLocalResource(d kind.Described) bool {
	return d.IsLocated() || d.Type.Kind() == reflect.Map ||
		slices.Contains([]string{"name", "problem.kind", "problem.command", "aggregate.command", "clients.digest"}, d.Name)
}

// withSettings returns the config of other settings for c's file. It is not validated.
func (c Config) withSettings(given settings) Config {
	next, _ := resolve(c.origin.file, given)
	from := *c.origin
	from.given = given
	next.origin, next.Clients.Machines, next.rulesAge = &from, c.Clients.Machines, c.rulesAge
	next.convertFreeValues(scalar)
	next.locate() // c has the same paths, so none fails
	return next
}
