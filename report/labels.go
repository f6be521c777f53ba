package report

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"weir/config"
	"weir/kind"
)

// runKindKey is a pseudo-key for whether a run was simulated or ran on a cluster.
const runKindKey = "run.kind"

// labelPools names the pools by the keys that the user varied, and notes their further differences.
func (c *Comparison) labelPools(runs []loadedRun) {
	if len(runs) == 1 { // there is nothing to tell apart, and every simulation ends here
		c.Pools[0].Label = runs[0].Summary.Name
		c.sharedChoices = runs[0].Summary.Choices
		return
	}
	var namer labeller
	var configs []config.Config
	for _, p := range c.Pools {
		l := runs[p.Runs[0]]
		policy := l.Setting("aggregate.kind")
		if cfg, err := config.ParseStored(l.Config); err == nil && len(l.Config) > 0 {
			if configs = append(configs, cfg); cfg.Policy() == "adaptive" {
				policy = "adaptive"
			}
		}
		namer.runs = append(namer.runs, l)
		namer.policies = append(namer.policies, policy)
	}
	var differences []config.SettingDifference
	if len(configs) == len(c.Pools) { // otherwise a config has a kind that only another build knows
		differences = config.CompareSettings(configs)
		for i, values := range listVariedSettings(configs) {
			c.Pools[i].Varied = values
		}
	}
	all := append(settingKeys(namer.runs), runKindKey)
	varied := slices.DeleteFunc(slices.Clone(all), func(key string) bool {
		return !slices.ContainsFunc(differences, func(d config.SettingDifference) bool { return d.Key == key && d.IsWritten })
	})
	labels, keys := namer.chooseLabels(varied, []string{runKindKey}, all, []string{codeKey})
	for i := range c.Pools {
		c.Pools[i].Label = labels[i]
	}
	c.Differences = slices.DeleteFunc(differences, func(d config.SettingDifference) bool { return slices.Contains(keys, d.Key) })
	c.sharedChoices = findSharedChoices(namer.runs)
}

// findSharedChoices returns the settings that weir has chosen alike for all runs.
func findSharedChoices(runs []loadedRun) []kind.ResolvedSetting {
	return slices.DeleteFunc(slices.Clone(runs[0].Summary.Choices), func(s kind.ResolvedSetting) bool {
		return slices.ContainsFunc(runs, func(l loadedRun) bool { return !slices.Contains(l.Summary.Choices, s) })
	})
}

// Notes returns the sentences that belong to the table in every format: the settings in which its rows
// differ besides their labels, and what weir has chosen for all of them.
func (c Comparison) Notes() []string {
	var labels []string
	for _, p := range c.Pools {
		labels = append(labels, p.Label)
	}
	notes := append(DescribeDifferences(c.Differences, labels), c.codeNotes...)
	for _, line := range kind.ExplainSettings(c.sharedChoices) {
		notes = append(notes, "All rows have "+line+".")
	}
	return notes
}

// maxDescribedDifferences is the number of keys whose values stand with a table.
const maxDescribedDifferences = 16

// DescribeDifferences returns a sentence for each difference between the labelled rows of a table.
func DescribeDifferences(all []config.SettingDifference, labels []string) (notes []string) {
	var rest []string
	for i, d := range all {
		if i < maxDescribedDifferences {
			notes = append(notes, d.Describe(labels))
		} else {
			rest = append(rest, d.Key)
		}
	}
	if rest != nil {
		notes = append(notes, "These keys differ too: "+strings.Join(rest, ", ")+".")
	}
	return notes
}

// labeller names runs by their settings.
type labeller struct {
	runs     []loadedRun
	policies []string // by run: how a label spells aggregate.kind
}

// chooseLabels labels the runs by name, and greedily adds the keys that distinguish runs of the same
// name. It takes them from the earliest list that has one. It also returns the keys that the labels show.
// Runs with identical configs are labelled by their folders.
func (b labeller) chooseLabels(candidates ...[]string) (labels, keys []string) {
	keys = []string{"name"}
	for _, all := range candidates {
		// Kinds come first, since they determine which other keys exist.
		keys = b.addKeys(keys, slices.DeleteFunc(slices.Clone(all), func(key string) bool { return !strings.HasSuffix(key, ".kind") }))
		keys = b.addKeys(keys, all)
	}
	if len(keys) > 1 && countDistinct(b.formatLabels(keys[:1])) == 1 {
		keys = keys[1:]
	}
	labels = b.formatLabels(keys)
	for _, folder := range []func(int) string{
		func(i int) string { return filepath.Base(b.runs[i].Dir) },
		func(i int) string { return b.runs[i].Dir },
		func(i int) string { return fmt.Sprintf("%d: %s", i+1, b.runs[i].Dir) }, // the same folder was given twice
	} {
		if countDistinct(labels) == len(b.runs) {
			break
		}
		for i := range labels {
			labels[i], keys = folder(i), nil
		}
	}
	return labels, keys
}

// addKeys appends candidates to keys for as long as one of them tells more runs apart.
func (b labeller) addKeys(keys, candidates []string) []string {
	for {
		best, distinct := "", countDistinct(b.formatLabels(keys))
		if distinct == len(b.runs) {
			return keys
		}
		for _, key := range candidates {
			if n := countDistinct(b.formatLabels(append(keys, key))); n > distinct {
				best, distinct = key, n
			}
		}
		if best == "" {
			return keys
		}
		keys = append(keys, best)
	}
}

// formatLabels builds a label for each run from the keys: a kind or a method's own name as its value,
// others as key=value.
func (b labeller) formatLabels(keys []string) []string {
	labels := make([]string, len(b.runs))
	for i, l := range b.runs {
		var parts []string
		for _, key := range keys {
			switch value := l.Setting(key); {
			case key == "name":
				parts = append(parts, l.Summary.Name)
			case key == runKindKey && l.Summary.Kind == "sim":
				parts = append(parts, "simulated")
			case key == runKindKey:
				parts = append(parts, l.Summary.Kind)
			case key == codeKey && l.abbreviateCode() != "":
				parts = append(parts, "code "+l.abbreviateCode())
			case value == "":
			case key == "aggregate.kind":
				parts = append(parts, b.policies[i])
			case key == "selection.kind" || key == "staleness.kind":
				parts = append(parts, cmp.Or(l.Setting(strings.TrimSuffix(key, "kind")+"name"), value))
			case strings.HasSuffix(key, ".kind") || key == "aggregate.name" || key == "selection.name" || key == "staleness.name":
				parts = append(parts, value)
			default:
				parts = append(parts, key+"="+value)
			}
		}
		if labels[i] = strings.Join(parts, ", "); parts == nil {
			labels[i] = "no " + strings.Join(keys, ", ")
		}
	}
	return labels
}

func countDistinct(labels []string) int {
	seen := map[string]bool{}
	for _, l := range labels {
		seen[l] = true
	}
	return len(seen)
}

// settingKeys lists the config keys of all runs, except name and seed, in order of appearance.
func settingKeys(runs []loadedRun) (keys []string) {
	seen := map[string]bool{"name": true, "seed": true}
	for _, l := range runs {
		for _, s := range l.Settings {
			if !seen[s.Key] {
				seen[s.Key] = true
				keys = append(keys, s.Key)
			}
		}
	}
	return keys
}
