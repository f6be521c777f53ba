package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"

	"weir/aggregate"
)

func TestEveryPairOfValuesMeets(t *testing.T) {
	listPairs := func(cells []cell) map[string]bool {
		pairs := map[string]bool{}
		for _, c := range cells {
			for i := range c {
				for k := range i {
					pairs[fmt.Sprint(k, c[k], " and ", i, c[i])] = true
				}
			}
		}
		return pairs
	}
	for _, f := range families {
		covered := listPairs(f.listCells())
		for pair := range listPairs(slices.DeleteFunc(listCombinations(f.axes), f.isExcluded)) {
			if !covered[pair] {
				t.Errorf("no program of %s has %s", f.name, pair)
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

func TestEveryProgramHasItsOutcome(t *testing.T) {
	stored := &outcomeStore{path: outcomesFile}
	for _, p := range listPrograms() {
		if facts, err := stored.findFacts(p); err != nil || len(facts) == 0 {
			t.Fatalf("%s has the facts %v: %v", p.name, facts, err)
		}
	}
}
