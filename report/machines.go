package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/dustin/go-humanize"

	"weir/internal/finding"
	"weir/record"
	"weir/report/causes"
	"weir/report/chart"
)

// This file shows a cluster's machines: which of them slowed the run down, their figures, and events.

// maxTableWorkers is the number of workers shown: those with the largest shares of the critical path.
const maxTableWorkers = 20

// minWaitedShare is the share of the critical path below which a slow machine is no bottleneck.
const minWaitedShare = 0.05

// DescribeCauses returns a sentence for each cause of a slow cluster, the most costly first.
func (r ComparedRun) DescribeCauses() (sentences []string) {
	for _, f := range r.Findings {
		waited := "and the run waited " + chart.Percent(f.Share) + " of the time for it"
		if f.Share < minWaitedShare {
			waited = "although the run hardly waited for it"
		}
		sentences = append(sentences, describeCause(f)+", "+waited+".")
	}
	if text := r.DescribeBottleneck(); sentences == nil && text != "" && r.Kind == "cluster" {
		return []string{"The run waited " + text + "."}
	}
	return sentences
}

// DescribeSlowWorkers names the workers of a running cluster that are much slower than the others.
func DescribeSlowWorkers(totals []record.Worker) (sentences []string) {
	for _, f := range ListSlowWorkers(totals) {
		sentences = append(sentences, f.String())
	}
	return sentences
}

// ListSlowWorkers returns the findings of DescribeSlowWorkers.
func ListSlowWorkers(totals []record.Worker) (all []finding.Finding) {
	for _, f := range causes.FindSlowWorkersSoFar(totals) {
		all = append(all, convertSlowWorker(f))
	}
	return all
}

func convertSlowWorker(f causes.Finding) finding.Finding {
	kind := finding.SlowWorker
	if f.Resource == causes.WorkerLink {
		kind = finding.SlowWorkerLink
	}
	return finding.New(kind, finding.Evidence{"duration": chart.Time(f.Seconds), "median": chart.Time(f.PeerSeconds)}).On(f.Machine)
}

func describeCause(f causes.Finding) string {
	switch rate, duration := FormatRate(f.Rate), chart.Time(f.Seconds); {
	case f.Resource == causes.WorkerCompute || f.Resource == causes.WorkerLink && f.Machine != "":
		return convertSlowWorker(f).String()
	case f.Resource == causes.WorkerLink:
		return "Each worker's own link is full at about " + rate
	case f.Resource == causes.NodeLink:
		return fmt.Sprintf("The link of node %s is full at %s", f.Machine, rate)
	case f.Resource == causes.AnyLink:
		return fmt.Sprintf("The network is full at %s (the limit of node %s's link, or of all workers' links together)", rate, f.Machine)
	case f.PeerSeconds > 0:
		return fmt.Sprintf("The disk of node %s is slow (a write takes %s, against %s on the median node)",
			f.Machine, duration, chart.Time(f.PeerSeconds))
	case f.Machine != "":
		return fmt.Sprintf("The disk of node %s takes %s for a write", f.Machine, duration)
	default:
		return "Each node's disk takes about " + duration + " for a write"
	}
}

// nameFinding names what the run waited for, to follow "of the time for".
func nameFinding(f causes.Finding) string {
	switch f.Resource {
	case causes.WorkerCompute:
		return "the work of " + f.Machine
	case causes.WorkerLink:
		return "the link of " + cmp.Or(f.Machine, "each worker")
	case causes.NodeLink:
		return "the link of " + f.Machine
	case causes.NodeDisk:
		return "the disk of " + cmp.Or(f.Machine, "each node")
	default:
		return "the network"
	}
}

// FormatRate formats bits per second, or returns a dash for 0, which means unknown.
func FormatRate(bitsPerSecond float64) string {
	if bitsPerSecond == 0 {
		return missingValueText
	}
	value, prefix := humanize.ComputeSI(bitsPerSecond)
	return chart.Number(value) + " " + prefix + "bit/s"
}

// WorkerTable returns a header and a row for each worker, those that the run waited for longest
// first. It returns nil if the record has no workers.
func (r ComparedRun) WorkerTable() [][]string {
	if len(r.Workers) == 0 {
		return nil
	}
	workers := slices.SortedStableFunc(slices.Values(r.Workers), func(a, b causes.WorkerShare) int {
		return cmp.Compare(b.Phases.ClientTime(), a.Phases.ClientTime())
	})
	rows := [][]string{{"worker", "clients", "rounds", "compute", "transfers", "up", "down", "waited for"}}
	for _, w := range workers[:min(len(workers), maxTableWorkers)] {
		transfers := missingValueText
		if w.Transfer != nil {
			transfers = chart.Time(*w.Transfer)
		}
		rows = append(rows, []string{
			w.Name, strconv.Itoa(w.Clients), chart.Count(uint64(w.Rounds)), chart.Time(w.Compute), transfers,
			FormatRate(w.UpRate), FormatRate(w.DownRate), chart.Percent(w.Phases.ClientTime()),
		})
	}
	return omitEmptyColumns(rows)
}

