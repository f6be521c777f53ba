package report

import (
	"strings"
	"testing"

	"weir/record"
)

// A comparison says by how much the best config is ahead, and when that may be chance.
func TestComparisonSaysWhetherTheLeadIsChance(t *testing.T) {
	seeded := func(name string, cycle float64, ends ...float64) (runs []*record.Loaded) {
		for seed, end := range ends {
			l := scripted(t, name, cycle, 0, .2, .4, .6, .7, .7, .7, end)
			l.Summary.Seed = uint64(seed)
			runs = append(runs, l)
		}
		return runs
	}
	for _, c := range []struct {
		a, b []*record.Loaded
		want string
	}{
		{
			seeded("a", 1, .8), seeded("b", 10, .75),
			"a is better than b by 0.05 (1 seed), and reached the same quality 10 times sooner. One seed is not enough to rule out chance.",
		},
		{seeded("a", 1, .80, .82, .84), seeded("b", 1, .70, .73, .73), "a is better than b by 0.1000 ± 0.0058 (3 seeds)."},
		{
			seeded("a", 1, .80, .82, .84), seeded("b", 1, .83, .79, .81),
			"a is better than b by 0.010 ± 0.020 (3 seeds): the difference is not statistically significant; run more seeds.",
		},
		{seeded("a", 1, .8), seeded("b", 1, .8), ""}, // none is best
	} {
		compared, err := Compare(append(c.a, c.b...), nil)
		must(t, err)
		if got := strings.Join(compared.Caveats(), " "); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
