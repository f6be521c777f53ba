package report

import (
	"fmt"
	"path/filepath"
	"slices"

	"weir/record"
)

// singleRunPage builds the page for one run.
func singleRunPage(l loadedRun, c Comparison) page {
	s, order := l.Summary, newPageOrder(l, c)
	kind := map[string]string{"sim": "simulated run", "cluster": "run on a cluster"}[s.Kind]
	noun := "client"
	if IsPrepared(l.Loaded) {
		noun = "machine"
	}
	p := page{
		Kicker:   fmt.Sprintf("weir · %s · %s · seed %d", kind, plural(uint64(s.Clients), noun), s.Seed),
		Title:    s.Name,
		Alert:    l.statusAlert(),
		Lede:     slices.Concat(order.listLeadingSentences(), l.describeEmulation(), describeData([]loadedRun{l})),
		Figures:  l.keyStatistics(),
		Sections: order.listSections(),
		Source:   l.Dir, HasNavigation: true,
	}
	if script, isPossible := newScriptPage(l); isPossible {
		return script.adapt(p)
	}
	return p
}

// pageOrder decides what comes first on the page of a run.
type pageOrder struct {
	run        loadedRun
	comparison Comparison
	// hasFewMachines says that the run's owner knows each of its clients as a machine.
	hasFewMachines bool
}

func newPageOrder(l loadedRun, c Comparison) pageOrder {
	return pageOrder{run: l, comparison: c, hasFewMachines: MeasureThroughput(l.Loaded) != nil}
}

// listLeadingSentences returns the run's result, and what has slowed it down.
func (o pageOrder) listLeadingSentences() []string {
	result := o.run.withSitesHeadline(o.run.summarySentences(o.comparison))
	delays := slices.Concat(describeIncidents(o.run.Loaded), o.comparison.Runs[0].DescribeCauses())
	if g := o.run.Summary.Gain; g != nil {
		gain := "Its training was " + g.Describe() + ", and " + g.DescribeMoreMachines() + ". Only weir run --compare measures the time to the same loss."
		delays = slices.Insert(delays, 0, gain)
	}
	if d := o.run.Summary.DDP; d != nil {
		delays = slices.Insert(delays, 0, "Averaging: "+d.DescribeAveraging()+".",
			"The script's own collectives took "+d.DescribeCollectives(o.run.Summary.Steps)+".")
	}
	if o.hasFewMachines {
		return slices.Concat(result[:1], delays, result[1:])
	}
	return slices.Concat(delays, result)
}

// listSections returns all sections that have content.
func (o pageOrder) listSections() []section {
	l := o.run
	sections := nonEmptySections(append(
		o.listMainSections(),
		clientNamesSection(l).foldAway(),
		durationSection(l).foldAway(),
		outerStepSection(l).foldAway(),
		costSection(l).foldAway(),
		reproduceSection(l).foldAway(),
	)...)
	methodsIndex := page{Sections: sections}.CountLeadingSections()
	if o.hasFewMachines {
		methodsIndex = len(nonEmptySections(o.listOwnersSections()...))
	}
	return slices.Insert(sections, methodsIndex, nonEmptySections(methodsSection(l, sections))...)
}

// listMainSections returns the sections that are not folded away.
func (o pageOrder) listMainSections() []section {
	l, compared := o.run, o.comparison.Runs[0]
	incidents := []section{warningsSection(l), eventsSection(l), machinesSection(l, compared)}
	methods := []section{selectionSection(l), stalenessSection(l, compared.Little), compressionSection(l)}
	if o.hasFewMachines {
		return slices.Concat(o.listOwnersSections(), incidents, []section{timelineSection(l), biasSection(l)}, methods)
	}
	waits := []section{criticalPathSection(compared), timelineSection(l)}
	return slices.Concat(l.resultSections(o.comparison.Target), []section{biasSection(l)}, incidents, methods, waits)
}

// listOwnersSections answers what the owner of a few machines asks first: the result, each machine's share of the
// work, and what the run waited for.
func (o pageOrder) listOwnersSections() []section {
	return append(o.run.resultSections(o.comparison.Target), throughputSection(o.run), criticalPathSection(o.comparison.Runs[0]))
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
	if typed := record.ReadInvocation(l.Dir).Command; typed != "" {
		command, note = typed, "Run it in the script's folder. The values of --setup and --env are left out."
	}
	config := panel{Title: "Config", Code: string(l.Config), Wide: true}
	if IsPrepared(l.Loaded) {
		config.Note = "The script has its own optimiser, rate and batches. Those of the section local are not used."
	}
	return section{
		ID: "reproduce", Title: "Reproducing the run",
		Panels: []panel{
			{Title: "Command", Code: command, Note: note, Wide: true}, codePanel(l), config,
		},
	}
}