// NodeTable returns a header and a row for each node, or nil without nodes.
func NodeTable(nodes []record.Node) [][]string {
	if len(nodes) == 0 {
		return nil
	}
	rows := [][]string{{"node", "disk write", "received", "sent", "peak in", "peak out"}}
	for _, n := range nodes {
		row := append([]string{n.Name}, slices.Repeat([]string{missingValueText}, len(rows[0])-1)...)
		if n.SyncSeconds > 0 {
			row[1] = chart.Time(n.SyncSeconds)
		}
		for i, t := range []record.Traffic{n.In, n.Out} {
			if t.Peak > 0 {
				row[2+i], row[4+i] = chart.Size(float64(t.Bytes)), FormatRate(t.Peak)+" for "+chart.Percent(t.AtPeak)
			}
		}
		rows = append(rows, row)
	}
	return omitEmptyColumns(rows)
}

// SelectIncidents returns the events that an operator should know of: alarms, lost workers and
// nodes, and every election but the first.
func SelectIncidents(events []record.Event) (all []record.Event) {
	for i, e := range events {
		isLoss := e.Kind == record.WorkerLost || e.Kind == record.NodeLost
		isLaterElection := e.Kind == record.LeaderElected && i > 0
		if e.Kind == record.AlarmRaised || isLoss || isLaterElection {
			all = append(all, e)
		}
	}
	return all
}

// warningsSection lists the warnings of a run whose banner says something else.
func warningsSection(l loadedRun) section {
	if l.endingAlert() == nil {
		return section{}
	}
	return listWarnings(l)
}

func listWarnings(l loadedRun) section {
	p := panel{Wide: true}
	for _, f := range l.Summary.ListFindings() {
		p.Items = append(p.Items, listItem{Name: string(f.Kind), Text: f.String()})
	}
	return section{ID: "warnings", Title: "Warnings", Panels: []panel{p}}
}

const maxShownEvents = 50

// eventsSection lists the events of a run that had more than its first election.
func eventsSection(l loadedRun) section {
	if len(l.Summary.Events) < 2 {
		return section{}
	}
	s := section{ID: "events", Title: "Alarms and events", Panels: []panel{{Wide: true}}}
	events := l.Summary.Events
	if len(events) > maxShownEvents {
		s.Note, events = fmt.Sprintf("The last %d events; summary.json has more.", maxShownEvents), events[len(events)-maxShownEvents:]
	}
	for _, e := range events {
		s.Panels[0].Rows = append(s.Panels[0].Rows, labelledValue{chart.Time(e.Time), e.Kind, cmp.Or(e.Text, e.Machine)})
	}
	return s
}

// machinesSection shows the workers and nodes of a cluster.
func machinesSection(l loadedRun, r ComparedRun) section {
	workers := panel{
		Title: "Workers", Wide: true, Grid: newTextTable(r.WorkerTable()),
		Note: "Times are medians of a round. Rates count the time in which a worker was transferring. " +
			"The last column is the worker's share of the critical path.",
	}
	if l.NameClock() != "time" {
		workers.Note = "The times are emulated. " + workers.Note
	}
	if len(r.Workers) > maxTableWorkers {
		workers.Title = fmt.Sprintf("The %d of %d workers that the run waited for longest", maxTableWorkers, len(r.Workers))
	}
	return section{ID: "machines", Title: "Machines", Panels: []panel{workers, {
		Title: "Nodes", Wide: true, Grid: newTextTable(NodeTable(l.Summary.Nodes)),
		Note: "Traffic is that of the machine's network interface. A link that stays at its peak for much of the time is full.",
	}}}
}

// newTextTable returns the table of a header and its rows, or nil without a header.
func newTextTable(rows [][]string) *htmlTable {
	if rows == nil {
		return nil
	}
	grid := &htmlTable{Head: rows[0]}
	for _, row := range rows[1:] {
		cells := make([]cell, len(row))
		for i, text := range row {
			cells[i].Text = text
		}
		grid.Rows = append(grid.Rows, cells)
	}
	return grid
}
