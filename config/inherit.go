package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"weir/kind"
	"weir/ledger"
)

// Inherit returns the config that a process uses to join a run that has already started. Run is
// the run's config, as stored in its log or folder.
//
// A key that the user did not set takes the run's value, so a changed default never locks a process
// out of its run. The error names an explicit key that conflicts with the run. The keys of a privacy
// section all count as set, because nodes must not be able to weaken a worker's guarantee.
//
// If only steerable keys conflict, the config beside the error is the one with which c resumes the run.
func (c Config) Inherit(run []byte, rules ledger.Rules) (Config, error) {
	next, err := c.inheritUnsetKeys(run, rules)
	if !c.Privacy.Enabled() || next.Privacy == c.Privacy {
		return next, err
	}
	own := next
	own.Privacy = c.Privacy
	return c.UnderRules(rules), errors.New(append(Differences(run, own.Shared()), "privacy: differs from the run's")[0])
}

func (c Config) inheritUnsetKeys(run []byte, rules ledger.Rules) (Config, error) {
	c = c.UnderRules(rules)
	differs := Differences(run, c.Shared())
	if len(differs) == 0 {
		return c, nil
	}
	stored, _ := readConfigSource(storedConfigName, run)
	if !c.isUnmodified() || len(stored.errs) > 0 {
		return c, errors.New(differs[0])
	}
	given := stored.values
	given.upgradeStoredConfig(storedConfigName)
	for _, d := range allKeys() {
		if isLocalResourceKey(d) {
			given.remove(d.Name)
		}
	}
	next := c.withDefaults(given)
	var conflict error
	if differs := Differences(run, next.Shared()); len(differs) > 0 {
		if conflict = errors.New(differs[0]); slices.ContainsFunc(differs, func(d string) bool { return !IsSteerable(d) }) {
			return c, conflict
		}
		given.removeSteerable() // a target that the run has reached would end it again
		next = c.withDefaults(given)
	}
	for _, u := range next.unusedKeys() {
		if c.origin.explicitSettings.demandsUse(u.Key) {
			return c, fmt.Errorf("%s: set here, and not used by the run's %s", u.Key, u.By)
		}
		given.remove(u.Key)
	}
	return next, cmp.Or(next.Validate(), conflict)
}

func (s settings) removeSteerable() {
	maps.DeleteFunc(s, func(key string, _ setting) bool { return IsSteerable(key + ":") })
}

// withDefaults adds c's explicit settings to the given ones, and resolves them.
func (c Config) withDefaults(given settings) Config {
	given.merge(&source{values: maps.Clone(c.origin.explicitSettings)}) // mutually exclusive keys were checked when c was loaded
	return c.withSettings(given)
}

// isUnmodified reports whether c was loaded and no Go program has modified it since. Otherwise it
// is unknown which of its values are explicit.
func (c Config) isUnmodified() bool {
	return c.origin != nil && bytes.Equal(c.withSettings(c.origin.explicitSettings).Shared(), c.Shared())
}

// isLocalResourceKey reports whether a key determines which program runs on a machine or which
// files it reads. Such keys are never inherited, because a remote machine must not control them.
func isLocalResourceKey(d kind.Described) bool {
	return d.IsLocated() || d.Type.Kind() == reflect.Map || slices.Contains(commandKeys, d.Name) ||
		slices.Contains([]string{"name", "problem.kind", "clients.digest"}, d.Name)
}

// withSettings resolves other settings for c's file. The result is not validated.
func (c Config) withSettings(given settings) Config {
	next, _ := resolve(c.origin.file, given)
	from := *c.origin
	from.explicitSettings = given
	next.origin, next.Clients.Machines, next.semanticsVersionsBehind = &from, c.Clients.Machines, c.semanticsVersionsBehind
	next.makePathsAbsolute() // cannot fail: the same paths were resolved for c
	return next
}
