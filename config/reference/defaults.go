package reference

import (
	"reflect"
	"slices"
	"strings"
	"sync"

	"weir/config"
	"weir/kind"
)

// defaultNotes explains each default that depends on other keys. TestDependentDefaultsHaveNotes
// fails if a key needs a note and has none.
var defaultNotes = map[string]string{
	"clients.count":        "With clients.durations or clients.file, the default is the number of clients listed there",
	"clients.concurrency":  "The default is at most clients.count, and is all clients with selection.kind all, a pipeline, overlap or block ownership",
	"local.epochs":         "The default is 0 with privacy",
	"local.steps":          "The default is 10 with privacy",
	"local.pipeline":       "The default is 1 with aggregate.kind co2",
	"compress.feedback":    "With compression the default is econtrol. Without an update memory it is none, or ec with compression. With block ownership it is forget",
	"compress.memory":      "The default is per-client without an update memory",
	"aggregate.kind":       "If unset, model training uses adaptive, which config.yaml spells as fedbuff with aggregate.memory mean; setting fedbuff alone gives the published FedBuff, and so does a key that rules out the update memory, such as staleness.kind. Other problems without aggregate.combine clip, and configs that set aggregate.window, default to fedfix. With outer.kind pooled the default is fedavg",
	"aggregate.size":       "The default is a quarter of clients.concurrency with an update memory; otherwise half, and at most 10",
	"aggregate.memory":     "The default is mean under the default policy and for fedavg with compression, unless another key rules it out; otherwise none",
	"aggregate.fresh":      "With an asynchronous policy and aggregate.step auto, the default is 1 for lossy compression or if all of four or more clients are active, else 0.75 if over a quarter are",
	"selection.kind":       "The default is size if an asynchronous policy has an update memory with aggregate.step auto, and only some of at most 10,000 clients are active; otherwise random",
	"aggregate.combine":    "The default is program with aggregate.kind program",
	"aggregate.separation": "With privacy.kind client the default is (0.8 clients.count - clients.concurrency) / aggregate.size, rounded down, and at least 1",
	"aggregate.alpha":      "The default is 1 with block ownership",
	"aggregate.weights":    "Without an update memory the default is identical for fedasync and fedbuff, and unbiased for fedfix. With block ownership it is block, with aggregate.combine clip identical, and with outer.kind pooled steps",
	"aggregate.max_norm":   "The default is 0 with aggregate.combine clip or program, or block ownership",
	"staleness.kind":       "The default is polynomial for fedasync and fedbuff with identical weights, unless aggregate.combine is clip",
	"outer.kind":           "The default is co2 with aggregate.kind co2",
	"selection.headroom":   "The default is 4 with selection.adapt_density",
	"stop.versions":        "The default is 0 if stop.time, stop.rounds or stop.steps is set",
}

// keysWithEffectiveDefaults returns config.Describe with the defaults that a run really gets, and
// with the notes appended to the descriptions. The defaults in the structs are only a starting
// point, so each key is looked up in the smallest config that has it, loaded as for a run.
var keysWithEffectiveDefaults = sync.OnceValue(func() []kind.Described {
	all, empty := config.Describe(), config.Default()
	loaded := map[string]config.Config{"": empty} // by their joined overrides
	for i, d := range all {
		if note := defaultNotes[d.Name]; note != "" {
			all[i].Doc += ". " + note
		}
		if d.IsSection() || d.IsLocated() { // loading would make a path absolute
			continue
		}
		sets := overridesToEnableKey(all, d, empty)
		id := strings.Join(sets, " ")
		c, ok := loaded[id]
		if !ok {
			c, _ = config.New(sets...) //nolint:errcheck // defaults are resolved even if a required key is missing
			loaded[id] = c
		}
		if v, ok := kind.Lookup(reflect.ValueOf(c), d.Name); ok && v.Type() == d.Type {
			all[i].Default = v
		}
	}
	return all
})

// overridesToEnableKey returns the overrides, each KEY=VALUE, that give the key d an effect: the
// kinds that d and its sections need, unless the empty config already selects them.
func overridesToEnableKey(all []kind.Described, d kind.Described, empty config.Config) (sets []string) {
	for {
		if chooser, kinds := enablingKeyAndValues(d); chooser != "" {
			if v, ok := kind.Lookup(reflect.ValueOf(empty), chooser); !ok || !slices.Contains(kinds, kind.Text(v)) {
				sets = append(sets, chooser+"="+kinds[0])
			}
		}
		i := slices.IndexFunc(all, func(section kind.Described) bool { return section.Name == parentKey(d.Name) })
		if i < 0 {
			return sets
		}
		d = all[i]
	}
}

// enablingKeyAndValues returns the key that decides whether d has an effect, and the values with
// which it does. The chooser is empty if d always has an effect.
func enablingKeyAndValues(d kind.Described) (chooser string, kinds []string) {
	if d.Chooser != "" {
		return d.Chooser, d.Kinds
	}
	for _, u := range config.Uses() {
		if u.Key == d.Name {
			return u.By, u.For
		}
	}
	return "", nil
}
