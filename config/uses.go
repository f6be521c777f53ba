package config

import (
	"reflect"
	"slices"
	"sync"

	"weir/kind"
)

// Use states that a key or section has an effect only with certain kinds. Keys without a Use always
// have one. Setting a key that has no effect is an error, since the run would silently ignore it.
type Use struct {
	Key string
	By  string   // the key that selects the kind
	For []string // the values of By with which Key has an effect
}

// Uses lists the keys that have an effect only with certain kinds.
func Uses() []Use { return slices.Clone(allKeyUses()) }

var allKeyUses = sync.OnceValue(func() []Use {
	var all []Use
	add := func(key, by string, kinds ...string) {
		if i := slices.IndexFunc(all, func(u Use) bool { return u.Key == key }); i >= 0 {
			all[i].For = append(all[i].For, kinds...)
		} else {
			all = append(all, Use{key, by, slices.Clone(kinds)})
		}
	}
	for _, d := range allKeys() {
		if d.Chooser != "" {
			add(d.Name, d.Chooser, d.Kinds...)
		}
		if l := d.List(); l != nil {
			for _, m := range l.Members {
				for _, key := range m.Uses {
					add(key, d.Name, m.Name)
				}
			}
		}
	}
	return slices.DeleteFunc(all, func(u Use) bool { // drop the keys that every kind uses
		return slices.ContainsFunc(allKeys(), func(d kind.Described) bool {
			return d.Name == u.By && d.List() != nil && len(u.For) == len(d.List().Members)
		})
	})
})

// unusedKeys lists the keys that have no effect with c's kinds. For an unused section it lists only
// the section, not its keys.
func (c Config) unusedKeys() []Use {
	chosen := c.selectedKinds()
	var all []Use
	for _, u := range allKeyUses() {
		inUnused := slices.ContainsFunc(all, func(above Use) bool { return isKeyInSection(u.Key, above.Key) })
		if !inUnused && !slices.Contains(u.For, chosen[u.By]) {
			all = append(all, u)
		}
	}
	return all
}

// Uses reports whether key has an effect with the kinds that c selects.
func (c Config) Uses(key string) bool {
	return !slices.ContainsFunc(c.unusedKeys(), func(u Use) bool { return key == u.Key || isKeyInSection(key, u.Key) })
}

// selectedKinds returns the values of the keys that can decide whether other keys have an effect.
func (c Config) selectedKinds() map[string]string {
	chosen := map[string]string{}
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(key string, k *kind.Key, v reflect.Value) {
		if v.Kind() == reflect.String || k.List() != nil {
			chosen[key] = kind.Text(v)
		}
	})
	return chosen
}

// removeKeysOfReplacedKinds removes the file's keys that became unused because --set replaced their
// kind, and reports whether there were any. Keys that were already unused in the file remain, and
// are reported as errors.
func (s settings) removeKeysOfReplacedKinds(c Config, file settings) bool {
	own, _ := resolve("", file)
	unusedInFile, removed := own.unusedKeys(), false
	for _, u := range c.unusedKeys() {
		p, set := s.find(u.Key)
		if !set || p.setFlagArgument != "" || slices.ContainsFunc(unusedInFile, func(o Use) bool { return o.Key == u.Key }) {
			continue
		}
		s.remove(u.Key)
		removed = true
	}
	return removed
}

// demandsUse reports whether a key is set to a value that must have an effect.
func (s settings) demandsUse(key string) bool { return s.has(key) && !s.isOptional(key) }

// isOptional reports whether a key's value may go unused. local.overlap: auto asks for overlap only where the problem has it.
func (s settings) isOptional(key string) bool { return key == overlapKey && s[key].rawValue == "auto" }

// checkUnusedKeys rejects keys that are set but have no effect.
func (c *validator) checkUnusedKeys() {
	if c.origin == nil {
		return
	}
	for _, u := range c.unusedKeys() {
		// With owned blocks, econtrol resolves to forget if its keys have their defaults, which may be written.
		isOfEControl := u.By == "compress.feedback" && c.origin.explicitSettings[u.By].rawValue == "econtrol" &&
			slices.Contains(u.For, "econtrol")
		if c.origin.explicitSettings.demandsUse(u.Key) && !isOfEControl {
			c.addError(c.keyToReport(u.Key), "needs %s %s, not %s", u.By, kind.Or(u.For), c.selectedKinds()[u.By])
		}
	}
}

// keyToReport returns the key that an error about key should name: key itself, or the first
// explicit key within that section.
func (c *validator) keyToReport(key string) string {
	if _, itself := c.origin.explicitSettings[key]; itself {
		return key
	}
	var set []string
	for k := range c.origin.explicitSettings {
		if isKeyInSection(k, key) {
			set = append(set, k)
		}
	}
	return slices.Min(set)
}
