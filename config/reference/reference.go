// Package reference generates the config reference: the documentation page, the JSON Schema for
// editors and the data for shell completion. All of it is derived from the structs of package
// config and the tables of kinds.
package reference

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"weir/config"
	"weir/kind"
)

// Key describes a config key. A key whose meaning depends on the kind has one entry per meaning.
type Key struct {
	Name     string   `json:"key"`
	Doc      string   `json:"doc"`
	Type     string   `json:"type"`
	Unit     string   `json:"unit,omitempty"`
	Range    string   `json:"range,omitempty"`
	Default  string   `json:"default,omitempty"`
	Options  []Option `json:"options,omitempty"`  // the allowed values
	Needs    string   `json:"needs,omitempty"`    // the key that decides whether this key has an effect
	Of       []string `json:"of,omitempty"`       // the values of Needs with which it has an effect
	Excludes []string `json:"excludes,omitempty"` // keys that cannot be set together with it
	Example  string   `json:"example,omitempty"`  // an example config that sets the key

	schemaEntry kind.Described
}

// Option is an allowed value.
type Option struct {
	Name   string   `json:"name"`
	Doc    string   `json:"doc,omitempty"`
	Brings []string `json:"brings,omitempty"` // implied defaults of other keys, each KEY=VALUE
}

// IsSection reports whether the key is a section, which has further keys.
func (k Key) IsSection() bool { return k.Type == sectionType }

const sectionType = "section"

// Meaning returns the key's description, prefixed with the kinds that have the key.
func (k Key) Meaning() string {
	if k.Needs == "" {
		return k.Doc
	}
	return strings.Join(k.Of, ", ") + ": " + k.Doc
}

// Keys lists all keys in the order of the config, with the defaults that a run gets.
func Keys() []Key {
	var keys []Key
	for _, d := range keysWithEffectiveDefaults() {
		if d.Chooser != "outer.schedule.kind" || !slices.Equal(d.Kinds, []string{"budget"}) { // only local.schedule accepts that kind
			keys = append(keys, newKey(d))
		}
	}
	for i, k := range keys {
		if !k.IsSection() {
			keys[i].Example = k.buildExample(keys)
		}
	}
	return keys
}

// Below returns the key called name and all keys within it. An empty name returns every key.
func Below(name string) []Key {
	return slices.DeleteFunc(Keys(), func(k Key) bool {
		return name != "" && k.Name != name && !strings.HasPrefix(k.Name, name+".")
	})
}

func newKey(d kind.Described) Key {
	k := Key{schemaEntry: d, Name: d.Name, Doc: d.Doc, Unit: d.Unit, Type: typeDescription(d.Type)}
	k.Needs, k.Of = enablingKeyAndValues(d)
	k.Of = slices.Clone(k.Of) // the schema is cached
	for _, name := range d.Options {
		k.Options = append(k.Options, Option{Name: name})
	}
	if l := d.List(); l != nil {
		for _, m := range l.Members {
			k.Options = append(k.Options, Option{m.Name, m.Doc, slices.Concat(m.Brings...)})
		}
	}
	if isNumber(d.Type) {
		k.Range = "must " + d.Range.String()
		if d.Most != "" {
			k.Range += ", and at most " + d.Most
		}
	}
	if d.AllowsAuto {
		k.Type += ", or auto"
	}
	for _, pair := range config.Rivals() {
		if i := slices.Index(pair[:], d.Name); i >= 0 {
			k.Excludes = append(k.Excludes, pair[1-i])
		}
	}
	if !d.IsSection() {
		k.Default = formatValue(d.Default)
	}
	return k
}

// typeDescription describes the valid values of a type in words.
func typeDescription(t reflect.Type) string {
	switch v, isText := reflect.New(t).Interface().(encoding.TextUnmarshaler); {
	case isText: // the parse error describes a valid value
		return strings.TrimPrefix(v.UnmarshalText([]byte("?")).Error(), "must be ")
	case kind.ListOf(t) != nil:
		return kind.ListOf(t).What
	case kind.IsSection(t):
		return sectionType
	case t.Kind() == reflect.Map:
		return "section with user-defined keys"
	case t.Kind() == reflect.Slice:
		return "list: each " + typeDescription(t.Elem())
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.String:
		return "text"
	case t.Kind() == reflect.Float64:
		return "number"
	}
	return "whole number"
}

// isNumber reports whether values of a type, or the elements of a list, are plain numbers.
func isNumber(t reflect.Type) bool {
	if t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	name := typeDescription(t)
	return name == "number" || name == "whole number"
}

// formatValue formats v as it is written in a config.
func formatValue(v reflect.Value) string {
	switch _, isText := v.Interface().(encoding.TextMarshaler); {
	case v.Kind() == reflect.Map:
		return "{}"
	case v.Kind() == reflect.Slice:
		return strings.ReplaceAll(kind.Text(v), " ", ", ")
	case v.CanFloat() && !isText:
		return fmt.Sprintf("%.4g", v.Float())
	}
	return kind.Text(v)
}

func parentKey(key string) string { return key[:max(0, strings.LastIndexByte(key, '.'))] }
