package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/config"
	"weir/internal/ending"
	"weir/record"
	"weir/report/causes"
	"weir/report/chart"
)

// singleRunPage builds the page for one run.
func singleRunPage(l loadedRun, c Comparison) page {
	s := l.Summary
	kind := map[string]string{"sim": "simulated run", "cluster": "run on a cluster"}[s.Kind]
	sections := nonEmptySections(append(
		l.listMainSections(c),
		clientNamesSection(l).foldAway(),
		durationSection(l).foldAway(),
		outerStepSection(l).foldAway(),
		costSection(l).foldAway(),
		reproduceSection(l).foldAway(),
	)...)
	methodsIndex := page{Sections: sections}.CountLeadingSections()
	if l.hasFewMachines() {
		methodsIndex = len(nonEmptySections(l.listOwnersSections(c)...))
	}
	return page{
		Kicker:   fmt.Sprintf("weir · %s · %s · seed %d", kind, plural(uint64(s.Clients), "client"), s.Seed),
		Title:    s.Name,
		Alert:    l.statusAlert(),
		Lede:     slices.Concat(l.listLeadingSentences(c), l.describeEmulation(), describeData([]loadedRun{l})),
		Figures:  l.keyStatistics(),
		Sections: slices.Insert(sections, methodsIndex, nonEmptySections(methodsSection(l, sections))...),
		Source:   l.Dir, HasNavigation: true,
	}
}

// hasFewMachines reports whether the run's owner knows each of its clients as a machine.
func (l loadedRun) hasFewMachines() bool { return MeasureThroughput(l.Loaded) != nil }

// listOwnersSections answers what the owner of a few machines asks first: the result, each machine's share of the
// work, and what the run waited for.
func (l loadedRun) listOwnersSections(c Comparison) []section {
	return append(l.resultSections(c.Target), throughputSection(l), criticalPathSection(c.Runs[0]))
}

// listMainSections returns the sections that are not folded away.
func (l loadedRun) listMainSections(c Comparison) []section {
	run := c.Runs[0]
	incidents := []section{warningsSection(l), eventsSection(l), machinesSection(l, run)}
	methods := []section{selectionSection(l), stalenessSection(l, run.Little), compressionSection(l)}
	if l.hasFewMachines() {
		return slices.Concat(l.listOwnersSections(c), incidents, []section{timelineSection(l), biasSection(l)}, methods)
	}
	waits := []section{criticalPathSection(run), timelineSection(l)}
	return slices.Concat(l.resultSections(c.Target), []section{biasSection(l)}, incidents, methods, waits)
}

// listLeadingSentences returns the run's result, and what has slowed it down.
func (l loadedRun) listLeadingSentences(c Comparison) []string {
	result, delays := l.withSitesHeadline(l.summarySentences(c)), slices.Concat(describeIncidents(l.Loaded), c.Runs[0].DescribeCauses())
	if l.hasFewMachines() {
		return slices.Concat(result[:1], delays, result[1:])
	}
	return slices.Concat(delays, result)
}

// describeEmulation says that a cluster's times are not those of its machines, or returns nil.
func (l loadedRun) describeEmulation() []string {
	if !l.HasEmulatedTimes() {
		return nil
	}
	how := "the workers take them from the config"
	if cfg, err := config.ParseStored(l.Config); err == nil && record.OnCluster(l.Dir) {
		how = cmp.Or(cfg.DescribeEmulation(), how)
	}
	return []string{"The times on this page are emulated: " + how + "."}
}

// resultSections returns the sections with the run's results: learning curves
// or, for a water-filling game, the equilibrium.
func (l loadedRun) resultSections(target *Target) []section {
	if l.isWaterFillingGame() {
		return gameRunSections(l, target)
	}
	return []section{learningSection(l, target), sitesSection(l), classificationSection(l)}
}

// isWaterFillingGame reports whether the run solves a water-filling game. Its clients own separate
// blocks of the vector, so there are no aggregation weights.
func (l loadedRun) isWaterFillingGame() bool { return l.Setting("problem.kind") == "waterfill" }

