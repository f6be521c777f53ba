package report

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/config"
	"weir/record"
	"weir/report/chart"
)

// Pool has the runs of one config. They differ in nothing but their seeds.
type Pool struct {
	Label   string              `json:"label"` // tells the pools apart: the name, and the settings in which pools of one name differ
	Runs    []int               `json:"runs"`  // their places in Comparison.Runs
	Figures map[string]Estimate `json:"figures"`
}

// Estimate is the mean of a figure over the runs of a pool.
type Estimate struct {
	Mean  float64 `json:"mean"`           // NaN if no run has the figure
	Error float64 `json:"standard_error"` // of the mean; NaN for less than two runs
	N     int     `json:"runs"`           // that have the figure
	Of    int     `json:"of"`             // runs of the pool
}

// NewEstimate returns the mean of those values that are finite.
func NewEstimate(values []float64) Estimate {
	e := Estimate{Of: len(values)}
	finite := slices.DeleteFunc(slices.Clone(values), func(v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) })
	e.N = len(finite)
	sum, squares := 0.0, 0.0
	for _, v := range finite {
		sum += v
	}
	e.Mean = sum / float64(e.N)
	for _, v := range finite {
		squares += (v - e.Mean) * (v - e.Mean)
	}
	e.Error = math.Sqrt(squares / float64(e.N-1) / float64(e.N))
	return e
}

// String writes the mean with its standard error, to two digits of the error: 0.8555 ± 0.0012. If
// some runs lack the figure, it says how many have it.
func (e Estimate) String() string {
	if e.N == 0 {
		return none
	}
	var text string
	varies := e.N > 1 && e.Error > 1e-12*math.Abs(e.Mean)
	if largest := math.Max(math.Abs(e.Mean), e.Error); varies && largest < 1e-4 { // as 'g' writes small values
		digits := math.Floor(math.Log10(math.Abs(e.Mean))) - math.Floor(math.Log10(e.Error)) + 1
		text = strconv.FormatFloat(e.Mean, 'e', int(max(0, digits)), 64) + " ± " + strconv.FormatFloat(e.Error, 'e', 1, 64)
	} else if varies {
		decimals := int(min(max(0, 1-math.Floor(math.Log10(e.Error))), 9))
		text = strconv.FormatFloat(e.Mean, 'f', decimals, 64) + " ± " + strconv.FormatFloat(e.Error, 'f', decimals, 64)
	} else if text = strconv.FormatFloat(e.Mean, 'g', 4, 64); math.Abs(e.Mean) >= 1e4 {
		text = strconv.FormatFloat(e.Mean, 'f', 0, 64)
	}
	if e.N < e.Of {
		text += fmt.Sprintf(" (%d of %d)", e.N, e.Of)
	}
	return text
}

// over scales an estimate.
func (e Estimate) over(unit float64) Estimate {
	e.Mean, e.Error = e.Mean/unit, e.Error/unit
	return e
}

// pools groups the runs whose configs differ only in their seeds. A run with a seed that its group
// has already begins another group: it repeats a run, and is no further sample.
func pools(runs []run) []Pool {
	var all []Pool
	var configs []string
	for i, l := range runs {
		own := l.Summary.Kind + fmt.Sprint(comparableSettings(l.Settings))
		at := slices.IndexFunc(all, func(p Pool) bool {
			return configs[p.Runs[0]] == own &&
				!slices.ContainsFunc(p.Runs, func(j int) bool { return runs[j].Summary.Seed == l.Summary.Seed })
		})
		if configs = append(configs, own); at < 0 {
			at, all = len(all), append(all, Pool{})
		}
		all[at].Runs = append(all[at].Runs, i)
	}
	first := make([]run, len(all))
	for i, p := range all {
		first[i] = runs[p.Runs[0]]
	}
	for i, label := range tellApart(first) {
		all[i].Label = label
	}
	return all
}

