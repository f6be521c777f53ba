package report

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"weir/internal/atomicfile"
	"weir/report/causes"
	"weir/report/chart"
)

// WriteFile writes the page of a forecast. source names the file of the measured machines.
func (f *Forecast) WriteFile(path, source string) error {
	p := page{
		Kicker: "weir · prediction", Title: plural(uint64(len(f.Predictions)), "config") + " on measured machines", Source: source,
		Lede: f.summarySentences(),
		Sections: nonEmptySections(
			f.timeToTargetSection(),
			f.paretoSection(),
			section{
				ID: "figures", Title: "Results", Panels: []panel{{Grid: f.resultTable(), Wide: true, Notes: f.Notes}},
				Note: f.describeSimulationCount() + " " + biasExplanation,
			},
			f.criticalPathSection(),
		),
	}
	if f.hasWhatIfVariants() {
		p.Title = "What would have saved time"
	}
	err := atomicfile.Write(path, func(w io.Writer) error { return p.write(w) })
	if err != nil {
		return fmt.Errorf("writing the page: %w", err)
	}
	return nil
}

// hasWhatIfVariants reports whether the predictions after the first are what-if variants of its
// machines.
func (f *Forecast) hasWhatIfVariants() bool {
	return len(f.Predictions) > 1 && f.Predictions[1].Saved != nil
}

// targetLabel formats the target, such as "test accuracy 0.8".
func (f *Forecast) targetLabel() string {
	return metricLabel(f.Target.Metric) + " " + chart.Number(f.Target.Value)
}

// describeSimulationCount returns a note on how many simulations the ranges cover.
func (f *Forecast) describeSimulationCount() string {
	if f.Draws == 1 {
		return "Each config was simulated once."
	}
	return fmt.Sprintf("Medians of %d simulations, with minimum and maximum.", f.Draws)
}

// ParetoFront returns the names of the configs on the Pareto front.
func (f *Forecast) ParetoFront() (names []string) {
	for _, p := range f.Predictions {
		if p.Efficient {
			names = append(names, p.Name)
		}
	}
	return names
}

// EvaluationWarning returns a warning if some run had too few evaluations to tell when it
// reached the target, and otherwise "".
func (f *Forecast) EvaluationWarning() string {
	if slices.ContainsFunc(f.Predictions, func(p Prediction) bool { return math.IsNaN(p.Seconds.Median) }) {
		return f.Target.TooFewEvaluationsMessage()
	}
	return ""
}

// Summary says in a sentence which config to choose, or what to change.
func (f *Forecast) Summary() string {
	first := f.Predictions[0]
	switch names, few := f.ParetoFront(), f.EvaluationWarning(); {
	case few != "" && (names == nil || f.hasWhatIfVariants()):
		return few
	case !f.hasWhatIfVariants() && names == nil:
		return "No config reaches " + f.targetLabel() + "."
	case !f.hasWhatIfVariants():
		return "Pareto front of time, bytes and bias: " + strings.Join(names, ", ")
	case math.IsInf(first.Seconds.Median, 1):
		return "The config does not reach " + f.targetLabel() + "."
	}
	best := f.Predictions[1]
	if !(best.Saved.Median > 0) {
		return "None of these changes saves time."
	}
	return fmt.Sprintf("Largest saving: %s, which saves %s of %s",
		best.Name, chart.Time(best.Saved.Median), chart.Time(first.Seconds.Median))
}

func (f *Forecast) summarySentences() []string {
	lede := []string{strings.TrimSuffix(f.Summary(), ".") + "."}
	if f.hasWhatIfVariants() {
		return append(lede, "Each row simulates the same config with one change to the machines.")
	}
	return append(lede, "No other config beats any of these in time to "+f.targetLabel()+", bytes and bias at once.")
}

// timeToTargetSection shows the time to the target.
func (f *Forecast) timeToTargetSection() section {
	r := chart.RangePlot{Label: "time to " + f.targetLabel(), X: chart.Axis{Label: "time to " + f.targetLabel(), Unit: chart.Seconds}}
	colors := f.assignColors()
	for i, p := range f.Predictions {
		mark := toChartRange(p.Seconds)
		mark.Name, mark.Color = p.Name, colors[i]
		r.Rows = append(r.Rows, chart.RangeRow{Name: p.Name, Marks: []chart.Spread{mark}})
	}
	return section{
		ID: "times", Title: capitalise(r.Label), Panels: []panel{{Wide: true, Chart: r.SVG()}},
		Note: f.describeSimulationCount() + " Rows whose ranges overlap do not differ reliably.",
	}
}

func toChartRange(r Range) chart.Spread {
	return chart.Spread{Median: r.Median, Least: r.Least, Most: r.Most}
}

// assignColors assigns a colour to each config. With more than eight, those off the Pareto front
// are grey.
func (f *Forecast) assignColors() []int {
	all, next := make([]int, len(f.Predictions)), 0
	for i, p := range f.Predictions {
		switch {
		case len(all) <= maxDistinctSeries:
			all[i] = i
		case p.Efficient:
			all[i] = next
			next++
		default:
			all[i] = maxDistinctSeries - 1 // grey
		}
	}
	return all
}

