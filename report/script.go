package report

import (
	"fmt"
	"math"
	"slices"

	"weir/internal/hostnames"
	"weir/problem"
	"weir/record"
	"weir/report/chart"
)

// scriptPage builds the page of a prepared script's run: its metric by epoch, its machines, its gain and its crashes. How
// weir has trained comes folded at the end.
type scriptPage struct {
	run       loadedRun
	machines  record.Hosts
	positions map[uint64]float64 // of the versions, in epochs if the script has them, and else in steps
}

// newScriptPage returns false if the record does not place every version on the script's timeline.
func newScriptPage(l loadedRun) (p scriptPage, isPossible bool) {
	p = scriptPage{run: l, machines: record.ReadHosts(l.Dir), positions: map[uint64]float64{}}
	for _, u := range l.Updates {
		if u.Reported == nil || u.Version == 0 {
			continue
		}
		if end, isReported := u.Reported.Get(problem.EndMetric); isReported {
			p.positions[u.Version] = end / float64(max(1, l.Summary.EpochSteps))
		}
	}
	_, isPossible = p.positions[l.Summary.Versions]
	return p, isPossible && IsPrepared(l.Loaded)
}

// adapt returns the usual page of the run in the script's terms.
func (p scriptPage) adapt(usual page) page {
	first := nonEmptySections(p.learningSection(), phasesSection(p.machines), p.gainSection(), crashesSection(p.machines))
	var rest []section
	for _, s := range usual.Sections {
		switch s.ID {
		case "learning", "throughput":
		case "warnings", "events":
			first = append(first, s)
		default:
			rest = append(rest, s.foldAway())
		}
	}
	usual.Sections = slices.Concat(first, rest)
	usual.Lede = slices.Concat(p.describeResult(), describeIncidents(p.run.Loaded), p.run.describeEmulation())
	usual.Figures = p.listFigures()
	usual.replaceNames(p.machines.Names)
	return usual
}

func (p scriptPage) nameUnit() string {
	if p.run.Summary.EpochSteps > 0 {
		return "epoch"
	}
	return "step"
}

func (p scriptPage) describeResult() (sentences []string) {
	s, metric := p.run.Summary, p.run.mainMetric()
	if m := s.Metrics[metric]; metric != "" && !math.IsNaN(m.Best) {
		sentences = append(sentences, fmt.Sprintf("%s was best after %s %s, at %s. It ended at %s.", capitalise(metricLabel(metric)),
			p.nameUnit(), chart.Number(p.positions[m.AtBestVersion]), chart.Number(m.Best), chart.Number(m.Final)))
	} else {
		sentences = append(sentences, fmt.Sprintf("The script took %s, and reported no metric.", plural(s.Steps, "step")))
	}
	if g := s.Gain; g != nil {
		sentences = append(sentences, "Its training was "+g.Describe()+", and "+g.DescribeMoreMachines()+
			". Only weir run --compare measures the time to the same loss.")
	}
	return sentences
}

func (p scriptPage) listFigures() (figures []labelledValue) {
	s := p.run.Summary
	if p.machines.Seconds > 0 {
		figures = append(figures, labelledValue{"Time", chart.Time(p.machines.Seconds), "from the start until the results had arrived"})
	} else {
		clock := capitalise(p.run.NameClock())
		figures = append(figures, labelledValue{clock, chart.Time(s.VirtualSeconds), "from the first round to the last"})
	}
	figures = append(figures, labelledValue{"Steps", chart.Count(s.Steps), "of the script alone, in " + plural(s.Versions, "round")})
	if s.Gain != nil {
		figures = append(figures, labelledValue{"Estimated gain", fmt.Sprintf("%.1f", s.Gain.SpeedUp), "without loading and validation"})
	}
	return append(figures, labelledValue{"Traffic", chart.Size(float64(s.Bytes.Up + s.Bytes.Down)), "up and down, of all machines"})
}

