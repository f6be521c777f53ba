package config

import (
	"path/filepath"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"

	"weir/kind"
)

// storedConfigName is the file name of the config that weir stores in a run folder. One that an
// older build wrote may contain keys that no longer have an effect.
const storedConfigName = "config.yaml"

// upgradeStoredConfig adds the legacy values of the keys that did not exist when weir stored the
// config. It reports whether s is a stored config, recognised by its name and by having all kinds.
func (s settings) upgradeStoredConfig(path string) bool {
	if filepath.Base(path) != storedConfigName || !s.hasAllKinds() {
		return false
	}
	choices := map[string]string{}
	for key, own := range s {
		choices[key] = own.rawValue
	}
	s.addLegacyValues(choices)
	return true
}

func (s settings) hasAllKinds() bool {
	keys := []string{"name", "seed", "aggregate.kind", "staleness.kind", "selection.kind", "outer.kind"}
	return !slices.ContainsFunc(keys, func(key string) bool { return !s.has(key) })
}

// isResolved reports whether weir has written the settings, since people do not write all of these keys.
func (s settings) isResolved() bool { return s.hasAllKinds() && s.has("coordinator.checkpoint_every") }

// addLegacyValues sets the missing keys of the selected kinds to the behaviour that predates them.
func (s settings) addLegacyValues(choices map[string]string) {
	for _, d := range allKeys() {
		if d.Before != "" && slices.Contains(d.Kinds, choices[d.Chooser]) {
			s.setIfMissing(d.Name, d.Before)
		}
	}
}

// removeUnusedKeys removes the unused keys that came from the file, and reports whether there were
// any.
func (s settings) removeUnusedKeys(unused []Use) (found bool) {
	for _, u := range unused {
		if at, set := s.find(u.Key); set && at.setFlagArgument == "" && !s.isOptional(u.Key) {
			s.remove(u.Key)
			found = true
		}
	}
	return found
}

// explicitSettings returns the settings of a stored file that count as explicit: those that are not
// among its defaults, and defaults that differ from this build's. The latter were edited, or written
// by a build with other defaults.
func (s settings) explicitSettings(path string, defaults []string) settings {
	chosen := settings{}
	for key, own := range s {
		section, _ := splitFreeFormKey(key)
		if own.node != nil && !slices.Contains(defaults, key) && (own.node.Kind != yaml.MappingNode || section != "") {
			chosen[key] = own
		}
	}
	if chosen.has("clients.file") {
		delete(s, "clients.count") // the count follows from the number of machines
	}
	c, r := resolve(path, s)
	for key, isParsed := range r.parsedOK {
		if !isParsed { // loading must report an invalid edit
			chosen.copyKey(listIndexPattern.ReplaceAllString(key, ""), s)
		}
	}
	s.addRequiredKeys(path, c, chosen)
	return chosen
}

// removeStoredDefaults handles a --set that selects another kind in a config that an older build
// stored without marks. It removes the values that were only defaults there, because the new kind
// would otherwise inherit the old kind's defaults. File holds the settings of the file alone.
func (s settings) removeStoredDefaults(path string, text []byte, file settings) {
	chooses := slices.ContainsFunc(allKeys(), func(d kind.Described) bool { return d.List() != nil && s[d.Name].setFlagArgument != "" })
	if !chooses {
		return
	}
	c, _ := resolve(path, file)
	if !c.hasAllKeysWrittenIn(text) {
		return
	}
	chosen := settings{}
	added := file.addRequiredKeys(path, c, chosen)
	for _, key := range added { // drop the keys that a key added later already implies
		chosen.remove(key)
		if len(file.missingKeys(path, c, chosen)) > 0 {
			chosen.copyKey(key, file)
		}
	}
	for key, at := range s {
		if at.setFlagArgument == "" && !chosen.has(key) {
			delete(s, key)
		}
	}
}

// hasAllKeysWrittenIn reports whether text lists the values of c as weir would write them. It
// tolerates a few missing keys, which files from older builds lack.
func (c Config) hasAllKeysWrittenIn(text []byte) bool {
	own, err := Flatten(text)
	all, allErr := Flatten(c.YAML())
	if err != nil || allErr != nil {
		return false
	}
	for _, s := range own {
		if !slices.Contains(all, s) {
			return false
		}
	}
	released, err := Flatten(c.Shared())
	const maxMissingKeys = 3 // the number of keys that even the last release added to those of earlier builds
	return err == nil && len(own)+maxMissingKeys >= len(released)
}

// addRequiredKeys copies settings from s to chosen until chosen resolves to c, the config of s. It
// returns the copied keys.
func (s settings) addRequiredKeys(path string, c Config, chosen settings) (added []string) {
	for keys := s.missingKeys(path, c, chosen); len(keys) > 0; keys = s.missingKeys(path, c, chosen) {
		added = append(added, keys[0])
		chosen.copyKey(keys[0], s)
	}
	return added
}

// missingKeys lists the keys of s that chosen lacks, and in which it resolves differently from c.
func (s settings) missingKeys(path string, c Config, chosen settings) []string {
	d, _ := resolve(path, chosen)
	return slices.DeleteFunc(differingKeys(c, d), func(key string) bool { return chosen.has(key) || !s.has(key) })
}

// copyKey copies a key, and every key below it, from another set of settings.
func (s settings) copyKey(key string, from settings) {
	for k, at := range from {
		if k == key || isKeyInSection(k, key) {
			s[k] = at
		}
	}
}

// differingKeys lists the keys whose values differ between two configs.
func differingKeys(c, d Config) (keys []string) {
	values := map[string]any{}
	kind.Walk(reflect.ValueOf(&d).Elem(), "", func(key string, _ *kind.Key, v reflect.Value) { values[key] = v.Interface() })
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(key string, k *kind.Key, v reflect.Value) {
		if !k.IsSection() && !reflect.DeepEqual(v.Interface(), values[key]) {
			keys = append(keys, key)
		}
	})
	return keys
}
