// Package kind provides registries of the implementations that a config selects by name, such as
// aggregation policies, staleness rules, compressors and models.
//
// A kind is one such implementation: a struct whose exported fields with a yaml tag are its config
// keys, and whose methods implement an interface. Each kind is declared in its own file:
//
//	// Polynomial is (1+s)^-a.
//	type Polynomial struct {
//		A float64 `yaml:"a" range:"[0,)" doc:"the power"`
//	}
//
//	var polynomial = kind.Kind[Rule]{Name: "polynomial", Doc: "falls as a power of staleness", Default: Polynomial{A: 0.5}}
//
// A table registers the kinds of one interface. Other modules add theirs in an init function:
//
//	var Rules = kind.NewTable("staleness rule", constant, polynomial)
//
//	func init() { staleness.Rules.Add(kind.Kind[staleness.Rule]{Name: "mine", Doc: "...", Default: Mine{}}) }
//
// A config section is also a struct. A field of the interface type selects a kind: its key takes
// the kind's name, and the keys of that kind become further keys of the section. Parsing, defaults,
// validation and the reference documentation are all derived from the tables and tags.
package kind

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Kind declares a named implementation of the interface T.
type Kind[T any] struct {
	Name    string
	Doc     string // a one-line description
	Default T      // a struct that holds the default of every key
	// Brings are implied defaults for keys anywhere in the config, each KEY=VALUE. Each inner list
	// is a group: none of its defaults applies if the config gives the first key a different value.
	Brings [][]string
	// Uses lists keys of other sections that have an effect only if a kind that uses them is
	// selected.
	Uses []string
}

// Member is an entry of a List: a Kind without its type parameter.
type Member struct {
	Name, Doc string
	Default   reflect.Value // the struct with the default values
	Brings    [][]string
	Uses      []string
}

// List is the registry of the kinds of one interface.
type List struct {
	What    string // the noun for a kind in messages, such as "staleness rule"
	Members []Member
}

// Table is a typed List: the registry of the kinds that implement T.
type Table[T any] struct{ *List }

// registries maps each interface type to its List. Packages fill it during initialisation.
var registries = map[reflect.Type]*List{}

// ListOf returns the registry of the interface type t, or nil if t has none.
func ListOf(t reflect.Type) *List { return registries[t] }

// NewTable creates and registers the table of kinds for the interface T. Each interface may have
// only one table.
func NewTable[T any](what string, kinds ...Kind[T]) Table[T] {
	t := Table[T]{&List{What: what}}
	registries[reflect.TypeFor[T]()] = t.List
	for _, k := range kinds {
		t.Add(k)
	}
	return t
}

// Add registers a kind. Call it from an init function: tables must not change after start-up.
// Another module's kind replaces one of weir's with the same name, which a later release may have added.
func (t Table[T]) Add(k Kind[T]) {
	v := reflect.ValueOf(k.Default)
	if v.Kind() != reflect.Struct {
		panic(fmt.Sprintf("%s %s: Default must be a struct, got %T", t.What, k.Name, k.Default))
	}
	if isOfOtherModule(v) {
		t.Members = slices.DeleteFunc(t.Members, func(m Member) bool { return m.Name == k.Name && !isOfOtherModule(m.Default) })
	}
	if _, taken := t.Find(k.Name); taken || t.NameOf(k.Default) != "" {
		panic(fmt.Sprintf("%s %s: the name or the type %T is already registered", t.What, k.Name, k.Default))
	}
	if err := Check(k.Default); err != nil {
		panic(fmt.Sprintf("%s %s: invalid defaults: %v", t.What, k.Name, err))
	}
	t.Members = append(t.Members, Member{k.Name, k.Doc, v, k.Brings, k.Uses})
}

func isOfOtherModule(kind reflect.Value) bool {
	path := kind.Type().PkgPath()
	return path != "" && !strings.HasPrefix(path, "weir/")
}

// Get returns the kind with the given name, with its defaults.
func (t Table[T]) Get(name string) (T, error) {
	m, ok := t.Find(name)
	if !ok {
		var none T
		return none, fmt.Errorf("unknown %s %q: must be one of %v", t.What, name, t.Names())
	}
	return m.Default.Interface().(T), nil
}

// All returns every kind with its defaults.
func (t Table[T]) All() []T {
	all := make([]T, len(t.Members))
	for i, m := range t.Members {
		all[i] = m.Default.Interface().(T)
	}
	return all
}

// Such filters the table: it returns the names of the kinds whose defaults satisfy the predicate.
func (t Table[T]) Such(predicate func(T) bool) (names []string) {
	for _, k := range t.All() {
		if predicate(k) {
			names = append(names, t.NameOf(k))
		}
	}
	return names
}

// Find returns the kind with the given name, ignoring case, because users write FedAvg for fedavg.
func (l *List) Find(name string) (Member, bool) {
	i := slices.IndexFunc(l.Members, func(m Member) bool { return strings.EqualFold(m.Name, name) })
	if i < 0 {
		return Member{}, false
	}
	return l.Members[i], true
}

// Names lists the names in the order of the table.
func (l *List) Names() []string {
	names := make([]string, len(l.Members))
	for i, m := range l.Members {
		names[i] = m.Name
	}
	return names
}

// NameOf returns the name of v's kind, or "" if v's type is not registered in the list.
func (l *List) NameOf(v any) string {
	for _, m := range l.Members {
		if m.Default.Type() == reflect.TypeOf(v) {
			return m.Name
		}
	}
	return ""
}

// Or formats a list of alternatives as "a, b or c".
func Or(choices []string) string {
	if len(choices) < 2 {
		return strings.Join(choices, "")
	}
	return strings.Join(choices[:len(choices)-1], ", ") + " or " + choices[len(choices)-1]
}

// Text formats the value of a key as it is written in a config. A kind is written as its name.
func Text(v reflect.Value) string {
	if l := ListOf(v.Type()); l != nil {
		return l.NameOf(v.Interface())
	}
	if m, ok := v.Interface().(encoding.TextMarshaler); ok {
		text, err := m.MarshalText()
		if err != nil {
			return err.Error()
		}
		return string(text)
	}
	return fmt.Sprint(v.Interface())
}
