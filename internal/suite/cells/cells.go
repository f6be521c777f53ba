// Package cells generates configs from the schema, so that a new kind or key is tested without being
// listed. The agreement test of package coordinator uses it, and so does the effect test beside it.
package cells

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/kind"
)

// algorithmKeyPattern matches the keys that decide how a run trains.
var algorithmKeyPattern = regexp.MustCompile(`^(local|compress|aggregate|staleness|outer|selection)\.|^clients\.(concurrency|arrivals)$`)

// describeAlgorithmKeys leaves out the keys of aggregation programs and of secure aggregation, which
// need other processes. cli's tests cover them.
func describeAlgorithmKeys() []kind.Described {
	return slices.DeleteFunc(slices.Clone(config.Describe()), func(d kind.Described) bool {
		return !algorithmKeyPattern.MatchString(d.Name) || d.Name == "aggregate.secure" || d.Name == "aggregate.groups" ||
			d.Name == "staleness.name" || // a label
			d.Chooser == "outer.schedule.kind" && slices.Equal(d.Kinds, []string{"budget"}) || // only local.schedule accepts that kind
			slices.Equal(d.Kinds, []string{"program"}) && d.Chooser != "problem.kind"
	})
}

// listChoices returns the values of a kind, an option or a switch.
func listChoices(d *kind.Described) []string {
	switch {
	case d.List() != nil:
		return slices.DeleteFunc(slices.Clone(d.List().Names()), func(name string) bool {
			return name == "program" || name == "budget" && d.Name == "outer.schedule.kind"
		})
	case d.Type.Kind() == reflect.Bool:
		return []string{"true"}
	}
	return d.Options
}

func isNumber(d *kind.Described) bool {
	return d.Default.CanInt() || d.Default.CanUint() || d.Default.CanFloat()
}

// level is one value of a key.
type level struct{ key, value string }

// Cell holds the values of a config, by key.
type Cell map[string]string

// Sets returns the cell as arguments of --set.
func (c Cell) Sets() (sets []string) {
	for _, key := range slices.Sorted(maps.Keys(c)) {
		sets = append(sets, key+"="+c[key])
	}
	return sets
}

// with returns the union of two cells, or nil if they contradict each other.
func (c Cell) with(other Cell) Cell {
	union := maps.Clone(c)
	for key, value := range other {
		if own, has := c[key]; has && own != value {
			return nil
		}
		union[key] = value
	}
	return union
}

// Generator builds valid configs on top of a base.
type Generator struct {
	base   []string
	levels []level
	needs  map[level]Cell // a smallest valid cell that has the level
}

// prerequisites are what some levels need besides the kind that has their key.
var prerequisites = []Cell{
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
	{"staleness.factors": "[1, 0.7, 0.5]"},
	{"aggregate.kind": "fedavg", "compress.kind": "topk", "compress.feedback": "ec"},
	{"local.steps": "4", "stop.steps": "200"},
}

// NewGenerator finds the levels: every kind, option and switch, and a value for each number that
// is off by default. It also returns the keys and choices that no config on this base accepts.
func NewGenerator(base ...string) (g *Generator, untested []string) {
	g = &Generator{base: base, needs: map[level]Cell{}}
	for _, d := range describeAlgorithmKeys() {
		choices := listChoices(&d)
		if len(choices) == 0 && isNumber(&d) && d.Default.IsZero() || d.Name == "clients.concurrency" {
			if !slices.ContainsFunc([]string{"4", "0.5", "1", "1s"}, func(value string) bool { return g.addLevel(&d, value) }) {
				untested = append(untested, d.Name)
			}
		}
		if d.Name == "clients.arrivals" {
			choices = []string{"[3]"}
		}
		if d.Name == "aggregate.window" {
			choices = []string{"auto"}
		}
		for _, choice := range choices {
			if !g.addLevel(&d, choice) {
				untested = append(untested, d.Name+"="+choice)
			}
		}
	}
	return g, untested
}

func (g *Generator) addLevel(d *kind.Described, value string) bool {
	l := level{d.Name, value}
	if g.needs[l] != nil {
		return true
	}
	own := Cell{d.Name: value}
	if d.Chooser != "" && !slices.Contains(d.Kinds, "learn") {
		own[d.Chooser] = d.Kinds[0]
	}
	if needs := g.complete(own); needs != nil {
		g.levels, g.needs[l] = append(g.levels, l), needs
	}
	return g.needs[l] != nil
}

// complete returns a valid cell that contains c, or nil.
func (g *Generator) complete(c Cell) Cell {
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

func (g *Generator) isValid(c Cell) bool {
	if c == nil {
		return false
	}
	_, err := config.New(append(slices.Clone(g.base), c.Sets()...)...)
	return err == nil
}

// Generate returns cells in which every level occurs, or every pair of levels that weir accepts.
func (g *Generator) Generate(t *testing.T, pairwise bool) (cells []Cell) {
	t.Helper()
	random, covered, refused := rand.New(rand.NewPCG(1, 2)), map[[2]level]bool{}, 0
	addsPairs := func(c Cell, l level) bool {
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

// Levels returns a smallest valid cell for each level of the keys with a prefix.
func (g *Generator) Levels(prefix string) (cells []Cell) {
	for _, l := range g.levels {
		if strings.HasPrefix(l.key, prefix) {
			cells = append(cells, g.needs[l])
		}
	}
	return cells
}