// statusAlert returns the banner for a run that did not end normally or gave warnings, and
// otherwise nil.
func (l loadedRun) statusAlert() *alert {
	if a := l.endingAlert(); a != nil || len(l.Summary.Warnings) == 0 {
		return a
	}
	return &alert{"The run gave a warning.", capitalise(strings.Join(l.Summary.Warnings, "; ")) + "."}
}

// endingAlert returns the banner for a run that did not end normally, and otherwise nil.
func (l loadedRun) endingAlert() *alert {
	s := l.Summary
	upTo := fmt.Sprintf("The results cover the run up to version %s.", chart.Count(s.Versions))
	switch s.StoppedBy {
	case ending.Diverged:
		return &alert{
			fmt.Sprintf("Diverged after version %s.", chart.Count(s.Versions)),
			"The model or its loss grew without bound. " + l.describeError(),
		}
	case ending.Interrupt:
		return &alert{fmt.Sprintf("Interrupted after version %s.", chart.Count(s.Versions)), upTo + " To resume: " + l.resumeCommand()}
	case ending.Killed:
		return &alert{
			fmt.Sprintf("Incomplete: the record ends at version %s.", chart.Count(s.Versions)),
			"The run is still in progress, or was killed before it wrote a summary. This page is built from its CSV rows, so the clients' shares and time breakdown are missing. To resume a killed run: " + l.resumeCommand(),
		}
	case ending.Error:
		return &alert{fmt.Sprintf("Failed after version %s.", chart.Count(s.Versions)), l.describeError()}
	}
	if why, next := explainNonConvergence(l.Loaded); why != "" {
		text := capitalise(why) + "."
		if next != "" {
			text += " Next: " + next + "."
		}
		return &alert{"The run has not come to rest.", text}
	}
	return nil
}

// resumeCommand returns the command that resumes the run.
func (l loadedRun) resumeCommand() string {
	if l.Summary.Kind == "cluster" {
		return "weir up --resume " + l.Dir
	}
	return "weir sim --resume " + l.Dir
}

// describeError returns a sentence with the error that ended the run.
func (l loadedRun) describeError() string {
	if l.Summary.Error == "" {
		return "The results cover the run up to that point."
	}
	reason := cmp.Or(l.Summary.Divergence, cutDivergenceOfRelease070(l.Summary.Error)) // the title already names the version
	return capitalise(strings.TrimSuffix(reason, ".")) + "."
}

// summarySentences returns the sentences that summarise the run at the top of the page.
func (l loadedRun) summarySentences(c Comparison) []string {
	s := l.Summary
	lede := append([]string{l.headline()}, l.describePrivacy()...)
	if c.Target != nil && len(l.Evaluated) > 0 {
		lede = append(lede, c.Runs[0].describeTimeToTarget(c.Target, l.NameClock()))
	} else if t := s.TimeToTarget; t != nil {
		lede = append(lede, fmt.Sprintf("The target was reached after %s (version %s%s).", chart.Time(t.Seconds),
			chart.Count(t.Versions), describeTraffic(s.Privacy, ", ", t.BytesUp, cmp.Or(t.BytesDown, s.Bytes.Down))))
	}
	if len(s.Bias.Classes) > 0 && HasBias(l.Loaded) {
		lede = append(lede, describeBias(s.Bias.TotalVariation, expectedSamplingBias(s.Bias.Target, s.Updates.Committed)))
		if b := s.Bias.OfWeights; b != nil {
			lede = append(lede, "That counts the clients' unequal numbers of local steps. The weights alone have a bias of "+formatBias(*b)+".")
		}
	}
	if s.Clipping != nil {
		lede = append(lede, "Clipped: "+DescribeClipping(s.Clipping)+".")
	}
	return lede
}

