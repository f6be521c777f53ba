package config

import (
	"bytes"
	"path/filepath"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"

	"weir/kind"
)

// written is the name of the configs that weir writes. In one of an earlier build, keys may have no
// effect any more.
const written = "config.yaml"

// recall gives keys that weir did not have when it wrote a config the value that they stand for
// there. It reports whether s is such a config, which has all choices.
func (s settings) recall(path string) bool {
	if filepath.Base(path) != written {
		return false
	}
	for _, key := range []string{"name", "seed", "aggregate.kind", "staleness.kind", "selection.kind", "outer.kind"} {
		if !s.has(key) {
			return false
		}
	}
	choices := map[string]string{}
	for key, own := range s {
		choices[key] = own.text
	}
	s.addEarlierValues(choices)
	return true
}

// addEarlierValues sets the missing keys of the chosen kinds to what weir did before it had them.
func (s settings) addEarlierValues(choices map[string]string) {
	for _, d := range allKeys() {
		if d.Before != "" && slices.Contains(d.Kinds, choices[d.Chooser]) {
			s.setIfMissing(d.Name, d.Before)
		}
	}
}

// drop removes the unused keys of a file, not those of --set, and reports whether there were any.
func (s settings) drop(unused []Use) (found bool) {
	for _, u := range unused {
		if at, set := s.find(u.Key); set && at.set == "" {
			s.forget(u.Key)
			found = true
		}
	}
	return found
}

// hasMarks reports whether a text marks defaults (Config.Written). Lines of comments may come
// first.
func hasMarks(text []byte) bool {
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); string(line) == marks || !bytes.HasPrefix(line, []byte("#")) {
			return string(line) == marks
		}
	}
	return false
}

// unmarked returns the settings of a file that were chosen: those without a mark, and those that
// are no defaults here. Somebody has changed these, or the build that wrote them had other
// defaults.
func (s settings) unmarked(path string) settings {
	chosen := settings{}
	for key, own := range s {
		section, _ := free(key)
		if own.node != nil && own.node.LineComment != mark && (own.node.Kind != yaml.MappingNode || section != "") {
			chosen[key] = own
		}
	}
	if chosen.has("clients.file") {
		delete(s, "clients.count") // as many as there are machines
	}
	c, _ := resolve(path, s)
	s.complete(path, c, chosen)
	return chosen
}

// forgetDefaults prepares a file without marks that an earlier build wrote, such as a run's
// config.yaml, for another kind that --set chooses. It removes the values that are defaults there.
// Else the new kind would have the defaults of the old one. File has the settings of the file
// alone.
func (s settings) forgetDefaults(path string, text []byte, file settings) {
	chooses := slices.ContainsFunc(allKeys(), func(d kind.Described) bool { return d.List() != nil && s[d.Name].set != "" })
	if !chooses {
		return
	}
	c, _ := resolve(path, file)
	if !c.namesEverything(text) {
		return
	}
	chosen := settings{}
	added := file.complete(path, c, chosen)
	for _, key := range added { // some follow from one that came later
		chosen.forget(key)
		if len(file.missing(path, c, chosen)) > 0 {
			chosen.take(key, file)
		}
	}
	for key, at := range s {
		if at.set == "" && !chosen.has(key) {
			delete(s, key)
		}
	}
}

// namesEverything reports whether text has the values of c as weir writes them. A file of an
// earlier build lacks some newer keys.
func (c Config) namesEverything(text []byte) bool {
	own, err := Flatten(text)
	all, wrong := Flatten(c.YAML())
	if err != nil || wrong != nil {
		return false
	}
	for _, s := range own {
		if !slices.Contains(all, s) {
			return false
		}
	}
	released, err := Flatten(c.Shared())
	const newer = 3 // keys that even the last release added to those of earlier builds
	return err == nil && len(own)+newer >= len(released)
}

// complete adds settings to chosen until c, the config of s, follows from them. It returns their
// keys.
func (s settings) complete(path string, c Config, chosen settings) (added []string) {
	for keys := s.missing(path, c, chosen); len(keys) > 0; keys = s.missing(path, c, chosen) {
		added = append(added, keys[0])
		chosen.take(keys[0], s)
	}
	return added
}

// missing lists the keys in which c, the config of s, differs from that of chosen.
func (s settings) missing(path string, c Config, chosen settings) []string {
	d, _ := resolve(path, chosen)
	return slices.DeleteFunc(differences(c, d), func(key string) bool { return chosen.has(key) || !s.has(key) })
}

// take takes over a key, and everything below it.
func (s settings) take(key string, from settings) {
	for k, at := range from {
		if k == key || below(k, key) {
			s[k] = at
		}
	}
}

// differences lists the keys in which two configs differ.
func differences(c, d Config) (keys []string) {
	values := map[string]any{}
	kind.Walk(reflect.ValueOf(&d).Elem(), "", func(key string, _ *kind.Key, v reflect.Value) { values[key] = v.Interface() })
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(key string, k *kind.Key, v reflect.Value) {
		if !k.IsSection() && !reflect.DeepEqual(v.Interface(), values[key]) {
			keys = append(keys, key)
		}
	})
	return keys
}
