package report

import (
	"fmt"
	"io"
	"math"

	"weir/internal/atomicfile"
	"weir/report/causes"
	"weir/report/chart"
)

// Scenario holds runs of several policies on the same machines, and the predictions of each policy
// that were calibrated on the others' runs.
type Scenario struct {
	Name     string
	Target   Target
	Policies []PolicyValidation
}

// PolicyValidation holds the measured and predicted results of one policy.
type PolicyValidation struct {
	Name  string
	Pages []string // paths of its runs' reports, relative to the validation page
	Pairs []PredictionPair
}

// PredictionPair is a measured run together with its prediction, calibrated on a run with the same
// seed.
type PredictionPair struct {
	From                string // policy of the calibration run
	Measured, Predicted Prediction
}

// Statistic is a statistic on which measurement and prediction are compared.
type Statistic struct {
	Name string
	Of   func(*Prediction) float64
}

// ValidationStats are the statistics by which predictions are judged. Time to target comes first.
var ValidationStats = []Statistic{
	{"seconds to target", func(p *Prediction) float64 { return p.Seconds.Median }},
	{"updates a second", func(p *Prediction) float64 { return p.Updates.Median }},
	{"staleness", func(p *Prediction) float64 { return p.Staleness.Median }},
	{"bias", func(p *Prediction) float64 { return p.FindShownBias().Median }},
}

// CrossPolicyPairs returns the pairs that were calibrated on runs of other policies.
func (v *PolicyValidation) CrossPolicyPairs() []PredictionPair {
	return v.pairsCalibratedOn(func(policy string) bool { return policy != v.Name })
}

func (v *PolicyValidation) pairsCalibratedOn(include func(policy string) bool) (pairs []PredictionPair) {
	for _, p := range v.Pairs {
		if include(p.From) {
			pairs = append(pairs, p)
		}
	}
	return pairs
}

// Summarise summarises the statistic over pairs. medianError is the median relative error of the
// individual predictions, or NaN if no measured run reached the target.
func (f Statistic) Summarise(pairs []PredictionPair) (measured, predicted Range, medianError float64) {
	var m, p, errors []float64
	for i := range pairs {
		actual, estimate := f.Of(&pairs[i].Measured), f.Of(&pairs[i].Predicted)
		m, p = append(m, actual), append(p, estimate)
		switch {
		case math.IsInf(actual, 1):
		case actual == estimate: // avoids 0/0 if both are 0
			errors = append(errors, 0)
		default:
			errors = append(errors, estimate/actual-1)
		}
	}
	medianError = math.NaN()
	if errors != nil {
		medianError = NewRange(errors).Median
	}
	if m == nil {
		return Range{medianError, medianError, medianError}, Range{medianError, medianError, medianError}, medianError
	}
	return NewRange(m), NewRange(p), medianError
}

// CountCorrectRankings counts the pairs of policies whose measured times to target do not overlap
// (decided), and how many of those pairs are predicted in the right order.
func (s *Scenario) CountCorrectRankings() (right, decided int) {
	for a := range s.Policies {
		for b := range s.Policies {
			slow, later, _ := ValidationStats[0].Summarise(s.Policies[a].CrossPolicyPairs())
			fast, sooner, _ := ValidationStats[0].Summarise(s.Policies[b].CrossPolicyPairs())
			if slow.Least > fast.Most {
				decided++
				if later.Median > sooner.Median {
					right++
				}
			}
		}
	}
	return right, decided
}

// WriteValidation writes the page of all scenarios. source says what they were run with.
func WriteValidation(path string, all []Scenario, source string) error {
	var errors []float64
	right, decided, runs := 0, 0, 0
	sections := make([]section, len(all))
	for i := range all {
		for _, v := range all[i].Policies {
			runs += len(v.Pages)
			if _, _, missed := ValidationStats[0].Summarise(v.CrossPolicyPairs()); !math.IsNaN(missed) {
				errors = append(errors, math.Abs(missed))
			}
		}
		r, d := all[i].CountCorrectRankings()
		right, decided = right+r, decided+d
		sections[i] = all[i].toSection()
	}
	p := page{
		Kicker: "weir · validation", Title: "Measured and predicted", Sections: nonEmptySections(sections...), Source: source,
		Lede: []string{
			"Every policy ran on a cluster, and was predicted from runs of other policies on the same machines.",
		},
		Figures: []labelledValue{
			{"pairs ranked correctly", fmt.Sprintf("%d of %d", right, decided), "of policy pairs whose measured times do not overlap"},
			{"runs", chart.Count(uint64(runs)), "on " + plural(uint64(len(all)), "scenario")},
		},
	}
	if errors != nil {
		r := NewRange(errors)
		p.Figures = append([]labelledValue{
			{"error in time to target", chart.Percent(r.Median), "median over all policies and scenarios"},
			{"largest error", chart.Percent(r.Most), "of any policy in any scenario"},
		}, p.Figures...)
	}
	err := atomicfile.Write(path, func(w io.Writer) error { return p.write(w) })
	if err != nil {
		return fmt.Errorf("writing the page: %w", err)
	}
	return nil
}

