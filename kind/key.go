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
//	yaml     the key's name
//	doc      one line about it
//	unit     of a number: seconds, versions
//	range    where a number must lie: [0,) by default, (0,1], [1,100]; (,) is anywhere
//	options  the allowed texts, separated by commas
//	most     a key of the config, such as clients.count, whose value is the largest allowed
//	example  a valid value, for a key without a usable default
//	before   what a config means that weir wrote before it had the key, if that is not the default
type Key struct {
	Name, Doc, Unit string
	Range           Range
	Options         []string
	Example         string
	Type            reflect.Type
	Most            string // the key whose value is the largest allowed
	Before          string // of a key that a release lacks: the value that is what it does; empty for other keys
	index           []int
	section         bool // caches IsSection for Walk
}

// List is the list of kinds among which the key chooses, nil for other keys.
func (k *Key) List() *List { return lists[k.Type] }

// IsSection reports whether the key is a section: a struct that has no text form of its own.
func (k *Key) IsSection() bool { return IsSection(k.Type) }

// IsSection reports whether t is a struct with further keys.
func IsSection(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// keys caches Keys: tags are slow to read.
var keys sync.Map

// Keys lists the keys of a struct type.
func Keys(t reflect.Type) []Key {
	if all, seen := keys.Load(t); seen {
		return all.([]Key)
	}
	var all []Key
	for i := range t.NumField() {
		f := t.Field(i)
		name := f.Tag.Get("yaml")
		if name == "" {
			if f.Anonymous && f.Type.Kind() == reflect.Struct {
				for _, k := range Keys(f.Type) {
					k.index = append([]int{i}, k.index...)
					all = append(all, k)
				}
			}
			continue
		}
		k := Key{
			Name: name, Doc: f.Tag.Get("doc"), Unit: f.Tag.Get("unit"), Example: f.Tag.Get("example"), Most: f.Tag.Get("most"),
			Before: f.Tag.Get("before"), Type: f.Type, index: []int{i}, section: IsSection(f.Type),
		}
		if options := f.Tag.Get("options"); options != "" {
			k.Options = strings.Split(options, ",")
		}
		var err error
		if k.Range, err = ParseRange(f.Tag.Get("range")); err != nil {
			panic(fmt.Sprintf("%v.%s: %v", t, f.Name, err))
		}
		all = append(all, k)
	}
	keys.Store(t, all)
	return all
}

// Walk visits the keys below the struct v, which is addressable: each section before its keys, and
// each choice before the keys of the kind that it chose. Names begin with section. Visit may change
// the value.
func Walk(v reflect.Value, section string, visit func(name string, k *Key, v reflect.Value)) {
	all, names := Keys(v.Type()), namesIn(v.Type(), section)
	for i := range all {
		k := &all[i]
		f, name := v.FieldByIndex(k.index), names[i]
		visit(name, k, f)
		switch {
		case k.section:
			Walk(f, name, visit)
		case f.Kind() == reflect.Interface && k.List() != nil && f.Elem().Kind() == reflect.Struct:
			chosen := reflect.New(f.Elem().Type()).Elem()
			chosen.Set(f.Elem())
			Walk(chosen, section, visit)
			f.Set(chosen)
		}
	}
}

// fullNames caches namesIn: loading one config takes hundreds of walks.
var fullNames sync.Map

// namesIn returns the full names of Keys(t) in a section.
func namesIn(t reflect.Type, section string) []string {
	type place struct {
		t       reflect.Type
		section string
	}
	if names, seen := fullNames.Load(place{t, section}); seen {
		return names.([]string)
	}
	var names []string
	for _, k := range Keys(t) {
		names = append(names, Join(section, k.Name))
	}
	fullNames.Store(place{t, section}, names)
	return names
}

// Lookup returns the value that Walk visits under the given name below the struct v. The value is
// not addressable if it belongs to a chosen kind.
func Lookup(v reflect.Value, name string) (found reflect.Value, ok bool) {
	all := Keys(v.Type())
	for i := range all {
		k := &all[i]
		f := v.FieldByIndex(k.index)
		var inner reflect.Value
		rest, below := strings.CutPrefix(name, k.Name)
		switch {
		case below && rest == "":
			found, ok = f, true
		case below && k.section && rest[0] == '.':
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

// Join is the name of a key in a section; the empty section is the whole config.
func Join(section, name string) string {
	if section == "" {
		return name
	}
	return section + "." + name
}

// Fault is an invalid value of a key.
type Fault struct {
	Key string
	Err error // describes a valid value
}

func (f *Fault) Error() string { return f.Key + ": " + f.Err.Error() }

func (f *Fault) Unwrap() error { return f.Err }

// Checker is a kind with rules that tags cannot express, such as a rule for several keys together.
type Checker interface{ Check() Faults }

// Faults lists all invalid values of a struct.
type Faults []*Fault

func (f Faults) Error() string {
	lines := make([]string, len(f))
	for i, fault := range f {
		lines[i] = fault.Error()
	}
	return strings.Join(lines, "\n")
}

// Check checks a struct by the tags of its keys and by the rules of its chosen kinds (Checker). It
// returns Faults or nil.
func Check(config any) error {
	v := reflect.New(reflect.TypeOf(config)).Elem()
	v.Set(reflect.ValueOf(config))
	var faults Faults
	Walk(v, "", func(name string, k *Key, v reflect.Value) { faults = append(faults, k.check(name, v)...) })
	if len(faults) == 0 {
		return nil
	}
	return faults
}

func (k *Key) check(name string, v reflect.Value) (faults Faults) {
	fault := func(format string, args ...any) {
		faults = append(faults, &Fault{name, fmt.Errorf(format, args...)})
	}
	var number float64
	switch {
	case k.List() != nil && v.IsNil() && k.Before != "": // from a program that is older than the key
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
			faults = append(faults, k.check(fmt.Sprintf("%s[%d]", name, i), v.Index(i))...)
		}
		return faults
	case len(k.Options) > 0:
		if !slices.Contains(k.Options, Text(v)) {
			fault("must be one of %s", strings.Join(k.Options, ", "))
		}
		return faults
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
