package kind

import (
	"reflect"
	"slices"
)

// Described is a schema entry: a config key with its default and the kinds that have it. A key
// whose default or meaning differs between kinds has one entry for each variant.
type Described struct {
	Key
	Name    string        // the full name, such as aggregate.size; a list element's keys start with the list's name
	Default reflect.Value // the zero value for the keys of list elements
	Chooser string        // the key that selects the kind, such as aggregate.kind; empty if the key always exists
	Kinds   []string      // the values of Chooser for which the key exists
}

// Describe returns the schema of the struct defaults: its own keys, and the keys of every kind that
// it can select. A section or a kind-selecting key precedes the keys that belong to it.
func Describe(defaults any) []Described {
	var all []Described
	appendDescriptions(&all, reflect.ValueOf(defaults), "", "", "")
	return all
}

func appendDescriptions(all *[]Described, v reflect.Value, section, chooser, chosen string) {
	for _, k := range Keys(v.Type()) {
		d := Described{Key: k, Name: Join(section, k.Name), Default: v.FieldByIndex(k.fieldIndex), Chooser: chooser}
		if chosen != "" {
			d.Kinds = []string{chosen}
		}
		i := slices.IndexFunc(*all, d.equals)
		if i < 0 {
			*all = append(*all, d)
		} else {
			(*all)[i].Kinds = append((*all)[i].Kinds, chosen)
		}
		switch {
		case k.IsSection():
			appendDescriptions(all, d.Default, d.Name, "", "")
		case k.Type.Kind() == reflect.Slice && IsSection(k.Type.Elem()):
			appendDescriptions(all, reflect.Zero(k.Type.Elem()), d.Name, "", "")
		case k.List() != nil:
			for _, m := range k.List().Members {
				appendDescriptions(all, m.Default, section, d.Name, m.Name)
			}
		}
	}
}

// equals reports whether d and other describe the same key, which two kinds then share.
func (d Described) equals(other Described) bool {
	return d.Name == other.Name && d.Chooser == other.Chooser && d.Doc == other.Doc && d.Type == other.Type &&
		reflect.DeepEqual(d.Default.Interface(), other.Default.Interface())
}