// learningSection shows the script's metrics and its training loss along its own timeline.
func (p scriptPage) learningSection() section {
	l := p.run
	place := func(v record.VersionRow) float64 { return p.positions[v.Version] }
	x := xAxis{p.nameUnit(), chart.Axis{Label: p.nameUnit(), Zero: true}, place}
	draw := func(title string, series ...chart.Series) panel {
		c := chart.LineChart{Label: title + " by " + x.name, X: x.axis, Y: chart.Axis{Label: title}, Series: series}
		return panel{Title: capitalise(title), Chart: c.SVG()}
	}
	var loss chart.Series
	for _, v := range l.Versions {
		if v.Version > 0 && !math.IsNaN(v.TrainLoss) {
			loss.X, loss.Y = append(loss.X, x.valueOf(v)), append(loss.Y, v.TrainLoss)
		}
	}
	loss.Name, loss.Color = "training loss", 7
	s := section{ID: "learning", Title: "Learning curves", Panels: []panel{draw(loss.Name, loss)}}
	s.Panels[0].Note = "The mean of all machines in each round."
	if loss.X == nil && len(l.metricNames()) < 2 {
		s.Note = "weir does not see the training loss of a script's own loop. To draw it too, add train_loss to loader.report."
	}
	for i, metric := range l.metricNames() {
		curve, _ := l.metricCurve(metric, x)
		curve.Name, curve.Color = metricLabel(metric), i
		if metric == l.mainMetric() {
			s.Panels = slices.Insert(s.Panels, 0, draw(curve.Name, curve))
		} else {
			s.Panels = append(s.Panels, draw(curve.Name, curve))
		}
	}
	return s
}

// gainSection shows what the machines have added to the fastest one.
func (p scriptPage) gainSection() section {
	t := MeasureThroughput(p.run.Loaded)
	if t == nil {
		return section{}
	}
	var total uint64
	for _, c := range t.Clients {
		total += c.Steps
	}
	rows := [][]string{{"machine", "steps", "share", "steps per second"}}
	for i, c := range t.Clients {
		share := chart.Percent(float64(c.Steps) / float64(max(1, total)))
		rows = append(rows, []string{p.machines.Names.NameClient(i), chart.Count(c.Steps), share, chart.Number(c.StepsPerSecond)})
	}
	note := fmt.Sprintf("The machines took %s in place of the script's %s. Steps side by side achieve less than steps in a row.",
		plural(total, "step"), chart.Count(p.run.Summary.Steps))
	if g := p.run.Summary.Gain; g != nil {
		note += fmt.Sprintf(" By its updates, the run trained %.1f times as fast as its fastest machine alone, and would reach %.1f on "+
			"twice the machines.", g.SpeedUp, g.DoubledSpeedUp)
	}
	return section{ID: "gain", Title: "Gain", Note: note, Panels: []panel{{Grid: newTextTable(rows), Wide: true}}}
}

// replaceNames puts the machines into the page's own texts. Configs and commands stay.
func (p *page) replaceNames(names hostnames.Names) {
	replace := func(texts ...*string) {
		for _, text := range texts {
			*text = names.Replace(*text)
		}
	}
	if p.Alert != nil {
		replace(&p.Alert.Text)
	}
	for i := range p.Lede {
		replace(&p.Lede[i])
	}
	for i := range p.Sections {
		s := &p.Sections[i]
		if replace(&s.Note); s.ID == "warnings" || s.ID == "crashes" { // they have the names, beside what the script has said
			continue
		}
		for j := range s.Panels {
			replace(s.Panels[j].listTexts()...)
		}
	}
}

func (p *panel) listTexts() []*string {
	texts := []*string{&p.Title, &p.Note}
	for i := range p.Notes {
		texts = append(texts, &p.Notes[i])
	}
	for i := range p.Rows {
		texts = append(texts, &p.Rows[i].Name, &p.Rows[i].Value, &p.Rows[i].Note)
	}
	for i := range p.Items {
		texts = append(texts, &p.Items[i].Name, &p.Items[i].Text)
	}
	if p.Grid != nil {
		for _, row := range p.Grid.Rows {
			for i := range row {
				texts = append(texts, &row[i].Text)
			}
		}
	}
	return texts
}
