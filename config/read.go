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
	"time"
	"unicode"

	"go.yaml.in/yaml/v4"

	"weir/internal/near"
	"weir/kind"
)

// decoder fills a struct from settings.
type decoder struct {
	file         string
	values       settings
	parsedOK     map[string]bool // for each struct key that has a setting: whether it was parsed successfully
	freeFormKeys []string        // the free-form sections that were decoded
	errs         []error
}

// decode fills the struct that root points to. Call checkUnknownKeys to report keys that it lacks.
func decode(root any, file string, given settings) *decoder {
	r := &decoder{file: file, values: given, parsedOK: map[string]bool{}}
	r.decodeStruct(reflect.ValueOf(root).Elem(), "")
	return r
}

func (r *decoder) decodeStruct(v reflect.Value, section string) {
	kind.Walk(v, section, func(key string, k *kind.Key, v reflect.Value) { r.decodeKey(v, key, k) })
}

// decodeKey decodes the setting of key into v, if the key is set.
func (r *decoder) decodeKey(v reflect.Value, key string, k *kind.Key) {
	if s, given := r.values[key]; given {
		r.decodeAndRecord(v, key, k, s)
	}
}

func (r *decoder) decodeAndRecord(v reflect.Value, key string, k *kind.Key, s setting) {
	err := r.decodeValue(v, key, k, &s)
	r.parsedOK[key] = err == nil
	if err != nil {
		r.errs = appendErrorUpToLimit(r.errs, s.newError(r.file, key, err))
	}
}

// decodeValue decodes a setting into v. Its error describes a valid value.
func (r *decoder) decodeValue(v reflect.Value, key string, k *kind.Key, s *setting) error {
	isMap, isList := false, false
	if n := s.node; n != nil {
		isMap, isList = n.Kind == yaml.MappingNode, n.Kind == yaml.SequenceNode
		if err := checkPlainNode(n); err != nil {
			s.rawValue = ""
			return err
		}
		if n.Kind == yaml.ScalarNode && !isQuoted(n) && parseScalar(n.Value) == nil {
			s.rawValue = ""
			return errors.New("has no value")
		}
	}
	switch {
	case kind.IsSection(v.Type()):
		if !isMap {
			return fmt.Errorf("must be a section with the keys %s", strings.Join(keyNames(v.Type()), ", "))
		}
	case v.Kind() == reflect.Map:
		if !isMap {
			return errors.New("must be a section such as {depth: 3}")
		}
		r.freeFormKeys = append(r.freeFormKeys, key)
		if all, err := decodeAny(s.node); err == nil { // otherwise the source has already reported the error
			v.Set(reflect.ValueOf(all))
		}
	case v.Kind() == reflect.Slice, v.Kind() == reflect.Array:
		if _, accepts := v.Interface().(interface{ AcceptsSingleValue() }); accepts && !isList && !isMap {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			return readScalar(v.Index(0), s.rawValue, s.node != nil && isQuoted(s.node))
		}
		if !isList {
			return fmt.Errorf("must be a list such as %s", cmp.Or(k.Example, "[1, 2]"))
		}
		return r.decodeList(v, key, k, *s)
	case isMap || isList:
		return errors.New("must be a single value, not a list or a section")
	case k.AllowsAuto:
		return readNumberOrAuto(v, k, s)
	default:
		err := readScalar(v, s.rawValue, s.node != nil && isQuoted(s.node))
		d, notTime := time.ParseDuration(s.rawValue)
		if err != nil && notTime == nil && v.Kind() == reflect.Float64 && k.Unit == "seconds" {
			v.SetFloat(d.Seconds())
			return nil
		}
		if err != nil && v.Kind() == reflect.Float64 && k.Unit != "" {
			err = fmt.Errorf("%w of %s", err, k.Unit)
		}
		return err
	}
	return nil
}

// readNumberOrAuto decodes the setting of a key with kind.Key.AllowsAuto.
func readNumberOrAuto(v reflect.Value, k *kind.Key, s *setting) error {
	if s.rawValue == "auto" {
		v.SetInt(kind.Auto)
		return nil
	}
	if err := readScalar(v, s.rawValue, s.node != nil && isQuoted(s.node)); err != nil {
		return fmt.Errorf("%w, or auto", err)
	}
	if k.IsAuto(v) { // only the word has that meaning
		return fmt.Errorf("must %s", k.Range)
	}
	return nil
}

func (r *decoder) decodeList(v reflect.Value, key string, k *kind.Key, s setting) error {
	n := len(s.node.Content)
	items := v
	if v.Kind() == reflect.Slice {
		items = reflect.MakeSlice(v.Type(), n, n)
	} else if n > v.Len() {
		return fmt.Errorf("must be a list of at most %d elements", v.Len())
	}
	for i := range n {
		name := fmt.Sprintf("%s[%d]", key, i)
		r.decodeAndRecord(items.Index(i), name, k, s.element(i))
		if kind.IsSection(v.Type().Elem()) {
			r.decodeStruct(items.Index(i), name)
		}
	}
	v.Set(items)
	return nil
}