// comparableSettings returns the settings without what differs between runs of one config: the
// seed, the order of keys, and zeros, which a config.yaml has only if somebody wrote them.
func comparableSettings(all []config.Setting) []config.Setting {
	kept := slices.DeleteFunc(slices.Clone(all), func(s config.Setting) bool {
		isZero := slices.Contains([]string{"0", "0s", "false"}, s.Value)
		return s.Key == "seed" || isZero && !strings.HasPrefix(s.Key, "problem.args.")
	})
	slices.SortFunc(kept, func(a, b config.Setting) int { return strings.Compare(a.Key, b.Key) })
	return kept
}

// tellApart labels runs by name, and by as few settings as tell runs of one name apart; runs of one
// config by their folders.
func tellApart(runs []run) []string {
	keys, all := []string{"name"}, append(settingsOf(runs), runKind)
	labels := labelled(runs, keys)
	for _, kinds := range []bool{true, false} { // a kind decides about other keys
		for {
			best, most := "", labels
			for _, key := range all {
				if kinds && !strings.HasSuffix(key, ".kind") {
					continue
				}
				if with := labelled(runs, append(keys, key)); distinct(with) > distinct(most) {
					best, most = key, with
				}
			}
			if best == "" {
				break
			}
			keys, labels = append(keys, best), most
		}
	}
	if len(keys) > 1 && distinct(labelled(runs, keys[:1])) == 1 {
		labels = labelled(runs, keys[1:])
	}
	for _, folder := range []func(int) string{
		func(i int) string { return filepath.Base(runs[i].Dir) },
		func(i int) string { return runs[i].Dir },
		func(i int) string { return fmt.Sprintf("%d: %s", i+1, runs[i].Dir) }, // the same folder twice
	} {
		if distinct(labels) == len(runs) {
			break
		}
		for i := range labels {
			labels[i] = folder(i)
		}
	}
	return labels
}

func distinct(labels []string) int {
	seen := map[string]bool{}
	for _, l := range labels {
		seen[l] = true
	}
	return len(seen)
}

