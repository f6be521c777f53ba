package coordinator

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"testing"

	"weir/config"
	"weir/kind"
)

// This file generates configs from the schema, so that a new kind or switch is tested without being listed.

// algorithmKeyPattern matches the keys that decide how a run trains.
var algorithmKeyPattern = regexp.MustCompile(`^(local|compress|aggregate|staleness|outer|selection)\.|^clients\.concurrency$`)

// level is one value of a key.
type level struct{ key, value string }

// cell holds the values of a config, by key.
type cell map[string]string

func (c cell) sets() (sets []string) {
	for _, key := range slices.Sorted(maps.Keys(c)) {
		sets = append(sets, key+"="+c[key])
	}
	return sets
}

// with returns the union of two cells, or nil if they contradict each other.
func (c cell) with(other cell) cell {
	union := maps.Clone(c)
	for key, value := range other {
		if own, has := c[key]; has && own != value {
			return nil
		}
		union[key] = value
	}
	return union
}

// cellGenerator builds valid configs on top of a base.
type cellGenerator struct {
	base   []string
	levels []level
	needs  map[level]cell // a smallest valid cell that has the level
}

// prerequisites are what some levels need besides the kind that has their key.
var prerequisites = []cell{
	{},
	{"clients.concurrency": "4"},
	{"aggregate.kind": "fedavg"},
	{"aggregate.kind": "co2"},
	{"aggregate.window": "700ms"},
	{"aggregate.kind": "fedavg", "compress.kind": "topk", "clients.concurrency": "4"},
	{"aggregate.kind": "fedavg", "clients.concurrency": "4", "selection.kind": "heteroselect"},
	{"aggregate.kind": "fedavg", "compress.kind": "topk", "clients.concurrency": "4", "selection.adapt_density": "true"},
	{"local.schedule.versions": "20"},
	{"outer.schedule.versions": "20"},
}

// newCellGenerator finds the levels: every kind, option and switch, and a value for each number that
// is off by default. It also returns the keys and choices that no config on this base accepts.
func newCellGenerator(base ...string) (g *cellGenerator, untested []string) {
	g = &cellGenerator{base: base, needs: map[level]cell{}}
	for _, d := range config.Describe() {
		if !algorithmKeyPattern.MatchString(d.Name) || slices.Equal(d.Kinds, []string{"program"}) && d.Chooser != "problem.kind" {
			continue
		}
		choices := d.Options
		switch {
		case d.List() != nil:
			choices = d.List().Names()
		case d.Type.Kind() == reflect.Bool:
			choices = []string{"true"}
		case len(choices) == 0 && (d.Default.CanInt() || d.Default.CanUint() || d.Default.CanFloat()) && d.Default.IsZero() ||
			d.Name == "clients.concurrency":
			if !slices.ContainsFunc([]string{"4", "0.5", "1", "1s"}, func(value string) bool { return g.addLevel(&d, value) }) {
				untested = append(untested, d.Name)
			}
		}
		for _, choice := range choices {
			if choice != "program" && !g.addLevel(&d, choice) { // cli's tests have the aggregation programs
				untested = append(untested, d.Name+"="+choice)
			}
		}
	}
	return g, untested
}

func (g *cellGenerator) addLevel(d *kind.Described, value string) bool {
	l := level{d.Name, value}
	if g.needs[l] != nil {
		return true
	}
	own := cell{d.Name: value}
	if d.Chooser != "" && !slices.Contains(d.Kinds, "learn") {
		own[d.Chooser] = d.Kinds[0]
	}
	if needs := g.complete(own); needs != nil {
		g.levels, g.needs[l] = append(g.levels, l), needs
	}
	return g.needs[l] != nil
}

// complete returns a valid cell that contains c, or nil.
func (g *cellGenerator) complete(c cell) cell {
	if c == nil {
		return nil
	}
	for _, more := range prerequisites {
		if union := c.with(more); g.isValid(union) {
			return union
		}
	}
	return nil
}

func (g *cellGenerator) isValid(c cell) bool {
	if c == nil {
		return false
	}
	_, err := config.New(append(slices.Clone(g.base), c.sets()...)...)
	return err == nil
}

// generate returns cells in which every level occurs, or every pair of levels that weir accepts.
func (g *cellGenerator) generate(t *testing.T, pairwise bool) (cells []cell) {
	t.Helper()
	random, covered, refused := rand.New(rand.NewPCG(1, 2)), map[[2]level]bool{}, 0
	addsPairs := func(c cell, l level) bool {
		for key, value := range c {
			if other := (level{key, value}); g.needs[other] != nil && key != l.key && !covered[[2]level{l, other}] {
				return pairwise || !covered[[2]level{l, l}]
			}
		}
		return false
	}
	for i, a := range g.levels {
		for _, b := range g.levels[i:] {
			if covered[[2]level{a, b}] || a != b && (!pairwise || a.key == b.key) {
				continue
			}
			c := g.complete(g.needs[a].with(g.needs[b]))
			if c == nil {
				refused++
				continue
			}
			for _, j := range random.Perm(len(g.levels)) {
				if l := g.levels[j]; c[l.key] == "" && addsPairs(c, l) && g.isValid(c.with(g.needs[l])) {
					c = c.with(g.needs[l])
				}
			}
			for key, value := range c {
				for otherKey, otherValue := range c {
					covered[[2]level{{key, value}, {otherKey, otherValue}}] = true
				}
			}
			cells = append(cells, c)
		}
	}
	t.Logf("%d cells for %d levels; %d pairs are refused", len(cells), len(g.levels), refused)
	return cells
}
