package reference

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/kind"
)

// shownDefault returns the default that the reference shows for a key under the kinds of c.
func shownDefault(keys []Key, c config.Config, name string) (string, bool) {
	for _, k := range keys {
		if k.Name != name || k.IsSection() || k.schemaEntry.IsLocated() {
			continue
		}
		if chosen, ok := kind.Lookup(reflect.ValueOf(c), k.Needs); k.Needs == "" || ok && slices.Contains(k.Of, kind.Text(chosen)) {
			return k.Default, true
		}
	}
	return "", false
}

// differingDefaults returns the values in c that differ from the defaults that the reference shows.
func differingDefaults(keys []Key, c config.Config) map[string]string {
	differing := map[string]string{}
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(name string, _ *kind.Key, v reflect.Value) {
		if shown, ok := shownDefault(keys, c, name); ok && shown != formatValue(v) {
			differing[name] = formatValue(v)
		}
	})
	return differing
}

func TestDefaultsAreThoseOfARun(t *testing.T) {
	keys := Keys()
	if differing := differingDefaults(keys, config.Default()); len(differing) > 0 {
		t.Errorf("an empty config gets other values than the reference shows: %v", differing)
	}
	for name, want := range map[string]string{
		"aggregate.kind": "fedbuff", "aggregate.memory": "mean", "aggregate.size": "2", "aggregate.weights": "share",
		"compress.feedback": "ef21", "compress.memory": "mean", "problem.folder": ".",
		"compress.density": "0.03", "compress.down.density": "0.01", "compress.down.values": "fp32", // of topk
	} {
		if got := Below(name)[0].Default; got != want {
			t.Errorf("%s: the default is shown as %q, want %q", name, got, want)
		}
	}
	if row := "| `aggregate.kind` | `fedbuff` |"; !strings.Contains(Page(), row) {
		t.Errorf("the page has no row %s", row)
	}
	described := Schema().(schema).Properties["aggregate"].(schema).Properties["kind"].(schema).Description
	if !strings.HasSuffix(described, "Default: fedbuff") {
		t.Errorf("the schema describes aggregate.kind as %q", described)
	}
}

// A key has a note exactly if another key can change its default.
func TestDependentDefaultsHaveNotes(t *testing.T) {
	keys := Keys()
	configs := [][]string{
		{"clients.count=3"},
		{"clients.durations=[1, 2]"},
		{"stop.time=10s"},
		{"aggregate.kind=fedasync", "problem.kind=waterfill"},
		{"compress.kind=topk", "selection.kind=heteroselect", "selection.adapt_density=true"},
		{"aggregate.kind=fedfix", "compress.feedback=ef21"},
	}
	for _, k := range keys {
		if l := k.schemaEntry.List(); l != nil {
			for _, name := range l.Names() {
				configs = append(configs, []string{k.Name + "=" + name})
			}
		}
	}
	dependent := map[string]bool{}
	for _, sets := range configs {
		c, _ := config.New(sets...) // some kinds need further keys, but their defaults are resolved
		for name, value := range differingDefaults(keys, c) {
			if slices.ContainsFunc(sets, func(set string) bool { return strings.HasPrefix(set, name+"=") }) {
				continue
			}
			dependent[name] = true
			if defaultNotes[name] == "" {
				t.Errorf("%s defaults to %s with %q, and has no entry in defaultNotes", name, value, sets)
			}
		}
	}
	for name, note := range defaultNotes {
		if !dependent[name] {
			t.Errorf("%s has a note, but no config changes its default", name)
		} else if !strings.HasSuffix(Below(name)[0].Meaning(), note) {
			t.Errorf("%s is described without its note", name)
		}
	}
}