// paretoSection plots bias and bytes against time to target. Dominated configs are drawn hollow.
func (f *Forecast) paretoSection() section {
	if f.hasWhatIfVariants() {
		return section{}
	}
	s := section{
		ID: "front", Title: "Speed, bias and bytes",
		Note: "Filled points are the Pareto front: no other config is as good in all three, and better in one. Best is at the lower left.",
	}
	time := chart.Axis{Label: "time to " + f.targetLabel(), Unit: chart.Seconds}
	bias := chart.RangeScatter{Label: "bias against time to target", X: time}
	bytes := chart.RangeScatter{Label: "bytes up and down against time to target", X: time, Y: chart.Axis{Unit: chart.Bytes}}
	for i, color := range f.assignColors() {
		p := &f.Predictions[i]
		point := chart.Point{
			Name: p.Name, X: toChartRange(p.Seconds), Y: toChartRange(p.FindShownBias()), Color: color, Hollow: !p.Efficient,
		}
		bias.Marks = append(bias.Marks, point)
		point.Y = toChartRange(p.sumBytes())
		bytes.Marks = append(bytes.Marks, point)
		if len(f.Predictions) <= maxDistinctSeries || p.Efficient {
			kind := "dot"
			if !p.Efficient {
				kind = "dot hollow"
			}
			s.Legend = append(s.Legend, legendEntry{p.Name, kind, color})
		}
	}
	if len(s.Legend) < len(f.Predictions) {
		s.Legend = append(s.Legend, legendEntry{"others", "dot hollow", maxDistinctSeries - 1})
	}
	s.Panels = []panel{{Title: "Bias", Chart: bias.SVG()}, {Title: "Bytes up and down to target" + bytes.Unit(), Chart: bytes.SVG()}}
	return s
}

// resultTable returns the table of predictions, with a row for each config.
func (f *Forecast) resultTable() *htmlTable {
	g := &htmlTable{Head: []string{"", "time to " + f.targetLabel()}}
	if f.hasWhatIfVariants() {
		g.Head = append(g.Head, "saved")
	}
	g.Head = append(g.Head, "uploaded", "downloaded", "bias", "staleness", "updates per second", "versions")
	for i, color := range f.assignColors() {
		p := &f.Predictions[i]
		row := []cell{{Text: p.Name, Color: color, Swatch: true}, {Text: p.Seconds.FormatWith(chart.Time), Strong: p.Efficient}}
		if f.hasWhatIfVariants() {
			saved := missingValueText
			if p.Saved != nil {
				saved = p.Saved.FormatWith(chart.Time)
			}
			row = append(row, cell{Text: saved})
		}
		for _, text := range []string{
			p.BytesUp.FormatWith(chart.Size), p.BytesDown.FormatWith(chart.Size), p.FindShownBias().FormatWith(chart.Number),
			p.Staleness.FormatWith(chart.Number), p.Updates.FormatWith(chart.Number), p.Versions.FormatWith(chart.Number),
		} {
			row = append(row, cell{Text: text})
		}
		g.Rows = append(g.Rows, row)
	}
	return g
}

// FormatWith formats the median, followed by the minimum and maximum in brackets if they differ.
func (r Range) FormatWith(write func(float64) string) string {
	text := func(v float64) string {
		switch {
		case math.IsNaN(v):
			return "unknown"
		case math.IsInf(v, 0):
			return "never"
		}
		return write(v)
	}
	if least, most := text(r.Least), text(r.Most); least != most {
		return fmt.Sprintf("%s [%s, %s]", text(r.Median), least, most)
	}
	return text(r.Median)
}

// criticalPathSection shows the critical-path phases of each config, in seconds per version.
func (f *Forecast) criticalPathSection() section {
	g := &htmlTable{Head: []string{"", "time per version"}}
	for _, phase := range phasesWithNonZeroTime(f.Predictions) {
		g.Head = append(g.Head, phase.String())
	}
	for i, color := range f.assignColors() {
		p := &f.Predictions[i]
		row := []cell{{Text: p.Name, Color: color, Swatch: true}, {Text: chart.Time(p.Waits.Sum())}}
		for _, phase := range phasesWithNonZeroTime(f.Predictions) {
			c := cell{Text: missingValueText}
			if t := p.Waits[phase]; t > 0 {
				c = cell{Text: chart.Time(t), Color: phaseLegends[phase].Color, Bar: percentOf(t, p.Waits.Sum())}
			}
			row = append(row, c)
		}
		g.Rows = append(g.Rows, row)
	}
	return section{
		ID: "waits", Title: "Critical path per version", Panels: []panel{{Grid: g, Wide: true}},
		Note: "The phases of the critical path, as in a run's report. Simulated downloads include the time that assignments spend in the coordinator's raft log.",
	}
}

// phasesWithNonZeroTime returns the phases that take time in any of the predictions.
func phasesWithNonZeroTime(all []Prediction) (phases []causes.Phase) {
	for phase := causes.Queue; phase <= causes.Leader; phase++ {
		for _, p := range all {
			if p.Waits[phase] > 0 {
				phases = append(phases, phase)
				break
			}
		}
	}
	return phases
}
