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

// Pool groups the runs of one config, which differ only in their seeds.
type Pool struct {
	Label   string              `json:"label"` // the name, plus the settings that distinguish pools of the same name
	Runs    []int               `json:"runs"`  // indices into Comparison.Runs
	Figures map[string]Estimate `json:"figures"`
}

// Estimate is the mean of a statistic over the runs of a pool, with its standard error.
type Estimate struct {
	Mean  float64 `json:"mean"`           // NaN if no run has a value
	Error float64 `json:"standard_error"` // standard error of the mean; NaN for fewer than two runs
	N     int     `json:"runs"`           // number of runs that have a value
	Of    int     `json:"of"`             // number of runs in the pool
}

// NewEstimate returns the mean and standard error of the finite values.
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

// String formats the mean and its standard error, to two significant digits of the error:
// 0.8555 ± 0.0012. If some runs lack a value, it adds how many have one.
func (e Estimate) String() string {
	if e.N == 0 {
		return missingValueText
	}
	var text string
	varies := e.N > 1 && e.Error > 1e-12*math.Abs(e.Mean)
	if largest := math.Max(math.Abs(e.Mean), e.Error); varies && largest < 1e-4 { // the threshold of format 'g'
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

// dividedBy returns the estimate divided by unit.
func (e Estimate) dividedBy(unit float64) Estimate {
	e.Mean, e.Error = e.Mean/unit, e.Error/unit
	return e
}

// groupRunsByConfig groups the runs whose configs differ only in their seeds. A run whose seed is
// already in its group starts a new group, because it is a repetition and not an independent
// sample.
func groupRunsByConfig(runs []loadedRun) []Pool {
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
	first := make([]loadedRun, len(all))
	for i, p := range all {
		first[i] = runs[p.Runs[0]]
	}
	for i, label := range uniqueLabels(first) {
		all[i].Label = label
	}
	return all
}

// comparableSettings normalises settings so that runs of one config compare equal. It sorts the
// keys, and drops the seed and zero values, which a config.yaml has only if they were explicit.
func comparableSettings(all []config.Setting) []config.Setting {
	kept := slices.DeleteFunc(slices.Clone(all), func(s config.Setting) bool {
		isZero := slices.Contains([]string{"0", "0s", "false"}, s.Value)
		return s.Key == "seed" || isZero && !strings.HasPrefix(s.Key, "problem.args.")
	})
	slices.SortFunc(kept, func(a, b config.Setting) int { return strings.Compare(a.Key, b.Key) })
	return kept
}

// uniqueLabels labels runs by name, and greedily adds the settings needed to distinguish runs of
// the same name. Runs with identical configs are labelled by their folders.
func uniqueLabels(runs []loadedRun) []string {
	keys, all := []string{"name"}, append(settingKeys(runs), runKindKey)
	labels := labelsFromKeys(runs, keys)
	for _, kinds := range []bool{true, false} { // try kind keys first, since they determine which other keys exist
		for {
			best, bestLabels := "", labels
			for _, key := range all {
				if kinds && !strings.HasSuffix(key, ".kind") {
					continue
				}
				if with := labelsFromKeys(runs, append(keys, key)); countDistinct(with) > countDistinct(bestLabels) {
					best, bestLabels = key, with
				}
			}
			if best == "" {
				break
			}
			keys, labels = append(keys, best), bestLabels
		}
	}
	if len(keys) > 1 && countDistinct(labelsFromKeys(runs, keys[:1])) == 1 {
		labels = labelsFromKeys(runs, keys[1:])
	}
	for _, folder := range []func(int) string{
		func(i int) string { return filepath.Base(runs[i].Dir) },
		func(i int) string { return runs[i].Dir },
		func(i int) string { return fmt.Sprintf("%d: %s", i+1, runs[i].Dir) }, // the same folder was given twice
	} {
		if countDistinct(labels) == len(runs) {
			break
		}
		for i := range labels {
			labels[i] = folder(i)
		}
	}
	return labels
}

func countDistinct(labels []string) int {
	seen := map[string]bool{}
	for _, l := range labels {
		seen[l] = true
	}
	return len(seen)
}

// settingKeys lists the config keys of all runs, except name and seed, in order of appearance.
func settingKeys(runs []loadedRun) (keys []string) {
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

// runKindKey is a pseudo-key for whether a run was simulated or ran on a cluster.
const runKindKey = "run.kind"

// labelsFromKeys builds a label for each run from the keys: a kind as its value, others as
// key=value.
func labelsFromKeys(runs []loadedRun, keys []string) []string {
	labels := make([]string, len(runs))
	for i, l := range runs {
		var parts []string
		for _, key := range keys {
			value := l.Setting(key)
			switch {
			case key == "name":
				parts = append(parts, l.Summary.Name)
			case key == "aggregate.kind" && l.Setting("aggregate.memory") == "mean" && value != "adaptive":
				parts = append(parts, value+" with memory") // otherwise two policies would share a label
			case key == runKindKey && l.Summary.Kind == "sim":
				parts = append(parts, "simulated")
			case key == runKindKey:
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

// comparisonColumn is a statistic by which runs are compared, and a column of the comparison table.
type comparisonColumn struct {
	key     string // key in Pool.Figures
	heading string
	unit    chart.Unit
	showBar bool // the page draws a bar below the value
	valueOf func(r, first *ComparedRun) float64
}

// columns returns the statistics of the comparison. Their value functions take a run and the
// baseline run that it is compared with, and return NaN for a missing value.
func (c *Comparison) columns() []comparisonColumn {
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
			if m.Evaluations > 0 && m.Evaluations < n { // Evaluations is 0 in records of earlier builds
				return math.NaN()
			}
			return mean(m)
		})
	}
	goal := "target"
	if c.Target != nil {
		goal = metricLabel(c.Target.Metric) + " " + chart.Number(c.Target.Value)
	}
	reached := func(of func(*record.TimeToTarget) float64) func(r, _ *ComparedRun) float64 {
		return func(r, _ *ComparedRun) float64 {
			if r.reliableTimeToTarget() == nil {
				return math.NaN()
			}
			return of(r.reliableTimeToTarget())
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
	bytesPerUpdate := func(r *ComparedRun) float64 { return r.uploadedBytes() / float64(r.Sent) }
	end, other := "at the end", "sum_rate"
	if c.allWaterFillingGames { // no "best" column precedes it to name the metric
		end = metricLabel(c.Metric) + " " + end
	}
	if c.Metric == other {
		other = "residual"
	}
	all := []comparisonColumn{
		{"best", "best " + metricLabel(c.Metric), chart.Plain, false, best},
		{"final", end, chart.Plain, false, metric(final)},
		{"other_final", metricLabel(other) + " at the end", chart.Plain, false, metricOf(other, final)},
		{"last10_mean", "mean of the last ten", chart.Plain, false, newest(10, func(m record.Metric) float64 { return m.Last10Mean })},
		{"seconds_to_target", "time to " + goal, chart.Seconds, false, reached(func(t *record.TimeToTarget) float64 { return t.Seconds })},
		{"speedup", "times faster", chart.Plain, true, func(r, _ *ComparedRun) float64 { return value(r.Speedup) }},
		{
			"worst_client", metricLabel(c.Metric) + " of the worst client", chart.Plain, false,
			client(func(s record.Spread) float64 { return s.Worst }),
		},
		{"median_client", "of the median client", chart.Plain, false, client(func(s record.Spread) float64 { return s.Median })},
		{"best_client", "of the best client", chart.Plain, false, client(func(s record.Spread) float64 { return s.Best })},
		{"client_deviation", "deviation between clients", chart.Plain, false, client(func(s record.Spread) float64 { return s.Deviation })},
		{"bias", "bias", chart.Plain, true, func(r, _ *ComparedRun) float64 { return r.Bias }},
		{"staleness", "staleness", chart.Plain, false, func(r, _ *ComparedRun) float64 { return r.StalenessMean }},
		{
			"bytes_to_target", "bytes up to " + goal, chart.Bytes, false,
			func(r, _ *ComparedRun) float64 {
				if t := r.reliableTimeToTarget(); t != nil && !r.Privacy.HidesUpdates() {
					return float64(t.BytesUp)
				}
				return math.NaN()
			},
		},
		{"bytes_up", "bytes up", chart.Bytes, false, func(r, _ *ComparedRun) float64 { return r.uploadedBytes() }},
		{
			"bytes_saved", "times fewer bytes an update", chart.Plain, false,
			func(r, first *ComparedRun) float64 { return bytesPerUpdate(first) / bytesPerUpdate(r) },
		},
		{"seconds", timeLabel(c.Runs[0].Kind), chart.Seconds, false, func(r, _ *ComparedRun) float64 { return r.VirtualSeconds }},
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
	all = slices.Insert(all, 1, c.privacyColumns()...)
	var omitted []string
	if len(c.Pools) == 1 { // there is nothing to compare with
		omitted = []string{"best_minus_first", "speedup", "bytes_saved"}
	}
	if !slices.ContainsFunc(c.Runs, func(r ComparedRun) bool { return r.ByClient != nil }) {
		omitted = append(omitted, "worst_client", "median_client", "best_client", "client_deviation")
	}
	if c.allWaterFillingGames { // games are not averaged, and their residuals differ by orders of magnitude
		omitted = append(omitted, "best", "best_minus_first", "last10_mean", "last50_mean", "bias", "gini")
	} else {
		omitted = append(omitted, "other_final")
	}
	return slices.DeleteFunc(all, func(own comparisonColumn) bool { return slices.Contains(omitted, own.key) })
}

// rankingKey returns the key of the statistic that ranks the runs. Games are ranked by their final
// value, since they may cycle past an equilibrium.
func (c *Comparison) rankingKey() string {
	if c.allWaterFillingGames {
		return "final"
	}
	return "best"
}

// findRunWithSameSeed returns the index of the run in p to compare run i with: the run with the
// same seed, or otherwise the first.
func (c *Comparison) findRunWithSameSeed(p Pool, i int) int {
	for _, j := range p.Runs {
		if c.Runs[j].Seed == c.Runs[i].Seed {
			return j
		}
	}
	return p.Runs[0]
}

// computeGroupStatistics computes Figures for every pool.
func (c *Comparison) computeGroupStatistics() {
	for p := range c.Pools {
		c.Pools[p].Figures = map[string]Estimate{}
		for _, column := range c.columns() {
			var values []float64
			for _, i := range c.Pools[p].Runs {
				values = append(values, column.valueOf(&c.Runs[i], &c.Runs[c.findRunWithSameSeed(c.Pools[0], i)]))
			}
			e := NewEstimate(values)
			// Averaging only the runs that were long enough would bias the pool's mean.
			if e.N < e.Of && (column.key == "last10_mean" || column.key == "last50_mean") {
				e = NewEstimate(nil)
			}
			c.Pools[p].Figures[column.key] = e
		}
	}
}

// resultTable returns a table with a row for each pool. Its columns are the main result and the
// other statistics in which the pools differ; for a single pool, all measured statistics.
func (c *Comparison) resultTable() *htmlTable {
	g := &htmlTable{Head: []string{"run"}}
	for i, p := range c.Pools {
		g.Rows = append(g.Rows, []cell{{Text: p.Label, Color: i, Swatch: true}})
	}
	always := 1 + len(c.privacyColumns())
	if c.allWaterFillingGames { // also show the sum rate, which distinguishes equilibria
		always++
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
			texts[i] = p.Figures[column.key].dividedBy(unit).String()
		}
		if countDistinct(texts) == 1 && (texts[0] == missingValueText || len(texts) > 1 && n >= always) {
			continue
		}
		saves := func(p Pool) bool { return math.Abs(p.Figures[column.key].Mean-1) > 0.01 }
		if column.key == "bytes_saved" && !slices.ContainsFunc(c.Pools, saves) { // a ratio such as 0.99995 is noise
			continue
		}
		if name != "" {
			name = " (" + name + ")"
		}
		g.Head = append(g.Head, column.heading+name)
		for i, p := range c.Pools {
			made := cell{Text: texts[i], Color: i, Strong: n == 0}
			if column.showBar {
				made.Bar = percentOf(p.Figures[column.key].Mean, math.Max(1, largest))
			}
			g.Rows[i] = append(g.Rows[i], made)
		}
	}
	return g
}

// Table returns the statistics in which the configs differ: a header row, then a row per config.
func (c *Comparison) Table() [][]string {
	g := c.resultTable()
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
