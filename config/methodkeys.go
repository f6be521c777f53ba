package config

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"weir/kind"
)

// listMethods describes the run's algorithm. The keys' declarations decide what belongs to it (the tag
// method of kind.Key), so a new key or kind is described without an entry in this package.
func (c Config) listMethods() []Method {
	titles := c.listMethodTitles()
	all, omitted, isOfMethod := slices.Clone(titles), c.omittedKeys(), map[string]bool{}
	walked := c
	kind.Walk(reflect.ValueOf(&walked).Elem(), "", func(key string, k *kind.Key, v reflect.Value) {
		isOfMethod[key] = k.Method != "-" && (k.Method != "" || isOfMethod[parentKey(key)]) && !slices.Contains(omitted, key)
		if !isOfMethod[key] || k.IsSection() || !c.needsMention(key, v, titles) {
			return
		}
		section, name, _ := strings.Cut(key, ".")
		if rest, isDown := strings.CutPrefix(key, "compress.down."); isDown {
			section, name = "compress.down", rest
		}
		text := cmp.Or(strings.TrimPrefix(k.Method, "+"), name) + " " + formatMethodValue(v)
		if i := slices.IndexFunc(all, func(m Method) bool { return m.Section == section }); i >= 0 {
			all[i].Text += ", " + text
		} else {
			all = append(all, Method{section, section + ": " + text})
		}
	})
	return all
}

// needsMention reports whether a key has another value than it would have by default, and the title
// of its section would be the same with another value.
func (c Config) needsMention(key string, v reflect.Value, titles []Method) bool {
	others := settings{}
	if c.origin != nil {
		if !c.origin.explicitSettings.has(key) {
			return false
		}
		maps.Copy(others, c.origin.explicitSettings)
		others.remove(key)
	}
	without, _ := resolve("", others)
	usual, exists := kind.Lookup(reflect.ValueOf(without), key)
	if !exists || !usual.Type().AssignableTo(v.Type()) { // the key has brought its kind
		usual = reflect.Zero(v.Type())
	}
	if kind.Text(usual) == kind.Text(v) {
		return key == maxNormKey && c.BoundsSimulation() != without.BoundsSimulation()
	}
	if v.CanFloat() && !v.IsZero() { // a title may only show that the number is set
		usual = reflect.ValueOf(v.Float() / 2).Convert(v.Type())
	}
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(name string, _ *kind.Key, own reflect.Value) {
		if name == key && (usual.Kind() != reflect.Interface || !usual.IsNil()) {
			own.Set(usual)
		}
	})
	isOfOtherSection := func(m Method) bool { return !isKeyInSection(key, m.Section) }
	return slices.Equal(slices.DeleteFunc(slices.Clone(titles), isOfOtherSection),
		slices.DeleteFunc(c.listMethodTitles(), isOfOtherSection))
}

// maxMethodValueRunes is the length from which a value, such as a table of factors, is abbreviated.
const maxMethodValueRunes = 40

func formatMethodValue(v reflect.Value) string {
	text := kind.Text(v)
	switch value := v.Interface().(type) {
	case map[string]any:
		text = strings.TrimPrefix(fmt.Sprint(value), "map")
	case []string: // a command, whose folders differ between machines
		names := make([]string, len(value))
		for i, word := range value {
			names[i] = filepath.Base(word)
		}
		text = strings.Join(names, " ")
	}
	if len([]rune(text)) > maxMethodValueRunes {
		return fmt.Sprintf("%.*s... (%.3x)", maxMethodValueRunes/2, text, sha256.Sum256([]byte(text)))
	}
	return text
}
