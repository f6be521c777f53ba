package report

import (
	"math"
	"slices"

	"weir/record"
	"weir/report/chart"
)

// comparisonColumn is a statistic by which runs are compared, and a column of the comparison table.
type comparisonColumn struct {
	key     string // key in Pool.Figures
	heading string
	unit    chart.Unit
	showBar bool // the page draws a bar below the value
	valueOf func(r, first *ComparedRun) float64
}

// listStatistics returns all statistics of a comparison. Their value functions take a run and the
// baseline run that it is compared with, and return NaN for a missing value.
func (c *Comparison) listStatistics() []comparisonColumn {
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
	bytesToTarget := func(downloadWeight uint64) func(r, _ *ComparedRun) float64 {
		return func(r, _ *ComparedRun) float64 {
			if t := r.reliableTimeToTarget(); t != nil && !r.Privacy.HidesUpdates() {
				return float64(t.BytesUp + downloadWeight*t.BytesDown)
			}
			return math.NaN()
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
	if c.allWaterFillingGames || len(c.chosenColumns) > 0 && c.chosenColumns[0] != "best" { // no "best" column has named the metric
		end = metricLabel(c.Metric) + " " + end
	}
	if c.Metric == other {
		other = "residual"
	}
	return []comparisonColumn{
		{"best", "best " + metricLabel(c.Metric), chart.Plain, false, best},
		{"tail_mean", "tail mean", chart.Plain, false, func(r, _ *ComparedRun) float64 { return r.tailMean.value }},
		{"late_mean", "late mean", chart.Plain, false, func(r, _ *ComparedRun) float64 { return r.lateMean }},
		{"final", end, chart.Plain, false, metric(final)},
		{"drop", "drop from the best", chart.Plain, false, metric(func(m record.Metric) float64 { return math.Abs(m.Best - m.Final) })},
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
		{"bytes_to_target", "bytes up to " + goal, chart.Bytes, false, bytesToTarget(0)},
		{"total_bytes_to_target", "bytes up and down to " + goal, chart.Bytes, false, bytesToTarget(1)},
		{"bytes_up", "bytes up", chart.Bytes, false, func(r, _ *ComparedRun) float64 { return r.uploadedBytes() }},
		{"bytes_down", "bytes down", chart.Bytes, false, func(r, _ *ComparedRun) float64 { return float64(r.BytesDown) }},
		{
			"bytes_saved", "times smaller uploads", chart.Plain, false,
			func(r, first *ComparedRun) float64 { return bytesPerUpdate(first) / bytesPerUpdate(r) },
		},
		{"seconds", c.clock, chart.Seconds, false, func(r, _ *ComparedRun) float64 { return r.VirtualSeconds }},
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
}

// columns returns the statistics that say something about these runs, and those that were chosen.
func (c *Comparison) columns() []comparisonColumn {
	all := slices.Insert(c.listStatistics(), 1, c.privacyColumns()...)
	omitted := []string{"drop"}
	if len(c.Pools) == 1 { // there is nothing to compare with
		omitted = append(omitted, "best_minus_first", "speedup", "bytes_saved")
	}
	if !slices.ContainsFunc(c.Runs, func(r ComparedRun) bool { return r.ByClient != nil }) {
		omitted = append(omitted, "worst_client", "median_client", "best_client", "client_deviation")
	}
	if c.allWaterFillingGames { // games are not averaged, and their residuals differ by orders of magnitude
		omitted = append(omitted, "best", "tail_mean", "late_mean", "best_minus_first", "last10_mean", "last50_mean", "bias", "gini")
	} else {
		omitted = append(omitted, "other_final")
	}
	return slices.DeleteFunc(all, func(own comparisonColumn) bool {
		return slices.Contains(omitted, own.key) && !slices.Contains(c.chosenColumns, own.key)
	})
}

// rankingKey returns the key of the statistic that ranks the runs. The best value would reward
// noise. Games are ranked by their final value, since they may cycle past an equilibrium.
func (c *Comparison) rankingKey() string {
	if c.allWaterFillingGames {
		return "final"
	}
	return "tail_mean"
}

// computeLateMean returns the mean of a run's last ten evaluations, or of the later half of fewer than
// twenty. Programs read it. It ranks nothing, since it covers another stretch of each run.
func (l loadedRun) computeLateMean(metric string) float64 {
	m, isMeasured := l.Summary.Metrics[metric]
	var values []float64
	for _, v := range l.Evaluated {
		missing, _ := v.Metrics.Get(record.MissingClients)
		if value, has := v.Metrics.Get(metric); has && missing == 0 && (v.Version > 0 || l.Summary.Versions == 0) {
			values = append(values, value)
		}
	}
	switch {
	case !isMeasured:
		return math.NaN()
	case len(values) >= 20 || len(values) == 0: // the rows in memory may be downsampled
		return m.Last10Mean
	}
	sum, late := 0.0, values[len(values)/2:]
	for _, v := range late {
		sum += v
	}
	return sum / float64(len(late))
}