// checkUnknownKeys records an error for every key not in the schema, and one per unknown section.
func (r *decoder) checkUnknownKeys(s schema) {
	skipped := map[string]bool{} // keys below these are skipped
	for _, key := range slices.Sorted(maps.Keys(r.values)) {
		parsed, visited := r.parsedOK[key]
		switch {
		case skipped[parentKey(key)] || visited && !parsed || slices.Contains(r.freeFormKeys, key):
			skipped[key] = true
		case !visited && !s.has(key) && !s.containsSynonym(key, r.values[key]):
			skipped[key] = true
			at := r.values[key].location
			at.rawValue = "" // the error is about the key, so omit the value
			r.errs = appendErrorUpToLimit(r.errs, at.newError(r.file, key, errors.New(s.suggestSimilarKey(key))))
			if len(r.errs) == maxReportedErrors {
				return
			}
		}
	}
}

func keyNames(section reflect.Type) []string {
	var names []string
	for _, k := range kind.Keys(section) {
		names = append(names, k.Name)
	}
	return names
}

// schema lists all keys of a struct, including the keys of every kind.
type schema []kind.Described

// Describe lists every key of a config with its default, and the kinds that have it.
func Describe() []kind.Described { return slices.Clone(allKeys()) }

// Suggest returns the error text for an unknown key, with a suggestion for a known one.
func Suggest(key string) string { return allKeys().suggestSimilarKey(key) }

// allKeys returns the schema of Config.
var allKeys = sync.OnceValue(func() schema { return kind.Describe(baseDefaults()) })

// listIndexPattern matches a list index such as [3] in a key.
var listIndexPattern = regexp.MustCompile(`\[\d+\]`)

func (s schema) has(key string) bool {
	key = listIndexPattern.ReplaceAllString(key, "")
	return slices.ContainsFunc(s, func(d kind.Described) bool { return d.Name == key })
}

// keysIn lists the keys directly in a section, without the section prefix.
func (s schema) keysIn(section string) []string {
	var names []string
	for _, d := range s {
		if name := d.Key.Name; kind.Join(section, name) == d.Name && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// suggestSimilarKey returns the error text for an unknown key. It offers the key that it is a
// synonym of, the closest key in the same section, or a key with the same name in another section.
// Otherwise it lists all keys of the section.
func (s schema) suggestSimilarKey(key string) string {
	if meant := s.keyForSynonym(key); meant != "" {
		return fmt.Sprintf("unknown key (did you mean %s?)", meant)
	}
	for above := parentKey(key); above != ""; above = parentKey(above) {
		if !s.has(above) {
			key = above
		}
	}
	section := listIndexPattern.ReplaceAllString(parentKey(key), "")
	name := strings.TrimPrefix(key[len(parentKey(key)):], ".")
	known := s.keysIn(section)
	if len(known) == 0 {
		return fmt.Sprintf("unknown key; %s has no keys below it", section)
	}
	if near, ok := near.Closest(name, known); ok {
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

// lookupField returns a copy of the value of key in the struct v. It does not find list elements.
func lookupField(v reflect.Value, key string) (found reflect.Value, ok bool) {
	if v, ok = kind.Lookup(v, key); ok {
		found = reflect.New(v.Type()).Elem()
		found.Set(v)
	}
	return found, ok
}

// readScalar parses text into the addressable value v. The error describes a valid value.
func readScalar(v reflect.Value, text string, quoted bool) error {
	if l := kind.ListOf(v.Type()); l != nil {
		m, ok := l.Find(text)
		if !ok {
			return errors.New(invalidChoiceMessage(text, l.Names()))
		}
		v.Set(m.Default)
		return nil
	}
	if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		return u.UnmarshalText([]byte(text))
	}
	if quoted && v.Kind() != reflect.String && readScalar(reflect.New(v.Type()).Elem(), text, false) == nil {
		return fmt.Errorf("must be written without quotes")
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
		if b, is := parseScalar(text).(bool); is && !quoted {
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
		n, err := strconv.ParseInt(normaliseInteger(text), 10, bits)
		if err == nil && !quoted {
			v.SetInt(n)
			return nil
		}
		return fmt.Errorf("must be a whole number")
	default: // CanUint
		n, err := strconv.ParseUint(normaliseInteger(text), 10, bits)
		if err == nil && !quoted {
			v.SetUint(n)
			return nil
		}
		return fmt.Errorf("must be a whole number that is not negative")
	}
}
