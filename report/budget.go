package report

import (
	"fmt"
	"math"
	"slices"

	"weir/kind"
	"weir/record"
)

// Budget compares runs at equal cost, seed by seed. The budget is what a reference run had used at
// a given version. A run's result is the mean of the metric over the last third of the budget.
type Budget struct {
	Title string   `yaml:"title"`
	Of    string   `yaml:"of"`  // time, bytes, samples or versions
	Run   string   `yaml:"run"` // the reference run, whose cost sets the budget
	At    uint64   `yaml:"at"`  // the version of the reference run at which its cost is taken
	Runs  []string `yaml:"runs"`
}

// Check validates the fields that do not depend on any run. It returns nil if they are valid.
func (b Budget) Check() *kind.Fault {
	if _, err := axisByName(b.Of, ""); err != nil {
		return &kind.Fault{Key: "of", Err: errUnknownAxis}
	}
	return nil
}

// CompareAtBudget compares the budget's runs at equal cost. It returns a header row, then a row per
// config.
func (c *Comparison) CompareAtBudget(runs []*record.Loaded, b Budget) ([][]string, error) {
	x, err := axisByName(b.Of, c.clock)
	if err != nil {
		return nil, fmt.Errorf("budget %q: %w", b.Title, err)
	}
	if len(b.Runs) == 0 {
		return nil, fmt.Errorf("budget %q: runs: must name the runs to compare", b.Title)
	}
	chosen, err := c.runGroupsByLabel(append([]string{b.Run}, b.Runs...))
	if err != nil {
		return nil, fmt.Errorf("budget %q: %w", b.Title, err)
	}
	best := "best " + metricLabel(c.Metric)
	table := [][]string{{
		"run", "versions", "million samples", "time (s)", "mean of the last third", "minus the first config's",
		best, "best minus mean",
	}}
	var first []float64
	columns := make([][]Estimate, len(table[0])-1)
	for _, pool := range chosen[1:] {
		figures := make([][]float64, 7)
		for n, i := range pool.Runs {
			base := c.findRunWithSameSeed(chosen[0], i)
			limit := x.valueOf(loadedRun{runs[base]}.evaluationAt(b.At))
			s, ok := resultWithinBudget(runs[i], x, c.Metric, limit)
			if !ok || runs[base].Summary.Versions < b.At {
				return nil, fmt.Errorf("budget %q: %s ended before it used up the budget, which is the cost of %s at version %d", b.Title,
					c.Runs[i].Label, b.Run, b.At)
			}
			if len(first) <= n {
				first = append(first, s.mean)
			}
			for k, v := range []float64{
				float64(s.lastVersion.Version), float64(s.lastVersion.Samples) / 1e6, s.lastVersion.Time, s.mean, s.mean - first[n],
				s.best, s.best - s.mean,
			} {
				figures[k] = append(figures[k], v)
			}
		}
		for k, f := range figures {
			columns[k] = append(columns[k], NewEstimate(f))
		}
		table = append(table, []string{pool.Label})
	}
	for k, digits := range []int{3, 3, 3, 4, 2, 4, 2} {
		for i, text := range formatColumn(columns[k], digits) {
			table[i+1] = append(table[i+1], text)
		}
	}
	return table, nil
}

// runGroupsByLabel returns the pools with these labels.
func (c *Comparison) runGroupsByLabel(labels []string) ([]Pool, error) {
	var found []Pool
	for _, label := range labels {
		i := slices.IndexFunc(c.Pools, func(p Pool) bool { return p.Label == label })
		if i < 0 {
			return nil, fmt.Errorf("no run is named %q", label)
		}
		found = append(found, c.Pools[i])
	}
	return found, nil
}

// resultAtCostLimit is the result of a run within a budget.
type resultAtCostLimit struct {
	mean, best  float64
	lastVersion record.VersionRow // the last evaluation within the budget
}

// resultWithinBudget summarises a run up to the cost limit. ok is false if the run ended before the
// limit.
func resultWithinBudget(run *record.Loaded, x xAxis, metric string, limit float64) (s resultAtCostLimit, ok bool) {
	var recent []float64
	better := math.Min
	if run.Summary.LargerIsBetter(metric) {
		better = math.Max
	}
	s.best = -better(math.Inf(-1), math.Inf(1)) // the worst possible value
	for _, v := range run.Evaluated {
		if ok = x.valueOf(v) >= limit; x.valueOf(v) > limit {
			break
		}
		value, measured := v.Metrics.Get(metric)
		if !measured {
			continue
		}
		s.lastVersion, s.best = v, better(s.best, value)
		if x.valueOf(v) > limit*2/3 {
			recent = append(recent, value)
		}
	}
	s.mean = NewEstimate(recent).Mean
	return s, ok
}