func (l loadedRun) headline() string {
	s := l.Summary
	if metric := l.mainMetric(); metric != "" {
		m, at := s.Metrics[metric], l.evaluationAt(s.Metrics[metric].AtBestVersion)
		if s.Versions == 0 {
			return fmt.Sprintf("Only the initial model was evaluated: %s %s.", metricLabel(metric), chart.Number(m.Best))
		}
		if proof := s.Proof(); proof != "" {
			end := l.evaluationAt(s.Versions)
			return fmt.Sprintf("%s %s at the end (version %s), after %s%s.", capitalise(metricLabel(proof)),
				chart.Number(s.Metrics[proof].Final), chart.Count(end.Version), chart.Time(end.Time)+qualifyTime(l.NameClock()),
				describeTraffic(s.Privacy, ", with ", end.BytesUp, end.BytesDown))
		}
		return fmt.Sprintf("%s reached its best value of %s (version %s), after %s%s%s.",
			capitalise(metricLabel(metric)), chart.Number(m.Best), chart.Count(m.AtBestVersion),
			chart.Time(at.Time)+qualifyTime(l.NameClock()), describeTraffic(s.Privacy, ", with ", at.BytesUp, at.BytesDown),
			l.describeRecentMean(m))
	}
	text := fmt.Sprintf("%s from %s in %s. Nothing was evaluated.",
		plural(s.Versions, "version"), plural(s.Updates.Committed, "update"), chart.Time(s.VirtualSeconds)+qualifyTime(l.NameClock()))
	if s.Kind == "sim" && s.WallSeconds > 0 {
		text += fmt.Sprintf(" The simulation took %s: %s updates per second.", chart.Time(s.WallSeconds),
			chart.Number(math.Round(float64(s.Updates.Sent)/s.WallSeconds)))
	}
	return text
}

// describeLastEvaluations names the evaluations that Last10Mean covers, such as "ten evaluations".
func (l loadedRun) describeLastEvaluations(m record.Metric) string {
	evaluations := cmp.Or(m.Evaluations, len(l.Evaluated)) // earlier builds did not record the count
	if evaluations >= 10 {
		return "ten evaluations"
	}
	return plural(uint64(evaluations), "evaluation")
}

// describeTimeToTarget returns a sentence that says whether and when the run reached the target.
func (r ComparedRun) describeTimeToTarget(t *Target, clock string) string {
	goal := fmt.Sprintf("%s %s", metricLabel(t.Metric), chart.Number(t.Value))
	if r.TimeToTarget == nil {
		return fmt.Sprintf("The run did not reach %s%s.", goal, t.averagingPhrase())
	}
	traffic := describeTraffic(r.Privacy, ", ", r.TimeToTarget.BytesUp, r.TimeToTarget.BytesDown)
	return fmt.Sprintf("The run reached %s%s after %s of %s (version %s%s).",
		goal, t.averagingPhrase(), chart.Time(r.TimeToTarget.Seconds), clock, chart.Count(r.TimeToTarget.Versions), traffic)
}

// formatBias formats an aggregation bias, which is NaN for a killed run.
func formatBias(bias float64) string {
	if math.IsNaN(bias) {
		return missingValueText
	}
	return strconv.FormatFloat(bias, 'f', 3, 64)
}

// expectedSamplingBias returns the bias expected from sampling noise alone, if n updates come from
// clients drawn in proportion to their data. It is half the sum of the mean absolute deviations of
// the clients' shares, in a normal approximation.
func expectedSamplingBias(shares []float64, n uint64) (bias float64) {
	for _, p := range shares {
		bias += math.Sqrt(2*p*(1-p)/(math.Pi*float64(n))) / 2
	}
	return bias
}

// describeBias explains the aggregation bias. chance is the bias expected from sampling noise.
func describeBias(bias, chance float64) string {
	if bias < 0.05 {
		return fmt.Sprintf("Clients were weighted in proportion to their data: aggregation bias %s (total variation distance; 0 is unbiased, 1 the worst).", formatBias(bias))
	}
	if bias <= chance {
		return fmt.Sprintf("The aggregation bias is %s. In a run this short, chance alone causes a bias of about %s.",
			formatBias(bias), formatBias(chance))
	}
	text := fmt.Sprintf("Clients were not weighted in proportion to their data: aggregation bias %s, so %s of the weight went to different clients than in a data-weighted average.",
		formatBias(bias), chart.Percent(bias))
	if chance > bias/2 {
		text += fmt.Sprintf(" In a run this short, chance alone causes a bias of about %s.", formatBias(chance))
	}
	return text
}

