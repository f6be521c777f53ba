package cells

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"

	"weir/config"
	"weir/internal/suite"
)

// Two configs that differ in one key of the algorithm, after resolution, have different descriptions.
func TestEveryKeyOfTheAlgorithmChangesTheDescription_Full(t *testing.T) {
	suite.Full(t)
	g, _ := NewGenerator("clients.count=8")
	for _, d := range describeAlgorithmKeys() { // the generator leaves out the numbers that are on by default
		if listChoices(&d) == nil && !d.IsSection() && d.Name != "staleness.factors" {
			_ = slices.ContainsFunc([]string{"0.35", "3", "3s"}, func(value string) bool { return g.addLevel(&d, value) })
		}
	}
	cells, keys := 0, map[string]bool{}
	for _, l := range g.levels {
		for _, around := range prerequisites[:4] {
			cell := g.needs[l].with(around)
			own, err := config.New(slices.Concat(g.base, cell.Sets())...)
			if cell == nil || err != nil || l.key == "compress.budget" { // that only moves vectors to the disk
				continue
			}
			for _, other := range g.levels {
				if other.key != l.key {
					continue
				}
				if cell[l.key] = other.value; other == l {
					delete(cell, l.key)
				}
				changed, err := config.New(slices.Concat(g.base, cell.Sets())...)
				if err != nil || bytes.Equal(own.YAML(), changed.YAML()) ||
					len(config.CompareSettings([]config.Config{own, changed})) == 0 {
					continue
				}
				cells, keys[l.key] = cells+1, true
				if reflect.DeepEqual(own.DescribeRun(), changed.DescribeRun()) {
					t.Errorf("%s=%s does not change the description of %q: %s",
						l.key, l.value, cell.Sets(), own.DescribeRun().FormatMethods())
				}
			}
		}
	}
	t.Logf("%d cells of %d keys", cells, len(keys))
	for _, l := range g.levels {
		if !keys[l.key] && l.key != "compress.budget" && l.key != "local.optimizer" { // the optimiser has one value
			t.Errorf("%s was not varied", l.key)
		}
	}
}

// This test has the keys for which the generator has no cells, and a few of its others.
func TestKeysOfProgramsAndPrivacyChangeTheDescription(t *testing.T) {
	for base, sets := range map[string][]string{
		"aggregate={kind: program, command: [a]}": {"aggregate.name=x", "aggregate.args.mu=0", "aggregate.command=[b]"},
		"selection={kind: program, command: [a]}": {"selection.name=x", "selection.args.d=2", "selection.command=[b]"},
		"staleness={kind: table, factors: [1]}":   {"staleness.factors=[1, 0.5]"},
		"aggregate.step=0.5":                      {"aggregate.step=0.3"},
		"privacy.kind=client":                     {"privacy.epsilon=3", "privacy.delta=1e-6", "privacy.clip=2"},
		"problem.kind=learn": {
			"problem.l2=0.1", "problem.class_weights=balanced", "local.lr=0.3", "local.prox=1", "aggregate.max_norm=12x",
		},
	} {
		for _, set := range sets {
			own, err := config.New(base)
			changed, errChanged := config.New(base, set)
			if err := errors.Join(err, errChanged); err != nil || reflect.DeepEqual(own.DescribeRun(), changed.DescribeRun()) {
				t.Errorf("%s does not change the description: %v", set, err)
			}
		}
	}
}