// settingsOf lists the keys of all runs, in the order of their configs.
func settingsOf(runs []run) (keys []string) {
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

// runKind stands for the kind of a run among its settings: simulated, or on a cluster.
const runKind = "run.kind"

// labelled writes the values of the keys: a kind by itself, others behind their keys.
func labelled(runs []run, keys []string) []string {
	labels := make([]string, len(runs))
	for i, l := range runs {
		var parts []string
		for _, key := range keys {
			value := l.Setting(key)
			switch {
			case key == "name":
				parts = append(parts, l.Summary.Name)
			case key == "aggregate.kind" && l.Setting("aggregate.memory") == "mean":
				parts = append(parts, value+" with memory") // else one name would mean two policies
			case key == runKind && l.Summary.Kind == "sim":
				parts = append(parts, "simulated")
			case key == runKind:
				parts = append(parts, l.Summary.Kind)
			case value == "":
			case strings.HasSuffix(key, ".kind"):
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

// column is a figure by which runs are compared.
type column struct {
	key  string // in Pool.Figures
	head string
	unit chart.Unit
	bar  bool // on a page, the figure has a bar
	of   func(r, first *ComparedRun) float64
}

// columns are the figures of a comparison. Missing values are NaN. First is the run that r is
// compared with.
func (c *Comparison) columns() []column {
	metricOf := func(name string, of func(record.Metric) float64) func(r, _ *ComparedRun) float64 {
		return func(r, _ *ComparedRun) float64 {
			if m, measured := r.Metrics[name]; measured {
				return of(m)
			}
			return math.NaN()
		}
	}
	metric := func(of func(record.Metric) float64) func(r, _ *ComparedRun) float64 { return metricOf(c.Metric, of) }
	final := func(m record.Metric) float64 { return m.Final }
	best := metric(func(m record.Metric) float64 { return m.Best })
	newest := func(n int, mean func(record.Metric) float64) func(r, _ *ComparedRun) float64 {
		return metric(func(m record.Metric) float64 {
			if m.Evaluations > 0 && m.Evaluations < n { // earlier builds did not count
				return math.NaN()
			}
			return mean(m)
		})
	}
	goal := "target"
	if c.Target != nil {
		goal = words(c.Target.Metric) + " " + chart.Number(c.Target.Value)
	}
	reached := func(of func(*record.TimeToTarget) float64) func(r, _ *ComparedRun) float64 {
		return func(r, _ *ComparedRun) float64 {
			if r.reached() == nil {
				return math.NaN()
			}
			return of(r.reached())
		}
	}
	value := func(v *float64) float64 {
		if v == nil {
			return math.NaN()
		}
		return *v
	}
	client := func(of func(record.Spread) float64) func(r, _ *ComparedRun) float64 {
		return func(r, _ *ComparedRun) float64 {
			if s, measured := r.ByClient[c.Metric]; measured {
				return of(s)
			}
			return math.NaN()
		}
	}
	each := func(r *ComparedRun) float64 { return float64(r.BytesUp) / float64(r.Sent) }
	end, other := "at the end", "sum_rate"
	if c.games { // it stands alone
		end = words(c.Metric) + " " + end
	}
	if c.Metric == other {
		other = "residual"
	}
	all := []column{
		{"best", "best " + words(c.Metric), chart.Plain, false, best},
		{"final", end, chart.Plain, false, metric(final)},
		{"other_final", words(other) + " at the end", chart.Plain, false, metricOf(other, final)},
		{"last10_mean", "mean of the last ten", chart.Plain, false, newest(10, func(m record.Metric) float64 { return m.Last10Mean })},
		{"seconds_to_target", "time to " + goal, chart.Seconds, false, reached(func(t *record.TimeToTarget) float64 { return t.Seconds })},
		{"speedup", "times faster", chart.Plain, true, func(r, _ *ComparedRun) float64 { return value(r.Speedup) }},
		{
			"worst_client", words(c.Metric) + " of the worst client", chart.Plain, false,
			client(func(s record.Spread) float64 { return s.Worst }),
		},
		{"median_client", "of the median client", chart.Plain, false, client(func(s record.Spread) float64 { return s.Median })},
		{"best_client", "of the best client", chart.Plain, false, client(func(s record.Spread) float64 { return s.Best })},
		{"client_deviation", "deviation between clients", chart.Plain, false, client(func(s record.Spread) float64 { return s.Deviation })},
		{"bias", "bias", chart.Plain, true, func(r, _ *ComparedRun) float64 { return r.Bias }},
		{"staleness", "staleness", chart.Plain, false, func(r, _ *ComparedRun) float64 { return r.StalenessMean }},
		{
			"bytes_to_target", "bytes up to " + goal, chart.Bytes, false,
			reached(func(t *record.TimeToTarget) float64 { return float64(t.BytesUp) }),
		},
		{"bytes_up", "bytes up", chart.Bytes, false, func(r, _ *ComparedRun) float64 { return float64(r.BytesUp) }},
		{
			"bytes_saved", "times fewer bytes an update", chart.Plain, false,
			func(r, first *ComparedRun) float64 { return each(first) / each(r) },
		},
		{"seconds", clock(c.Runs[0].Kind), chart.Seconds, false, func(r, _ *ComparedRun) float64 { return r.VirtualSeconds }},
		{"versions", "versions", chart.Plain, false, func(r, _ *ComparedRun) float64 { return float64(r.Versions) }},
		{
			"updates_per_second", "updates a second", chart.Plain, false,
			func(r, _ *ComparedRun) float64 { return float64(r.Committed) / r.VirtualSeconds },
		},
		{"gini", "participation, Gini", chart.Plain, false, func(r, _ *ComparedRun) float64 { return r.Gini }},
		{"last50_mean", "mean of the last fifty", chart.Plain, false, newest(50, func(m record.Metric) float64 { return m.Last50Mean })},
		{
			"best_minus_first", "best minus the first config's", chart.Plain, false,
			func(r, first *ComparedRun) float64 { return best(r, nil) - best(first, nil) },
		},
	}
	var without []string
	if len(c.Pools) == 1 { // there is nothing to compare with
		without = []string{"best_minus_first", "speedup", "bytes_saved"}
	}
	if !slices.ContainsFunc(c.Runs, func(r ComparedRun) bool { return r.ByClient != nil }) {
		without = append(without, "worst_client", "median_client", "best_client", "client_deviation")
	}
	if c.games { // nothing is averaged, and residuals differ by orders of magnitude
		without = append(without, "best", "best_minus_first", "last10_mean", "last50_mean", "bias", "gini")
	} else {
		without = append(without, "other_final")
	}
	return slices.DeleteFunc(all, func(own column) bool { return slices.Contains(without, own.key) })
}

// result is the figure that runs are judged by: games by their end, since they may pass an
// equilibrium on a cycle.
func (c *Comparison) result() string {
	if c.games {
		return "final"
	}
	return "best"
}

// partner is the run of the pool that run i is compared with: that of the same seed, or else the
// first.
func (c *Comparison) partner(p Pool, i int) int {
	for _, j := range p.Runs {
		if c.Runs[j].Seed == c.Runs[i].Seed {
			return j
		}
	}
	return p.Runs[0]
}

// estimate fills in the figures of the pools.
func (c *Comparison) estimate() {
	for p := range c.Pools {
		c.Pools[p].Figures = map[string]Estimate{}
		for _, column := range c.columns() {
			var values []float64
			for _, i := range c.Pools[p].Runs {
				values = append(values, column.of(&c.Runs[i], &c.Runs[c.partner(c.Pools[0], i)]))
			}
			e := NewEstimate(values)
			// The longer runs alone would flatter a pool.
			if e.N < e.Of && (column.key == "last10_mean" || column.key == "last50_mean") {
				e = NewEstimate(nil)
			}
			c.Pools[p].Figures[column.key] = e
		}
	}
}

// table has the best values and the other figures in which the pools differ, a row for each pool.
// Of a single pool it has all that are measured.
func (c *Comparison) table() *grid {
	g := &grid{Head: []string{"run"}}
	for i, p := range c.Pools {
		g.Rows = append(g.Rows, []cell{{Text: p.Label, Color: i, Swatch: true}})
	}
	always := 1
	if c.games { // equilibria differ in their sum rates
		always = 2
	}
	for n, column := range c.columns() {
		largest := 0.0
		for _, p := range c.Pools {
			if f := p.Figures[column.key]; f.N > 0 {
				largest = math.Max(largest, math.Abs(f.Mean))
			}
		}
		unit, name := column.unit.Scale(largest)
		texts := make([]string, len(c.Pools))
		for i, p := range c.Pools {
			texts[i] = p.Figures[column.key].over(unit).String()
		}
		if distinct(texts) == 1 && (texts[0] == none || len(texts) > 1 && n >= always) {
			continue
		}
		saves := func(p Pool) bool { return math.Abs(p.Figures[column.key].Mean-1) > 0.01 }
		if column.key == "bytes_saved" && !slices.ContainsFunc(c.Pools, saves) { // 0.99995 times fewer is noise
			continue
		}
		if name != "" {
			name = " (" + name + ")"
		}
		g.Head = append(g.Head, column.head+name)
		for i, p := range c.Pools {
			made := cell{Text: texts[i], Color: i, Strong: n == 0}
			if column.bar {
				made.Bar = percentOf(p.Figures[column.key].Mean, math.Max(1, largest))
			}
			g.Rows[i] = append(g.Rows[i], made)
		}
	}
	return g
}

// Table returns the figures in which the configs differ: a row of names, and a row for each config.
func (c *Comparison) Table() [][]string {
	g := c.table()
	rows := [][]string{g.Head}
	for _, r := range g.Rows {
		var texts []string
		for _, cell := range r {
			texts = append(texts, cell.Text)
		}
		rows = append(rows, texts)
	}
	return rows
}