// keyStatistics returns the key statistics at the top of the page.
func (l loadedRun) keyStatistics() []labelledValue {
	s := l.Summary
	var f []labelledValue
	atEnd := " at the end"
	if version, isOutdated := l.FindOutdatedEvaluation(); isOutdated {
		atEnd = " at version " + chart.Count(version)
	}
	if metric := l.mainMetric(); s.Proof() != "" {
		for _, name := range s.Headlines() {
			m := s.Metrics[name]
			f = append(f, labelledValue{
				capitalise(metricLabel(name)) + atEnd, chart.Number(m.Final),
				fmt.Sprintf("best %s at version %s", chart.Number(m.Best), chart.Count(m.AtBestVersion)),
			})
		}
	} else if metric != "" {
		m := s.Metrics[metric]
		best := labelledValue{"Best " + metricLabel(metric), chart.Number(m.Best), "version " + chart.Count(m.AtBestVersion)}
		if math.IsNaN(m.Best) && len(s.Sites) > 0 {
			best.Value, best.Note = missingValueText, "no evaluation covers all sites"
		}
		last := labelledValue{"Mean of the last " + l.describeLastEvaluations(m), chart.Number(m.Last10Mean), chart.Number(m.Final) + atEnd}
		if IsPrepared(l.Loaded) { // a script validates so rarely that a mean would span its whole descent
			last = labelledValue{capitalise(metricLabel(metric)) + atEnd, chart.Number(m.Final), ""}
		}
		f = append(f, best, last)
		if c, each := s.ByClient[metric]; each && !IsPrepared(l.Loaded) {
			f = append(f, labelledValue{
				"Worst client", chart.Number(c.Worst),
				fmt.Sprintf("median %s, best %s, std. dev. %s", chart.Number(c.Median), chart.Number(c.Best), chart.Number(c.Deviation)),
			})
		}
	} else {
		f = append(
			f,
			labelledValue{"Parameters", chart.Count(uint64(s.Parameters)), "nothing was evaluated"},
			labelledValue{"Updates per second", chart.Number(math.Round(float64(s.Updates.Sent) / math.Max(s.WallSeconds, 1e-9))), "wall-clock time"},
		)
	}
	took := labelledValue{capitalise(l.NameClock()), chart.Time(s.WallSeconds), s.DescribeStop()}
	if s.Kind == "sim" {
		took = labelledValue{"Virtual time", chart.Time(s.VirtualSeconds), chart.Time(s.WallSeconds) + " to simulate"}
	}
	work := labelledValue{"Updates committed", chart.Count(s.Updates.Committed), "of " + chart.Count(s.Updates.Sent) + " sent"}
	if stop, err := config.StopOf(l.Config); err == nil && s.Steps > 0 && s.VirtualSeconds > 0 {
		work = labelledValue{"Steps", chart.Count(s.Steps), fmt.Sprintf("of %s; %s",
			chart.Count(uint64(stop.Steps)), DescribeSampleRate(l.Loaded))}
		if IsPrepared(l.Loaded) {
			work.Note = "of the script alone, which the run has replaced"
		}
		if rate, isKnown := l.FindLearningRate(); isKnown {
			work.Note += "; learning rate " + chart.Number(rate)
		}
	}
	f = append(f, took,
		labelledValue{"Versions", chart.Count(s.Versions), l.describeStopReason()},
		work,
		l.summariseTraffic(),
		labelledValue{"Staleness", chart.Number(s.Staleness.Mean), fmt.Sprintf("versions on average; 95th percentile %d", s.Staleness.P95)})
	if len(s.Bias.Classes) > 0 && HasBias(l.Loaded) {
		return append(f, labelledValue{"Aggregation bias", formatBias(s.Bias.TotalVariation), "0 is unbiased, 1 the worst"})
	}
	return append(f, labelledValue{"Clients", chart.Count(uint64(s.Clients)), ""})
}

