package report

import (
	"maps"
	"slices"

	"weir/config"
	"weir/kind"
	"weir/record"
)

// listVariedSettings returns for each config its values of the keys that some config states, and in which
// the configs differ. A config lacks a key that has no effect in it.
func listVariedSettings(configs []config.Config) []map[string]string {
	all, varied := make([]map[string]string, len(configs)), make([]map[string]string, len(configs))
	isWritten := map[string]bool{}
	for i, c := range configs {
		all[i], varied[i] = map[string]string{}, map[string]string{}
		for _, s := range c.ResolvedSettings() {
			if all[i][s.Key] = s.Value; s.Origin == kind.OriginWritten && s.Key != "seed" && s.Key != "clients.digest" {
				isWritten[s.Key] = true
			}
		}
	}
	for key := range isWritten {
		if !slices.ContainsFunc(all, func(values map[string]string) bool { return values[key] != all[0][key] }) {
			continue
		}
		for i, values := range all {
			if value, hasKey := values[key]; hasKey {
				varied[i][key] = value
			}
		}
	}
	return varied
}

// ListVariedKeys returns the keys of Pool.Varied, sorted.
func (c Comparison) ListVariedKeys() (keys []string) {
	for _, p := range c.Pools {
		keys = slices.AppendSeq(keys, maps.Keys(p.Varied))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// AddVariedKey makes a key count as varied although all runs have one value, as in a grid of one
// point. runs are the compared runs.
func (c Comparison) AddVariedKey(key string, runs []*record.Loaded) {
	if slices.Contains(c.ListVariedKeys(), key) {
		return
	}
	for i, p := range c.Pools {
		varied := map[string]string{key: runs[p.Runs[0]].Setting(key)}
		if varied[key] == "" {
			continue
		}
		maps.Copy(varied, p.Varied)
		c.Pools[i].Varied = varied
		for _, run := range p.Runs {
			c.Runs[run].Varied = varied
		}
	}
}
