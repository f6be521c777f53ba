package report

import (
	"cmp"
	"fmt"
	"strings"

	"weir/config/advice"
	"weir/report/causes"
	"weir/report/chart"
)

// maxCriticalPathClients is the number of rows in the table of clients on the critical path.
const maxCriticalPathClients = 5

// phaseLegends holds the description and colour of each phase of the critical path.
var phaseLegends = map[causes.Phase]legendEntry{
	causes.Queue:       {"a version was available, but no client had been assigned to it", "", 7},
	causes.Log:         {"assignments were being committed to the coordinator's raft log", "", 6},
	causes.Download:    {"clients were downloading the model", "", 5},
	causes.Compute:     {"clients were computing", "", 0},
	causes.Upload:      {"clients were uploading updates", "", 1},
	causes.Window:      {"updates had arrived, but the next version was not due yet", "", 4},
	causes.Leader:      {"no update arrived around a change of leader, or a restart", "", 3},
	causes.Process:     {"a client's core or trainer process was busy with another round, or starting", "", 2},
	causes.Evaluation:  {"a client's trainer process was evaluating", "", 3},
	causes.Function:    {"the aggregation or selection function was running", "", 4},
	causes.Absent:      {"a client's worker was away", "", 7},
	causes.Startup:     {"a worker or its trainer was starting", "", 6},
	causes.Failed:      {"attempts at a round were failing", "", 3},
	causes.Encode:      {"workers were encoding and saving updates", "", 2},
	causes.Unexplained: {"no measurement covers this time", "", 7},
}

// criticalPathSection shows the critical path of a run, broken down by phase and by client.
func criticalPathSection(r ComparedRun) section {
	w := r.Waits
	if w == nil {
		return section{}
	}
	path := panel{Title: "What the run waited for", Wide: true}
	var parts []chart.Segment
	for p := causes.Queue; p <= causes.Unexplained; p++ {
		if v := w.Phases[p]; v >= 0.005 {
			about := phaseLegends[p]
			parts = append(parts, chart.Segment{Name: p.String(), Value: v, Color: about.Color, Text: chart.Percent(v)})
			path.Legend = append(path.Legend, legendEntry{fmt.Sprintf("%s %s: %s", p, chart.Percent(v), about.Name), "", about.Color})
		}
	}
	path.Chart = chart.StackedBar{Label: "shares of the run's time by phase", Parts: parts}.SVG()
	if text := r.DescribeBottleneck(); text != "" {
		path.Note = "The run waited " + text + "."
	}
	clients := &htmlTable{Head: []string{"", "share of path", "computing", "network"}}
	for _, k := range w.Clients[:min(len(w.Clients), maxCriticalPathClients)] {
		clients.Rows = append(clients.Rows, []cell{
			{Text: r.nameClient(k.Client)},
			{Text: chart.Percent(k.Share), Bar: int(100 * k.Share / w.Clients[0].Share)},
			{Text: chart.Percent(k.Phases[causes.Compute])},
			{Text: chart.Percent(k.Phases[causes.Upload] + k.Phases[causes.Download])},
		})
	}
	classes := &htmlTable{Head: []string{"", "clients", "share of path"}}
	for _, c := range w.Classes {
		classes.Rows = append(classes.Rows,
			[]cell{{Text: c.Name}, {Text: chart.Count(uint64(c.Clients))}, {Text: chart.Percent(c.Share), Bar: int(100 * c.Share)}})
	}
	s := section{
		ID: "waits", Title: "Critical path",
		Note: "The last version waited for the update that closed its window, that update waited for its base version, and so on. " +
			"This chain is the critical path, and it accounts for all of the run's time.",
		Panels: []panel{path},
	}
	if len(clients.Rows) > 0 {
		s.Panels = append(s.Panels, panel{Title: "Clients that the run waited for longest", Grid: clients})
	}
	if len(classes.Rows) > 1 {
		s.Panels = append(s.Panels, panel{Title: "Clients grouped by speed", Grid: classes})
	}
	if w.Phases[causes.Window] >= 0.005 {
		s.Note += " If a timer closed a window, the path is split equally among the window's updates."
	}
	if w.Seconds < 0.99*r.VirtualSeconds {
		s.Note += fmt.Sprintf(" The analysis covers only the first %s.", chart.Time(w.Seconds))
	}
	return s
}

// waitNames names the phases that are worth a sentence, to follow "waited for".
var waitNames = map[string]string{
	causes.Upload.String():      "uploads",
	causes.Download.String():    "downloads",
	causes.Log.String():         "the coordinator's raft log",
	causes.Leader.String():      "leader elections, or rounds that were open during one",
	causes.Process.String():     "a process or core that clients share (--workers, problem.processes), or that was starting",
	causes.Evaluation.String():  "evaluations in the trainer's process (evaluate.every)",
	causes.Function.String():    "the aggregation or selection function",
	causes.Absent.String():      "workers that were away",
	causes.Startup.String():     "workers or trainers that were starting",
	causes.Failed.String():      "attempts that failed",
	causes.Encode.String():      "the encoding and saving of updates",
	causes.Unexplained.String(): "something that was not measured (unexplained)",
}