// describeStopReason returns a note on why the run stopped.
func (l loadedRun) describeStopReason() string {
	by := l.Summary.StoppedBy
	if config.IsStopCondition(by) {
		return "ended by stop." + by
	}
	switch by {
	case "":
		return ""
	case ending.Killed: // or still in progress
		return "so far"
	default:
		return "ended by: " + strings.TrimPrefix(by, "by ")
	}
}

// describeCompressionRatio describes the compression ratio of the bytes sent against the dense
// size.
func describeCompressionRatio(sent, dense uint64) string {
	if sent == 0 || dense == 0 {
		return ""
	}
	if times := float64(dense) / float64(sent); times >= 1.05 {
		return chart.Number(times) + " times smaller than uncompressed"
	}
	return "not compressed"
}

// biasSection compares each speed class's share of the aggregation weight with its share of the
// data.
func biasSection(l loadedRun) section {
	b := l.Summary.Bias
	if len(b.Classes) == 0 || !HasBias(l.Loaded) {
		return section{}
	}
	bars := chart.BarChart{
		Label: "participation and shares of each class of clients", Unit: chart.Share,
		Names: []string{"participation", "share of the model", "share of the data"}, Colors: []int{1, 0, 7},
	}
	for _, c := range b.Classes {
		bars.Groups = append(bars.Groups, c.Name)
		bars.Values = append(bars.Values, []float64{c.Participation, c.Share, c.Target})
	}
	s := section{
		ID: "fairness", Title: "Aggregation bias",
		Note: "In asynchronous training, fast clients contribute more often. The model is unbiased if each client's share of the model (its total aggregation weight) equals its share of the data.",
		Panels: []panel{{
			Title: "Clients grouped by speed",
			Legend: []legendEntry{
				{"participation: share of all committed updates", "", 1},
				{"share of the model", "", 0},
				{"share of the data: the target", "", 7},
			},
			Chart: bars.SVG(), Grid: speedClassTable(b.Classes),
		}},
	}
	if len(b.Share) > 1 && len(b.Share) == len(b.Target) {
		scatter := chart.Scatter{
			Label: "each client's share of the model against its share of the data",
			X:     chart.Axis{Label: "share of the data", Unit: chart.Share},
			Y:     chart.Axis{Unit: chart.Share}, Diagonal: "unbiased", Xs: b.Target, Ys: b.Share,
		}
		s.Panels = append(s.Panels, panel{
			Title: "Each client's share of the model", Chart: scatter.SVG(),
			Note: "Clients above the diagonal are overweighted relative to their data; clients below it are underweighted.",
		})
	}
	return s
}

func speedClassTable(classes []record.Class) *htmlTable {
	g := &htmlTable{Head: []string{"", "clients", "cycle time", "data share", "model share", "ratio"}}
	for _, c := range classes {
		factor := "–"
		if c.Target > 0 {
			factor = chart.Number(c.Share/c.Target) + "×"
		}
		g.Rows = append(g.Rows, []cell{
			{Text: c.Name},
			{Text: chart.Count(uint64(c.Clients))},
			{Text: chart.Time(c.Cycle)},
			{Text: chart.Percent(c.Target)},
			{Text: chart.Percent(c.Share)},
			{Text: factor},
		})
	}
	return g
}

// stalenessSection shows the staleness of updates.
func stalenessSection(l loadedRun, little *causes.LittlesLaw) section {
	s := l.Summary.Staleness
	histogram := chart.Histogram{
		Label: "histogram of staleness", X: "staleness, in versions", Counts: s.Histogram,
		Open: len(s.Histogram) > 0 && s.Max > len(s.Histogram)-1,
	}
	panels := []panel{{
		Title: "Staleness of admitted updates", Chart: histogram.SVG(),
		Note: fmt.Sprintf("Mean %s, median %d, 95th percentile %d, maximum %d.", chart.Number(s.Mean), s.P50, s.P95, s.Max),
	}}
	x := timeAxis(l.NameClock())
	if mean, oldest := l.stalenessCurves(x); s.Max > 0 && len(mean.X) > 1 { // a line needs two points
		panels = append(panels, panel{
			Title: "Staleness over time", Legend: []legendEntry{{"mean", "line", 0}, {"maximum", "faint", 7}},
			Chart: chart.LineChart{
				Label: "staleness against " + x.name, X: x.axis, Y: chart.Axis{Zero: true},
				Series: []chart.Series{oldest, mean},
			}.SVG(),
		})
	}
	panels = append(panels, discountPanel(l), littlesLawPanel(little))
	return section{
		ID: "asynchrony", Title: "Staleness",
		Note:   "The staleness of an update is the number of versions committed between the version it was trained from and its arrival.",
		Panels: panels,
	}
}

