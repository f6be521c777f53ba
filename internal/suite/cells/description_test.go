package cells

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"weir/config"
	"weir/internal/suite"
)

// Two configs that differ in one key of the algorithm, after resolution, have different descriptions.
func TestEveryKeyOfTheAlgorithmChangesTheDescription_Long(t *testing.T) {
	suite.Long(t)
	g, _ := NewGenerator("clients.count=8")
	cells, keys := 0, map[string]bool{}
	for _, l := range g.levels {
		for _, around := range prerequisites[:min(len(prerequisites), suite.Repeats(1, len(prerequisites)))] {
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
				if err != nil || bytes.Equal(own.YAML(), changed.YAML()) {
					continue
				}
				cells, keys[l.key] = cells+1, true
				if reflect.DeepEqual(own.DescribeRun(), changed.DescribeRun()) {
					t.Errorf("%s=%s does not change the description of %q: %s", l.key, l.value, cell.Sets(), own.DescribeRun().FormatMethods())
				}
			}
		}
	}
	if t.Logf("%d cells of %d keys", cells, len(keys)); len(keys) < 50 {
		t.Error("too few keys were varied")
	}
}
