package report

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"weir/internal/ending"
	"weir/internal/hostnames"
	"weir/record"
	"weir/report/chart"
)

// scriptPage builds the page of a prepared script's run: its metric by epoch, its machines, its gain and its crashes. How
// weir has trained comes folded at the end.
type scriptPage struct {
	run       loadedRun
	machines  record.Hosts
	command   record.Invocation
	positions map[uint64]float64 // of the versions, in epochs if the script has them, and else in steps
}

// newScriptPage returns false if the record does not place every version on the script's timeline.
func newScriptPage(l loadedRun) (p scriptPage, isPossible bool) {
	p = scriptPage{run: l, machines: record.ReadHosts(l.Dir), command: record.ReadInvocation(l.Dir), positions: map[uint64]float64{}}
	for version, step := range l.LocateVersions() {
		p.positions[version] = float64(step) / float64(max(1, l.Summary.EpochSteps))
	}
	_, isPossible = p.positions[l.Summary.Versions]
	return p, isPossible && IsPrepared(l.Loaded)
}

// NameVersion returns "version 12", or for a prepared script the version's place on its timeline: "epoch 3" or "step 500".
func NameVersion(l *record.Loaded, version uint64) string {
	if IsPrepared(l) {
		switch step, epoch := l.LocateVersions()[version], l.Summary.EpochSteps; {
		case step > 0 && epoch > 0 && step%epoch == 0:
			return fmt.Sprint("epoch ", step/epoch)
		case step > 0:
			return fmt.Sprint("step ", step)
		}
	}
	return fmt.Sprint("version ", version)
}

// adapt returns the usual page of the run in the script's terms.
func (p scriptPage) adapt(usual page) page {
	var warnings section
	if usual.Alert = p.chooseAlert(usual.Alert); len(p.run.Summary.Warnings) > 1 || p.run.endingAlert() != nil {
		warnings = listWarnings(p.run)
	}
	sections := nonEmptySections(p.learningSection(), warnings, p.comparisonSection(), phasesSection(p.machines), p.gainSection(),
		crashesSection(p.machines), p.eventsSection())
	for _, s := range usual.Sections {
		if p.keepsSection(s.ID) {
			sections = append(sections, s.foldAway())
		}
	}
	if i := slices.IndexFunc(sections, func(s section) bool { return s.ID == "methods" }); i >= 0 {
		sections[i] = methodsSection(p.run, sections).foldAway() // it links to the others
	}
	usual.Sections = sections
	usual.Lede = slices.Concat(p.describeResult(), describeIncidents(p.run.Loaded), p.run.describeEmulation())
	usual.Figures = p.listFigures()
	usual.replaceNames(p.machines.Names)
	return usual
}

// keepsSection reports whether a section of the usual page adds something. All machines have the same data, and train in every
// round, so selection and bias mean nothing.
func (p scriptPage) keepsSection(id string) bool {
	switch id {
	case "waits", "methods", "machines", "compression", "steps", "costs", "reproduce":
		return true
	case "timeline":
		return len(p.machines.Scripts) == 0
	case "asynchrony":
		return p.run.Summary.Staleness.Max > 0
	}
	return false
}

// chooseAlert keeps the banner short, since each machine may have its own warning. The run of a launch resumes by other commands.
func (p scriptPage) chooseAlert(usual *alert) *alert {
	s := p.run.Summary
	switch {
	case len(p.machines.Names.Clients) > 0 && (s.StoppedBy == ending.Interrupt || s.StoppedBy == ending.Killed):
		return &alert{
			"Unfinished after " + NameVersion(p.run.Loaded, s.Versions) + ".",
			"If the run is paused, weir launch start continues it. weir launch wait fetches its later results.",
		}
	case len(s.Warnings) > 1 && p.run.endingAlert() == nil:
		return &alert{fmt.Sprintf("The run gave %d warnings.", len(s.Warnings)), "They follow the learning curves."}
	}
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
	if p.command.Verdict != "" { // it is measured, and may contradict the estimate
		return append(sentences, p.command.Verdict)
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
	if s.Gain != nil && p.command.Verdict == "" {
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

// comparisonSection shows what --compare has printed.
func (p scriptPage) comparisonSection() section {
	if p.command.Comparison == nil {
		return section{}
	}
	text := strings.TrimPrefix(strings.Join(p.command.Comparison, "\n"), "\n")
	return section{ID: "comparison", Title: "Comparison", Panels: []panel{{Code: text, Wide: true}}}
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