// costSection shows the bytes transferred, the clients' time breakdown, and the update verdicts.
func costSection(l loadedRun) section {
	s := l.Summary
	bytes := panel{Title: "Bytes"}
	if s.Bytes.Up > 0 || s.Bytes.Down > 0 {
		bytes.Rows = []labelledValue{
			l.uploadedValue("uploaded"),
			{"downloaded", chart.Size(float64(s.Bytes.Down)), describeCompressionRatio(s.Bytes.Down, s.Bytes.DownUncompressed)},
		}
		if s.Updates.Sent > 0 && !s.Privacy.HidesUpdates() {
			bytes.Rows = append(bytes.Rows, labelledValue{"per update", chart.Size(float64(s.Bytes.Up) / float64(s.Updates.Sent)), "mean upload"})
		}
	}
	return section{ID: "costs", Title: "Communication and time", Panels: []panel{updateOutcomePanel(l), bytes, clientTimePanel(&s)}}
}

func clientTimePanel(s *record.Summary) panel {
	t, busy, waited := s.Time, 0.0, 0.0
	for _, w := range s.Workers {
		busy, waited = busy+w.ComputeSeconds, waited+w.WaitSeconds
	}
	waiting := t.Compute * waited / cmp.Or(busy, 1)
	t.Compute -= waiting
	parts := []chart.Segment{
		{Name: "computing", Value: t.Compute, Color: 0, Text: chart.Percent(t.Compute)},
		{Name: "blocked on the network", Value: t.BlockedOnNetwork, Color: 1, Text: chart.Percent(t.BlockedOnNetwork)},
		{Name: "idle", Value: t.Idle, Color: 7, Text: chart.Percent(t.Idle)},
	}
	if waiting > 0 {
		parts = append(parts, chart.Segment{Name: "waiting for a process", Value: waiting, Color: 2, Text: chart.Percent(waiting)})
	}
	p := panel{Title: "Clients' time", Wide: true, Chart: chart.StackedBar{Label: "shares of the clients' time", Parts: parts}.SVG()}
	if p.Chart == "" {
		return panel{}
	}
	for _, part := range parts {
		p.Legend = append(p.Legend, legendEntry{part.Name + " " + part.Text, "", part.Color})
	}
	p.Note = "Summed over all clients."
	if t.Overlap != nil {
		p.Note += " " + chart.Percent(*t.Overlap) + " of the communication overlapped with computation."
	}
	return p
}

// updateOutcomePanel counts the updates by verdict and reason.
func updateOutcomePanel(l loadedRun) panel {
	u := l.Summary.Updates
	if u.Sent == 0 {
		return panel{}
	}
	p := panel{Title: "Updates", Rows: []labelledValue{
		{"sent", chart.Count(u.Sent), ""},
		{"admitted", formatShare(u.Admitted, u.Sent), ""},
		{"committed", formatShare(u.Committed, u.Sent), ""},
	}}
	for _, v := range []labelledValue{
		{"late", formatShare(u.Late, u.Sent), ""},
		{"refused", formatShare(u.Refused, u.Sent), ""},
		{"duplicate", formatShare(u.Duplicate, u.Sent), ""},
	} {
		if v.Value != formatShare(0, u.Sent) {
			p.Rows = append(p.Rows, v)
		}
	}
	if u.Dropouts > 0 {
		p.Rows = append(p.Rows, labelledValue{"lost", chart.Count(u.Dropouts), "rounds in which the client dropped out"})
	}
	reasons := slices.SortedFunc(maps.Keys(l.Reasons), func(a, b string) int {
		return cmp.Or(cmp.Compare(l.Reasons[b], l.Reasons[a]), cmp.Compare(a, b))
	})
	for i, reason := range reasons {
		if i == 8 {
			break
		}
		p.Rows = append(p.Rows, labelledValue{"not admitted", chart.Count(uint64(l.Reasons[reason])), reason})
	}
	return p
}

