package report

import (
	"fmt"
	"math"
	"path/filepath"

	"weir/config"
	"weir/config/advice"
	"weir/record"
	"weir/report/causes"
	"weir/report/chart"
)

// mostWaited is the number of clients in the table of those that were waited for.
const mostWaited = 5

// phaseWords describe the phases of the critical path, each with its colour.
var phaseWords = map[causes.Phase]legend{
	causes.Queue:    {"the version was there, and no client was told to work on it", "", 7},
	causes.Log:      {"assignments were on their way through the coordinator's log", "", 6},
	causes.Download: {"clients received the version", "", 5},
	causes.Compute:  {"clients computed", "", 0},
	causes.Upload:   {"updates were on their way", "", 1},
	causes.Window:   {"updates had arrived, and the next version was not due", "", 4},
	causes.Leader:   {"no node led", "", 3},
}

// waits shows what the run waited for.
func waits(r ComparedRun) section {
	w := r.Waits
	if w == nil {
		return section{}
	}
	path := panel{Title: "What the run waited for", Wide: true}
	var parts []chart.Part
	for p := causes.Queue; p <= causes.Leader; p++ {
		if v := w.Phases[p]; v >= 0.005 {
			about := phaseWords[p]
			parts = append(parts, chart.Part{Name: p.String(), Value: v, Color: about.Color, Text: chart.Percent(v)})
			path.Legend = append(path.Legend, legend{fmt.Sprintf("%s %s: %s", p, chart.Percent(v), about.Name), "", about.Color})
		}
	}
	path.Chart = chart.Stack{Label: "shares of the run's time by phase", Parts: parts}.SVG()
	if text := r.Waited(); text != "" {
		path.Note = "The run waited " + text + "."
	}
	clients := &grid{Head: []string{"", "waited for", "computing", "network"}}
	for _, k := range w.Clients[:min(len(w.Clients), mostWaited)] {
		clients.Rows = append(clients.Rows, []cell{
			{Text: fmt.Sprintf("client %d", k.Client)},
			{Text: chart.Percent(k.Share), Bar: int(100 * k.Share / w.Clients[0].Share)},
			{Text: chart.Percent(k.Phases[causes.Compute])},
			{Text: chart.Percent(k.Phases[causes.Upload] + k.Phases[causes.Download])},
		})
	}
	classes := &grid{Head: []string{"", "clients", "waited for"}}
	for _, c := range w.Classes {
		classes.Rows = append(classes.Rows,
			[]cell{{Text: c.Name}, {Text: chart.Count(uint64(c.Clients))}, {Text: chart.Percent(c.Share), Bar: int(100 * c.Share)}})
	}
	s := section{
		ID: "waits", Title: "Who waited for whom",
		Note: "The last version waited for the update that closed its window, that update for the version it was made from, and so on. " +
			"This critical path takes all of the run's time.",
		Panels: []panel{path},
	}
	if len(clients.Rows) > 0 {
		s.Panels = append(s.Panels, panel{Title: "Clients that were waited for longest", Grid: clients})
	}
	if len(classes.Rows) > 1 {
		s.Panels = append(s.Panels, panel{Title: "The same by speed", Grid: classes})
	}
	if w.Phases[causes.Window] >= 0.005 {
		s.Note += " Where a clock closed the window, all of its updates count alike."
	}
	if w.Seconds < 0.99*r.VirtualSeconds {
		s.Note += fmt.Sprintf(" The figures are those of the first %s.", chart.Time(w.Seconds))
	}
	return s
}

// Waited says what the run waited for, and what to do about it. It is empty where the run waited
// for nothing but its policy and the usual work.
func (r ComparedRun) Waited() string {
	if r.Waits == nil {
		return ""
	}
	c := r.Waits.Culprit
	what, next := "", ""
	switch {
	case c.Phase == causes.Upload.String():
		what, next = "updates on their way", r.advise(r.shorterUploads)
	case c.Phase == causes.Download.String():
		what, next = "downloads", r.advise(advice.WorkMore)
	case c.Phase == causes.Log.String():
		what, next = "the coordinator's log", "weir status shows how long its disks take"
	case c.Phase == causes.Leader.String():
		what, next = "a leader", "the logs of the nodes tell why: they need processor time, quick disks and links to each other"
	case c.Client != nil:
		what, next = "the work", r.advise(func(cfg config.Config) string { return advice.WaitLess(cfg, r.steps(cfg)) })
	default:
		return ""
	}
	text := fmt.Sprintf("%s of the time for %s", chart.Percent(c.Share), what)
	if c.Client != nil {
		text += fmt.Sprintf(" of client %d", *c.Client)
	}
	if c.Slower > 0 {
		text += fmt.Sprintf(", %s times as slow as the median", chart.Number(c.Slower))
	}
	return text + advice.After("; ", next)
}

// advise returns advice for the run's config; none if that cannot be read any more.
func (r ComparedRun) advise(of func(config.Config) string) string {
	cfg, err := config.Load(filepath.Join(r.Dir, record.ConfigFile), nil)
	if err != nil {
		return ""
	}
	return of(cfg)
}

// packet is the number of bytes that take no longer than one does.
const packet = 1400

// shorterUploads advises smaller updates, unless their time is that of the link's latency.
func (r ComparedRun) shorterUploads(cfg config.Config) string {
	link, size := cfg.Clients.Link, int(r.BytesUp/max(1, r.Sent))
	if r.Kind == "sim" && link.Up.Time(size) < int64(link.Latency) || r.Kind != "sim" && size <= packet {
		return advice.WorkMore(cfg)
	}
	return advice.SendLess(cfg)
}

// steps is the mean number of steps of a round; 0 if that is unknown.
func (r ComparedRun) steps(cfg config.Config) int {
	if cfg.Local.Batch <= 0 || r.Committed == 0 {
		return 0
	}
	return int(math.Ceil(float64(r.Samples) / float64(r.Committed) / float64(cfg.Local.Batch)))
}

// littles is Little's identity in figures.
func littles(l *causes.Little) panel {
	if l == nil || l.InFlight == 0 {
		return panel{}
	}
	p := panel{Title: "Why they were this old", Rows: []pair{
		{"clients in flight", chart.Number(l.InFlight), "at a commit, on average. Each becomes a version staler."},
		{"committed updates", chart.Number(l.Staleness), "their mean staleness, times updates a version"},
	}}
	for _, of := range []pair{
		{"late updates", chart.Number(l.Late), "the same, of updates that were in no version"},
		{"refused updates", chart.Number(l.Refused), "the same"},
		{"newer bases", chart.Number(l.Newer), "versions that were committed before a client had begun"},
		{"unfinished", chart.Number(l.Unfinished), "clients that were still on a round at the end"},
		{"lost", chart.Number(l.Lost), "rounds that ended without an update"},
	} {
		if of.Value != "0" {
			p.Rows = append(p.Rows, of)
		}
	}
	return p
}

// waitsOfAll shows what each config waited for: the means over its runs.
func waitsOfAll(c Comparison) section {
	g := &grid{Head: []string{""}}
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
			if cells[i].Text = none; n > 0 {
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
	for phase := causes.Queue; phase <= causes.Leader; phase++ {
		column(phase.String(), phaseWords[phase].Color, func(w *causes.Shares) float64 { return w.Phases[phase] })
	}
	column("for one client", 7, func(w *causes.Shares) float64 {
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
		Note: "Shares of the time on the critical path, by phase. The last column is the part of the client that was waited for longest.",
	}
}
