package kind

import (
	"encoding"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// Key describes a config key: a field with a yaml tag, of a struct or of a struct embedded in it.
// The tags are:
//
//	yaml     the name of the key
//	doc      a one-line description
//	unit     the unit of a number, such as seconds or versions
//	range    the valid interval: [0,) by default, (0,1], [1,100]; (,) allows any number
//	options  the allowed strings, separated by commas
//	most     another key, such as clients.count, whose value is this key's maximum
//	auto     true for a whole number that may also be the word auto, which the field holds as Auto
//	example  a valid value, for a key without a usable default
//	before   the value implied by a stored config that predates the key, if not the default
//	method   whether a run's description shows the key: + or a title if so, - if not; by default as its section
type Key struct {
	Name, Doc, Unit string
	Range           Range
	Options         []string
	Example         string
	Type            reflect.Type
	Most            string // names the key whose value is this key's maximum
	Before          string // legacy value: the behaviour of releases that lack the key; empty for other keys
	Method          string
	AllowsAuto      bool
	fieldIndex      []int
	isSection       bool // cached result of IsSection, for Walk
}

// Auto is the value of a whole number that a config gives as auto.
const Auto = -1

// IsAuto reports whether v, a value of the key, stands for the word auto.
func (k *Key) IsAuto(v reflect.Value) bool { return k.AllowsAuto && v.Int() == Auto }

// List returns the kinds that the key selects among, or nil if the key does not select a kind.
func (k *Key) List() *List { return registries[k.Type] }

// IsSection reports whether the key is a section: a struct that has no text form of its own.
func (k *Key) IsSection() bool { return IsSection(k.Type) }

// IsSection reports whether t is a section: a struct that does not implement TextUnmarshaler.
func IsSection(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// keysCache caches the results of Keys by type, because parsing struct tags is slow.
var keysCache sync.Map

// Keys lists the keys of a struct type.
func Keys(t reflect.Type) []Key {
	if all, seen := keysCache.Load(t); seen {
		return all.([]Key)
	}
	var all []Key
	for i := range t.NumField() {
		f := t.Field(i)
		name := f.Tag.Get("yaml")
		if name == "" {
			if f.Anonymous && f.Type.Kind() == reflect.Struct {
				for _, k := range Keys(f.Type) {
					k.fieldIndex = append([]int{i}, k.fieldIndex...)
					all = append(all, k)
				}
			}
			continue
		}
		k := Key{
			Name: name, Doc: f.Tag.Get("doc"), Unit: f.Tag.Get("unit"), Example: f.Tag.Get("example"), Most: f.Tag.Get("most"),
			Before: f.Tag.Get("before"), Method: f.Tag.Get("method"), Type: f.Type, fieldIndex: []int{i}, isSection: IsSection(f.Type),
		}
		k.AllowsAuto = f.Tag.Get("auto") == "true"
		if options := f.Tag.Get("options"); options != "" {
			k.Options = strings.Split(options, ",")
		}
		var err error
		if k.Range, err = ParseRange(f.Tag.Get("range")); err != nil {
			panic(fmt.Sprintf("%v.%s: %v", t, f.Name, err))
		}
		all = append(all, k)
	}
	keysCache.Store(t, all)
	return all
}

// Walk calls visit for every key below the addressable struct v, in pre-order: a section before its
// keys, and a kind-selecting key before the keys of the selected kind. Names are prefixed with
// section. Visit may modify the value.
func Walk(v reflect.Value, section string, visit func(name string, k *Key, v reflect.Value)) {
	all, names := Keys(v.Type()), fullKeyNames(v.Type(), section)
	for i := range all {
		k := &all[i]
		f, name := v.FieldByIndex(k.fieldIndex), names[i]
		visit(name, k, f)
		switch {
		case k.isSection:
			Walk(f, name, visit)
		case f.Kind() == reflect.Interface && k.List() != nil && f.Elem().Kind() == reflect.Struct:
			chosen := reflect.New(f.Elem().Type()).Elem()
			chosen.Set(f.Elem())
			Walk(chosen, section, visit)
			f.Set(chosen)
		}
	}
}

// fullKeyNamesCache caches the results of fullKeyNames: loading one config calls Walk hundreds of
// times.
var fullKeyNamesCache sync.Map

// fullKeyNames returns the names of Keys(t), each prefixed with section.
func fullKeyNames(t reflect.Type, section string) []string {
	type cacheKey struct {
		t       reflect.Type
		section string
	}
	if names, seen := fullKeyNamesCache.Load(cacheKey{t, section}); seen {
		return names.([]string)
	}
	var names []string
	for _, k := range Keys(t) {
		names = append(names, Join(section, k.Name))
	}
	fullKeyNamesCache.Store(cacheKey{t, section}, names)
	return names
}

// Lookup returns the value that Walk visits under the given name below the struct v. The value is
// not addressable if it belongs to a chosen kind.
func Lookup(v reflect.Value, name string) (found reflect.Value, ok bool) {
	all := Keys(v.Type())
	for i := range all {
		k := &all[i]
		f := v.FieldByIndex(k.fieldIndex)
		var inner reflect.Value
		rest, hasPrefix := strings.CutPrefix(name, k.Name)
		switch {
		case hasPrefix && rest == "":
			found, ok = f, true
		case hasPrefix && k.isSection && rest[0] == '.':
			inner, _ = Lookup(f, rest[1:])
		case f.Kind() == reflect.Interface && k.List() != nil && f.Elem().Kind() == reflect.Struct:
			inner, _ = Lookup(f.Elem(), name)
		}
		if inner.IsValid() {
			found, ok = inner, true
		}
	}
	return found, ok
}

// Join returns the dotted name of a key in a section. The empty section is the top level.
func Join(section, name string) string {
	if section == "" {
		return name
	}
	return section + "." + name
}

// Fault is a validation error: a key has an invalid value.
type Fault struct {
	Key string
	Err error // describes a valid value
}

func (f *Fault) Error() string { return f.Key + ": " + f.Err.Error() }

func (f *Fault) Unwrap() error { return f.Err }

// Checker is implemented by kinds with constraints that tags cannot express, such as across keys.
type Checker interface{ Check() Faults }

// Faults lists all validation errors of a struct.
type Faults []*Fault

func (f Faults) Error() string {
	lines := make([]string, len(f))
	for i, fault := range f {
		lines[i] = fault.Error()
	}
	return strings.Join(lines, "\n")
}

// Check validates a struct against the tags of its keys and the constraints of its selected kinds
// (see Checker). It returns Faults or nil.
func Check(config any) error {
	v := reflect.New(reflect.TypeOf(config)).Elem()
	v.Set(reflect.ValueOf(config))
	var faults Faults
	Walk(v, "", func(name string, k *Key, v reflect.Value) { faults = append(faults, k.validateValue(name, v)...) })
	if len(faults) == 0 {
		return nil
	}
	return faults
}

func (k *Key) validateValue(name string, v reflect.Value) (faults Faults) {
	fault := func(format string, args ...any) {
		faults = append(faults, &Fault{name, fmt.Errorf(format, args...)})
	}
	var number float64
	switch {
	case k.List() != nil && v.IsNil() && k.Before != "": // left nil by a Go program that predates the key
		return nil
	case k.List() != nil:
		if l := k.List(); l.NameOf(v.Interface()) == "" {
			fault("must be one of %s", strings.Join(l.Names(), ", "))
		} else if c, ok := v.Interface().(Checker); ok {
			for _, f := range c.Check() {
				faults = append(faults, &Fault{Join(strings.TrimSuffix(strings.TrimSuffix(name, k.Name), "."), f.Key), f.Err})
			}
		}
		return faults
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			faults = append(faults, k.validateValue(fmt.Sprintf("%s[%d]", name, i), v.Index(i))...)
		}
		return faults
	case len(k.Options) > 0:
		if !slices.Contains(k.Options, Text(v)) {
			fault("must be one of %s", strings.Join(k.Options, ", "))
		}
		return faults
	case k.IsAuto(v):
		return nil
	case v.CanFloat():
		number = v.Float()
	case v.CanInt():
		number = float64(v.Int())
	case v.CanUint():
		number = float64(v.Uint())
	default:
		return nil
	}
	switch {
	case math.IsNaN(number) || math.IsInf(number, 0):
		fault("must be a finite number")
	case !k.Range.Has(number):
		fault("must %s", k.Range)
	}
	return faults
}