// reproduceSection shows the command and config that reproduce the run.
func reproduceSection(l loadedRun) section {
	s := l.Summary
	command := "weir sim "
	if s.Kind == "cluster" {
		command = "weir up "
	}
	command += filepath.Join(l.Dir, record.ConfigFile)
	note := ""
	if s.Kind == "sim" && s.ModelDigest != "" && len(l.Code.Revisions) < 2 {
		note = "With the same binary and code, this command reproduces the model bit for bit: digest " + s.ModelDigest + "."
	}
	return section{
		ID: "reproduce", Title: "Reproducing the run",
		Panels: []panel{
			{Title: "Command", Code: command, Note: note, Wide: true}, codePanel(l), {Title: "Config", Code: string(l.Config), Wide: true},
		},
	}
}

// compressionSection shows the compression error and the clients' error-feedback residuals.
func compressionSection(l loadedRun) section {
	f := l.Summary.Feedback
	if f == nil {
		return section{}
	}
	s := section{
		ID: "compression", Title: "Compression and error feedback",
		Note: "Each point is the mean over a version's updates. Contraction is the fraction of an update's squared norm that compression kept, 1 - ||C(p)-p||²/||p||². The error norm is the norm of a client's error-feedback residual after its update.",
	}
	for i, c := range []struct {
		title string
		of    func(record.VersionRow) float64
	}{
		{"measured contraction", func(v record.VersionRow) float64 { return v.Contraction }},
		{"error norm", func(v record.VersionRow) float64 { return v.ErrorNorm }},
	} {
		x := timeAxis(l.NameClock())
		var line chart.Series
		for _, v := range l.Versions {
			if y := c.of(v); !math.IsNaN(y) {
				line.X, line.Y = append(line.X, x.valueOf(v)), append(line.Y, y)
			}
		}
		if len(line.X) > 1 {
			line.Color = i
			s.Panels = append(s.Panels, panel{
				Title: capitalise(c.title),
				Chart: chart.LineChart{Label: c.title, X: x.axis, Y: chart.Axis{Zero: true}, Series: []chart.Series{line}}.SVG(),
			})
		}
	}
	s.Panels = append(s.Panels, panel{Title: "Summary", Rows: []labelledValue{
		{"Uploaded", chart.Size(float64(l.Summary.Bytes.Up)), describeCompressionRatio(l.Summary.Bytes.Up, l.Summary.Bytes.UpUncompressed)},
		{
			"Downloaded", chart.Size(float64(l.Summary.Bytes.Down)),
			describeCompressionRatio(l.Summary.Bytes.Down, l.Summary.Bytes.DownUncompressed),
		},
		{"Measured contraction", chart.Number(f.MeasuredDelta), "mean over all updates"},
		{"Error norm", chart.Number(f.ErrorNorm), "mean over the clients, after their last update"},
		{"Feedback epochs reset", chart.Count(f.EpochsReset), chart.Count(f.Returned) + " updates were returned to the residual"},
	}})
	return s
}

// describeRecentMean returns a clause with a metric's Last10Mean, or "" if that says nothing.
func (l loadedRun) describeRecentMean(m record.Metric) string {
	if m.Evaluations > 0 && !l.Summary.HasRecentMean(m) { // earlier builds did not record the count
		return ""
	}
	return fmt.Sprintf("; it averaged %s over the last %s", chart.Number(m.Last10Mean), l.describeLastEvaluations(m))
}

// qualifyTime returns what follows a duration on a clock: nothing on the real one.
func qualifyTime(clock string) string {
	if clock == "time" {
		return ""
	}
	return " of " + clock
}
