package config

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"go.yaml.in/yaml/v4"

	"weir/internal/near"
	"weir/kind"
)

// reader fills a struct with settings.
type reader struct {
	file   string
	given  settings
	taken  map[string]bool // by key of the struct: whether its setting could be read
	free   []string        // keys of sections that take anything
	faults []error
}

// decode fills the struct that root points to. Keys that the struct lacks are reported by unknown.
func decode(root any, file string, given settings) *reader {
	r := &reader{file: file, given: given, taken: map[string]bool{}}
	r.fill(reflect.ValueOf(root).Elem(), "")
	return r
}

func (r *reader) fill(v reflect.Value, section string) {
	kind.Walk(v, section, func(key string, k *kind.Key, v reflect.Value) { r.into(v, key, k) })
}

// into reads the setting of key, if there is one, into v.
func (r *reader) into(v reflect.Value, key string, k *kind.Key) {
	if s, given := r.given[key]; given {
		r.read(v, key, k, s)
	}
}

func (r *reader) read(v reflect.Value, key string, k *kind.Key, s setting) {
	err := r.value(v, key, k, &s)
	r.taken[key] = err == nil
	if err != nil {
		r.faults = few(r.faults, s.fault(r.file, key, err))
	}
}

// value reads a setting into v. Its error describes a valid value.
func (r *reader) value(v reflect.Value, key string, k *kind.Key, s *setting) error {
	isMap, isList := false, false
	if n := s.node; n != nil {
		isMap, isList = n.Kind == yaml.MappingNode, n.Kind == yaml.SequenceNode
		if err := refuse(n); err != nil {
			s.text = ""
			return err
		}
		if n.Kind == yaml.ScalarNode && !quoted(n) && scalar(n.Value) == nil {
			s.text = ""
			return errors.New("has no value")
		}
	}
	switch {
	case kind.IsSection(v.Type()):
		if !isMap {
			return fmt.Errorf("must be a section with the keys %s", strings.Join(names(v.Type()), ", "))
		}
	case v.Kind() == reflect.Map:
		if !isMap {
			return errors.New("must be a section such as {depth: 3}")
		}
		r.free = append(r.free, key)
		if all, err := anything(s.node); err == nil { // else the source has told
			v.Set(reflect.ValueOf(all))
		}
	case v.Kind() == reflect.Slice, v.Kind() == reflect.Array:
		if !isList {
			return fmt.Errorf("must be a list such as %s", cmp.Or(k.Example, "[1, 2]"))
		}
		return r.list(v, key, k, *s)
	case isMap || isList:
		return errors.New("must be a single value, not a list or a section")
	default:
		err := readScalar(v, s.text, s.node != nil && quoted(s.node))
		if err != nil && v.Kind() == reflect.Float64 && k.Unit != "" {
			err = fmt.Errorf("%w of %s", err, k.Unit)
		}
		return err
	}
	return nil
}

func (r *reader) list(v reflect.Value, key string, k *kind.Key, s setting) error {
	n := len(s.node.Content)
	items := v
	if v.Kind() == reflect.Slice {
		items = reflect.MakeSlice(v.Type(), n, n)
	} else if n > v.Len() {
		return fmt.Errorf("must be a list of at most %d", v.Len())
	}
	for i := range n {
		name := fmt.Sprintf("%s[%d]", key, i)
		r.read(items.Index(i), name, k, s.element(i))
		if kind.IsSection(v.Type().Elem()) {
			r.fill(items.Index(i), name)
		}
	}
	v.Set(items)
	return nil
}

// unknown adds a fault for every key that is not in the schema. An unknown section is one fault.
func (r *reader) unknown(s schema) {
	over := map[string]bool{} // keys below these are skipped
	for _, key := range slices.Sorted(maps.Keys(r.given)) {
		taken, met := r.taken[key]
		switch {
		case over[parent(key)] || met && !taken || slices.Contains(r.free, key):
			over[key] = true
		case !met && !s.has(key):
			over[key] = true
			at := r.given[key].place
			at.text = "" // the value is not to blame
			r.faults = few(r.faults, at.fault(r.file, key, errors.New(s.suggest(key))))
			if len(r.faults) == maxFaults {
				return
			}
		}
	}
}

