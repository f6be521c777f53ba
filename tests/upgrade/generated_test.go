package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/aggregate"
)

func TestEveryPairOfValuesMeetsInEveryRelease(t *testing.T) {
	listPairs := func(cells []cell, version string) map[string]bool {
		pairs := map[string]bool{}
		for _, c := range cells {
			if !slices.Contains(listReleasesOf(c), version) {
				continue
			}
			for i := range c {
				for k := range i {
					pairs[fmt.Sprint(k, c[k], " and ", i, c[i])] = true
				}
			}
		}
		return pairs
	}
	for _, f := range families {
		var cells []cell
		for _, g := range listGeneratedPrograms() {
			if g.family.name == f.name {
				cells = append(cells, g.cell)
			}
		}
		for _, r := range recordedReleases {
			covered := listPairs(cells, r.version)
			for pair := range listPairs(slices.DeleteFunc(listCombinations(f.axes), f.isExcluded), r.version) {
				if !covered[pair] {
					t.Errorf("%s: no program of %s has %s", f.name, r.version, pair)
				}
			}
		}
	}
}

func TestTheAxesHaveEveryStopConditionAndPolicy(t *testing.T) {
	page, err := os.ReadFile("../../docs/config.md")
	if err != nil {
		t.Fatal(err)
	}
	names := aggregate.Policies.Such(func(aggregate.Policy) bool { return true })
	for _, row := range regexp.MustCompile("(?m)^\\| `stop\\.(\\w+)`").FindAllStringSubmatch(string(page), -1) {
		names = append(names, row[1])
	}
	for _, name := range names {
		if !slices.ContainsFunc(families[0].axes, func(a axis) bool { return slices.Contains(a.values, name) }) {
			t.Errorf("no generated cluster has %s", name)
		}
	}
}

func TestEveryProgramHasItsOutcomes(t *testing.T) {
	page, err := os.ReadFile("../../" + releasesPage)
	if err != nil {
		t.Fatal(err)
	}
	rows := releaseRowPattern.FindAllStringSubmatch(string(page), -1)
	if newest := rows[len(rows)-1][1]; recordedReleases[len(recordedReleases)-1].version != newest {
		t.Errorf("add release %s to recordedReleases", newest)
	}
	stored := &outcomeStore{dir: generatedFolder}
	for _, g := range listGeneratedPrograms() {
		for _, version := range listReleasesOf(g.cell) {
			if facts, err := stored.findFacts(version, g); err != nil || len(facts) < 2 {
				t.Fatalf("%s has the facts %v: %v", g.name(), facts, err)
			}
		}
	}
}

// These breaks passed all hand-written checks. Each is a program's name, a fact, and its values in 0.6.0 and 0.7.0.
func TestTheGeneratedProgramsShowWhat070Broke(t *testing.T) {
	stored := &outcomeStore{dir: generatedFolder}
	var differences []string
	for _, g := range listGeneratedPrograms() {
		if !slices.Contains(listReleasesOf(g.cell), "0.6.0") {
			continue
		}
		before, _ := stored.findFacts("0.6.0", g)
		after, _ := stored.findFacts("0.7.0", g)
		for _, d := range compareProgramFacts(before, after) {
			differences = append(differences, fmt.Sprintf("%s %s: %s -> %s", g.name(), d.item, before[d.item], after[d.item]))
		}
	}
	for name, pattern := range map[string]string{
		"an older PyTorch":             `torch/oldest-torch\S* status: 0 -> 1`,
		"a failed run exits 0":         `cluster/all-fail\+time\S* status: [12] -> 0`,
		"no best model without a site": `cluster/never-joins\S*shared-test-set\S* best-model: early -> none`,
		"no end without a site":        `cluster/\S*\+(target|patience)\+\S*shared-test-set\S* stopped_by: (target|patience) -> `,
		"the best model is replaced":   `cluster/retired\S* has-early-model: True -> False`,
		"a sweep reuses edited code":   `sweep/forked-child\S* edited-module: results \[10, 10\].* -> results \[1, 1\]`,
		"a script resumes itself":      `exit/status\+own-checkpoint\S* status: 0 -> 1`,
		"an overridden log":            `transformers/log-renames\S* best-model: \d+ -> None`,
	} {
		if !regexp.MustCompile(pattern).MatchString(strings.Join(differences, "\n")) {
			t.Errorf("no generated program shows: %s", name)
		}
	}
}