func (s *Scenario) toSection() section {
	right, decided := s.CountCorrectRankings()
	return section{
		ID: s.Name, Title: capitalise(s.Name),
		Note: fmt.Sprintf("%d of %d pairs of policies are ranked correctly. The target is %s %s%s.", right, decided,
			metricLabel(s.Target.Metric), chart.Number(s.Target.Value), s.Target.averagingPhrase()),
		Legend: []legendEntry{
			{"measured, with minimum and maximum over the seeds", "dot", 0},
			{"predicted from runs of other policies", "dot hollow", 1},
		},
		Panels: []panel{
			s.rangePanel("Time to target", ValidationStats[0], chart.Axis{Label: "time to target", Unit: chart.Seconds}),
			s.rangePanel("Throughput", ValidationStats[1], chart.Axis{Label: "updates per second"}),
			{
				Title: "Errors", Wide: true, Grid: s.errorTable(),
				Note: "Median values, and the median error of the individual predictions. The links open the runs' reports.",
			},
			{
				Title: "Sources of error", Wide: true, Grid: s.errorBreakdownTable(),
				Note: "Time to target is the number of versions needed times the time per version. " +
					"The errors of the critical-path phases add up to the error in time per version. Values are means over all predictions.",
			},
			{
				Title: "Error in time to target, by calibration run", Wide: true, Grid: s.calibrationErrorTable(),
				Note: "On the diagonal, each run is replayed with its own timings.",
			},
		},
	}
}

// rangePanel plots the measured and the predicted range of a statistic for each policy.
func (s *Scenario) rangePanel(title string, f Statistic, x chart.Axis) panel {
	r := chart.RangePlot{Label: title + " in " + s.Name, X: x}
	for i := range s.Policies {
		measured, predicted, _ := f.Summarise(s.Policies[i].CrossPolicyPairs())
		a, b := toChartRange(measured), toChartRange(predicted)
		a.Name, b.Name, b.Color, b.Hollow = "measured", "predicted", 1, true
		r.Rows = append(r.Rows, chart.RangeRow{Name: s.Policies[i].Name, Marks: []chart.Spread{a, b}})
	}
	return panel{Title: title, Chart: r.SVG()}
}

func (s *Scenario) errorTable() *htmlTable {
	g := &htmlTable{Head: []string{"policy"}}
	for _, f := range ValidationStats {
		g.Head = append(g.Head, f.Name, "predicted", "error")
	}
	g.Head = append(g.Head, "runs")
	for i := range s.Policies {
		v := &s.Policies[i]
		row := []cell{{Text: v.Name}}
		for _, f := range ValidationStats {
			measured, predicted, missed := f.Summarise(v.CrossPolicyPairs())
			row = append(row, cell{Text: formatStatistic(measured.Median)}, cell{Text: formatStatistic(predicted.Median)},
				cell{Text: FormatRelativeError(missed), Strong: true})
		}
		runs := cell{}
		for k, to := range v.Pages {
			runs.Links = append(runs.Links, link{fmt.Sprint(k + 1), to})
		}
		g.Rows = append(g.Rows, append(row, runs))
	}
	return g
}

func formatStatistic(v float64) string {
	switch {
	case math.IsInf(v, 0):
		return "never"
	case math.IsNaN(v):
		return missingValueText
	}
	return chart.Number(v)
}

// FormatRelativeError formats a relative error with its sign: +5.8%.
func FormatRelativeError(v float64) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return missingValueText
	}
	return fmt.Sprintf("%+.1f%%", 100*v)
}

// errorBreakdownTable breaks down the error in time to target into the number of versions needed
// and the phases of a version. The largest part is shown in bold.
func (s *Scenario) errorBreakdownTable() *htmlTable {
	shown := []causes.Phase{causes.Queue, causes.Download, causes.Compute, causes.Upload, causes.Window, causes.Leader}
	g := &htmlTable{Head: []string{"policy", "versions needed", "time per version"}}
	for _, phase := range shown {
		g.Head = append(g.Head, phase.String())
	}
	needed := Statistic{Of: func(p *Prediction) float64 { return p.Needed.Median }}
	for i := range s.Policies {
		pairs := s.Policies[i].CrossPolicyPairs()
		var off causes.PhaseTimes
		for k := range pairs {
			was, is := pairs[k].Measured.Waits, pairs[k].Predicted.Waits
			for _, t := range []*causes.PhaseTimes{&was, &is} { // simulations count log time as download time
				t[causes.Download], t[causes.Log] = t[causes.Download]+t[causes.Log], 0
			}
			off.Add(is, 1/was.Sum()/float64(len(pairs)))
			off.Add(was, -1/was.Sum()/float64(len(pairs)))
		}
		_, _, missed := needed.Summarise(pairs)
		parts := []float64{missed, off.Sum()}
		for _, phase := range shown {
			parts = append(parts, off[phase])
		}
		largest := 0
		for k, v := range parts {
			if k != 1 && math.Abs(v) > math.Abs(parts[largest]) || math.IsNaN(parts[largest]) {
				largest = k
			}
		}
		row := []cell{{Text: s.Policies[i].Name}}
		for k, v := range parts {
			row = append(row, cell{Text: FormatRelativeError(v), Strong: k == largest && math.Abs(v) >= 0.005})
		}
		g.Rows = append(g.Rows, row)
	}
	return g
}

// calibrationErrorTable returns the errors in time to target, with a row for each policy used for
// calibration.
func (s *Scenario) calibrationErrorTable() *htmlTable {
	g := &htmlTable{Head: []string{"calibrated on"}}
	for _, of := range s.Policies {
		g.Head = append(g.Head, of.Name)
	}
	for _, from := range s.Policies {
		row, any := []cell{{Text: from.Name}}, false
		for _, of := range s.Policies {
			pairs := of.pairsCalibratedOn(func(policy string) bool { return policy == from.Name })
			_, _, missed := ValidationStats[0].Summarise(pairs)
			row, any = append(row, cell{Text: FormatRelativeError(missed)}), any || pairs != nil
		}
		if any {
			g.Rows = append(g.Rows, row)
		}
	}
	return g
}