func names(section reflect.Type) []string {
	var names []string
	for _, k := range kind.Keys(section) {
		names = append(names, k.Name)
	}
	return names
}

// schema lists all keys of a struct, of all kinds.
type schema []kind.Described

// Describe lists every key of a config with its default, and the kinds that have it.
func Describe() []kind.Described { return slices.Clone(allKeys()) }

// Suggest says what is wrong with an unknown key, and suggests a known one.
func Suggest(key string) string { return allKeys().suggest(key) }

// allKeys is the schema of a config.
var allKeys = sync.OnceValue(func() schema { return kind.Describe(plain()) })

// index matches the index of a list's element in a key.
var index = regexp.MustCompile(`\[\d+\]`)

func (s schema) has(key string) bool {
	key = index.ReplaceAllString(key, "")
	return slices.ContainsFunc(s, func(d kind.Described) bool { return d.Name == key })
}

// names lists the keys of a section, without its name.
func (s schema) names(section string) []string {
	var names []string
	for _, d := range s {
		if name := d.Key.Name; kind.Join(section, name) == d.Name && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// suggest suggests a key for an unknown one: the nearest in its section, the same name in another
// section, or else all keys of its section.
func (s schema) suggest(key string) string {
	for above := parent(key); above != ""; above = parent(above) {
		if !s.has(above) {
			key = above
		}
	}
	section := index.ReplaceAllString(parent(key), "")
	name := strings.TrimPrefix(key[len(parent(key)):], ".")
	known := s.names(section)
	if len(known) == 0 {
		return fmt.Sprintf("unknown key; %s has no keys below it", section)
	}
	if near, ok := near.Of(name, known); ok {
		return fmt.Sprintf("unknown key (did you mean %s?)", near)
	}
	for _, d := range s {
		if d.Key.Name == name {
			return fmt.Sprintf("unknown key here (did you mean %s?)", d.Name)
		}
	}
	if section == "" {
		section = "the file"
	}
	return fmt.Sprintf("unknown key; %s has %s", section, strings.Join(slices.Sorted(slices.Values(known)), ", "))
}

// field finds the value of key in v, a struct. Elements of lists have no key here.
func field(v reflect.Value, key string) (found reflect.Value, ok bool) {
	if v, ok = kind.Lookup(v, key); ok {
		found = reflect.New(v.Type()).Elem()
		found.Set(v)
	}
	return found, ok
}

// readScalar reads text into v, which is addressable. The error describes a valid value.
func readScalar(v reflect.Value, text string, quoted bool) error {
	if l := kind.ListOf(v.Type()); l != nil {
		m, ok := l.Find(text)
		if !ok {
			return errors.New(oneOf(text, l.Names()))
		}
		v.Set(m.Default)
		return nil
	}
	if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		return u.UnmarshalText([]byte(text))
	}
	if quoted && v.Kind() != reflect.String && readScalar(reflect.New(v.Type()).Elem(), text, false) == nil {
		return fmt.Errorf("must stand without quotes")
	}
	bits := 0
	if v.Kind() != reflect.String && v.Kind() != reflect.Bool {
		bits = v.Type().Bits()
	}
	switch {
	case v.Kind() == reflect.String:
		if strings.ContainsFunc(text, unicode.IsControl) {
			return fmt.Errorf("must be one line of text")
		}
		v.SetString(text)
		return nil
	case v.Kind() == reflect.Bool:
		if b, is := scalar(text).(bool); is && !quoted {
			v.SetBool(b)
			return nil
		}
		return fmt.Errorf("must be true or false")
	case v.CanFloat():
		n, err := strconv.ParseFloat(strings.Replace(text, ".inf", "inf", 1), bits)
		if err == nil && !quoted {
			v.SetFloat(n)
			return nil
		}
		return fmt.Errorf("must be a number")
	case v.CanInt():
		n, err := strconv.ParseInt(whole(text), 10, bits)
		if err == nil && !quoted {
			v.SetInt(n)
			return nil
		}
		return fmt.Errorf("must be a whole number")
	default: // CanUint
		n, err := strconv.ParseUint(whole(text), 10, bits)
		if err == nil && !quoted {
			v.SetUint(n)
			return nil
		}
		return fmt.Errorf("must be a whole number that is not negative")
	}
}