// minSharedProcessShare is the share of the rounds' time from which waiting for a process is mentioned.
const minSharedProcessShare = 0.2

// DescribeSharedProcesses says how long the rounds waited for a process, or returns "" if they hardly did.
// The critical path of an asynchronous run may avoid these waits.
func (r ComparedRun) DescribeSharedProcesses() string {
	var parts []string
	for _, p := range []causes.Phase{causes.Process, causes.Evaluation} {
		if r.Waits != nil && r.Waits.Rounds[p] >= minSharedProcessShare {
			parts = append(parts, chart.Percent(r.Waits.Rounds[p])+" of the rounds' time for "+waitNames[p.String()])
		}
	}
	return strings.Join(parts, ", and ")
}

// DescribeBottleneck describes the run's bottleneck. It returns "" if the run waited only for its
// aggregation policy and for ordinary computation.
func (r ComparedRun) DescribeBottleneck() string {
	if r.Waits == nil {
		return ""
	}
	c, shared := r.Waits.Culprit, r.DescribeSharedProcesses()
	text := chart.Percent(c.Share) + " of the time for " + cmp.Or(waitNames[c.Phase], "the work")
	switch {
	case c.Phase == causes.Process.String() || c.Phase == causes.Evaluation.String() || c.Phase == causes.Function.String():
		return text
	case len(r.Findings) > 0 && r.Findings[0].Share >= minWaitedShare:
		text = chart.Percent(r.Findings[0].Share) + " of the time for " + nameFinding(r.Findings[0])
	case c.Client != nil:
		if text += " of " + r.nameClient(*c.Client); c.Slower > 0 {
			text += fmt.Sprintf(", %s times as slow as the median", chart.Number(c.Slower))
		}
	case waitNames[c.Phase] == "":
		return shared
	}
	if shared == "" && c.Client != nil && r.adviseQuorum != nil { // the times of clients that share a process depend on each other
		return text + advice.After("; ", r.adviseQuorum())
	}
	return text + advice.After(", and ", shared)
}

// littlesLawPanel shows the terms of Little's law, which relates staleness to concurrency.
func littlesLawPanel(l *causes.LittlesLaw) panel {
	if l == nil || l.InFlight == 0 {
		return panel{}
	}
	p := panel{Title: "Sources of staleness (Little's law)", Rows: []labelledValue{
		{"clients in flight", chart.Number(l.InFlight), "mean at a commit; each commit makes their updates one version staler"},
		{"committed updates", chart.Number(l.Staleness), "mean staleness times updates per version"},
	}}
	for _, of := range []labelledValue{
		{"late updates", chart.Number(l.Late), "the same product for updates that were too late for any version"},
		{"refused updates", chart.Number(l.Refused), "the same product for refused updates"},
		{"newer bases", chart.Number(l.Newer), "versions committed between a client's assignment and its start"},
		{"unfinished", chart.Number(l.Unfinished), "clients with a round still in progress at the end"},
		{"lost", chart.Number(l.Lost), "rounds that ended without an update"},
	} {
		if of.Value != "0" {
			p.Rows = append(p.Rows, of)
		}
	}
	return p
}

// criticalPathComparison shows the critical path of each config, averaged over its runs.
func criticalPathComparison(c Comparison) section {
	g := &htmlTable{Head: []string{""}}
	for i, p := range c.Pools {
		g.Rows = append(g.Rows, []cell{{Text: p.Label, Color: i, Swatch: true}})
	}
	column := func(name string, color int, of func(*causes.Shares) float64) {
		cells, shown := make([]cell, len(c.Pools)), false
		for i, p := range c.Pools {
			sum, n := 0.0, 0.0
			for _, r := range p.Runs {
				if w := c.Runs[r].Waits; w != nil {
					sum, n = sum+of(w), n+1
				}
			}
			cells[i].Text = missingValueText
			if n > 0 {
				cells[i] = cell{Text: chart.Percent(sum / n), Bar: int(100 * sum / n), Color: color}
				shown = shown || sum/n >= 0.005
			}
		}
		if shown {
			g.Head = append(g.Head, name)
			for i := range cells {
				g.Rows[i] = append(g.Rows[i], cells[i])
			}
		}
	}
	for phase := causes.Queue; phase <= causes.Unexplained; phase++ {
		column(phase.String(), phaseLegends[phase].Color, func(w *causes.Shares) float64 { return w.Phases[phase] })
	}
	column("top client", 7, func(w *causes.Shares) float64 {
		if len(w.Clients) == 0 {
			return 0
		}
		return w.Clients[0].Share
	})
	if len(g.Head) == 1 {
		return section{}
	}
	return section{
		ID: "waits", Title: "What they waited for", Panels: []panel{{Grid: g, Wide: true}},
		Note: "Each phase's share of the critical path. The column \"top client\" is the share of the client that the run waited for longest.",
	}
}
