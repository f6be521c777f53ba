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
			l := scripted(t, name, cycle, 0, .2, .4, .6, .7, .7, .7, end, end, end, end, end, end)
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
			"No winner: a leads b by 0.05 in the mean test accuracy over versions 9.6 to 12 (1 seed), " +
				"but one seed is not enough to rule out chance.",
		},
		{
			seeded("a", 1, .81, .83, .85), seeded("b", 1, .70, .73, .73),
			"a is better than b by 0.1100 ± 0.0058 in the mean test accuracy over versions 9.6 to 12 (3 seeds).",
		},
		{
			seeded("steady", 1, .8),
			[]*record.Loaded{scripted(t, "spiky", 1, 0, .2, .85, .6, .6, .6, .6, .6, .6)},
			"No winner: steady leads spiky by 0.1888 in the mean test accuracy over 6.4 s to 8 s of virtual time (1 seed), " +
				"but one seed is not enough to rule out chance. By the best single evaluation, spiky is ahead.",
		},
		{
			seeded("a", 1, .80, .82, .84), seeded("b", 1, .83, .79, .81),
			"No winner: a leads b by 0.010 ± 0.020 in the mean test accuracy over versions 9.6 to 12 (3 seeds), but " +
				"the difference is not statistically significant; run more seeds.",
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

// Runs that stop at their target all end near it, so the time decides, and not a higher last evaluation.
func TestRunsThatStopAtTheirTargetAreRankedByTime(t *testing.T) {
	var runs []*record.Loaded
	for seed, cycle := range []float64{1, 1.1, 1.2} {
		for _, l := range []*record.Loaded{
			scripted(t, "slow", 2*cycle, 0, .2, .4, .6, .7, .7, .7, .7, .7, .8, .99),
			scripted(t, "fast", cycle, 0, .2, .4, .6, .7, .7, .7, .7, .7, .8, .9),
		} {
			l.Summary.Seed, l.Summary.StoppedBy = uint64(seed), "target"
			runs = append(runs, l)
		}
	}
	c, err := Compare(runs, &Target{"test_accuracy", .75})
	must(t, err)
	if got, want := c.describeLeadOverRunnerUp(), "fast reaches the target 11.00 ± 0.58 s sooner than slow (3 seeds)."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
