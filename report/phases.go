package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"weir/internal/phase"
	"weir/record"
	"weir/report/chart"
)

// shownPhases are in the order of a run. Waiting has no spans of its own.
var shownPhases = []struct {
	name  phase.Name
	label string
	color int
}{
	{phase.Loading, "loading", 7},
	{phase.Training, "training", 0},
	{phase.Waiting, "exchange and waiting", -1},
	{phase.Validating, "validating", 2},
	{phase.Restarting, "restarting", 3},
	{phase.Absent, "paused or away", -1},
	{phase.Saving, "after the loop", 4},
}

// phasesSection shows what each machine did when. Each row of its table adds up to the command's time.
func phasesSection(m record.Hosts) section {
	if len(m.Scripts) == 0 {
		return section{}
	}
	timeline := chart.Timeline{Label: "phases of the machines", X: chart.Axis{Label: "time", Unit: chart.Seconds}, End: m.Seconds}
	drawn, head := panel{Wide: true}, []string{"machine", "start"}
	m, losses := addFinalAbsences(m)
	var used []int
	for i, shown := range shownPhases {
		if slices.ContainsFunc(m.Scripts, func(h phase.History) bool { return h.Seconds[shown.name] > 0 }) {
			used, head = append(used, i), append(head, shown.label)
			if shown.color >= 0 {
				drawn.Legend = append(drawn.Legend, legendEntry{shown.label, "", shown.color})
			}
		}
	}
	rows := [][]string{append(head, "end and fetch", "total")}
	for _, h := range m.Scripts {
		lane := chart.Lane{Name: m.Names.NameClient(h.Client), Colored: map[int][]chart.Span{}}
		row := []string{lane.Name, chart.Time(h.From)}
		for _, i := range used {
			shown := shownPhases[i]
			row = append(row, chart.Time(h.Seconds[shown.name]))
			for _, span := range h.Spans {
				if span.Name == shown.name && shown.color >= 0 {
					lane.Colored[shown.color] = append(lane.Colored[shown.color], chart.Span{From: span.From, To: span.To})
				}
			}
		}
		for _, crash := range h.Crashes {
			lane.Cross = append(lane.Cross, crash.Time)
		}
		lastSeen, isLost := losses[h.Client]
		if isLost {
			lane.Cross = append(lane.Cross, lastSeen)
		}
		if n := len(h.Spans); n > 0 && h.Spans[n-1].To < cmp.Or(lastSeen, h.To) {
			drawn.Note = "The chart has only the first phases of so long a run. The table has all."
		}
		lane.Note = lane.Name
		timeline.Lanes, rows = append(timeline.Lanes, lane), append(rows, append(row, chart.Time(m.Seconds-h.To), chart.Time(m.Seconds)))
	}
	table := panel{Wide: true}
	for client, name := range m.Names.Clients {
		if !slices.ContainsFunc(m.Scripts, func(h phase.History) bool { return h.Client == client }) {
			rows = append(rows, append([]string{name}, slices.Repeat([]string{missingValueText}, len(rows[0])-1)...))
			table.Note = "A machine keeps its own times, so one that did not answer when the results were fetched has none here."
		}
	}
	table.Grid = newTextTable(rows)
	if len(m.ListCrashes())+len(losses) > 0 {
		drawn.Legend = append(drawn.Legend, legendEntry{"a crash, or a lost machine", "cross", 7})
	}
	drawn.Chart = timeline.SVG()
	return section{
		ID: "phases", Title: "What the machines did",
		Note:   "The chart's training includes the exchange after each round, and the wait for the other machines. The table has them apart.",
		Panels: []panel{drawn, table},
	}
}

// addFinalAbsences counts a script that has never returned as absent until the last one has ended. losses has the time at
// which each such client's own history ends.
func addFinalAbsences(m record.Hosts) (amended record.Hosts, losses map[int]float64) {
	end := slices.MaxFunc(m.Scripts, func(a, b phase.History) int { return cmp.Compare(a.To, b.To) }).To
	amended, losses = m, map[int]float64{}
	amended.Scripts = slices.Clone(m.Scripts)
	for i, h := range m.Scripts {
		if m.HasMissedEnd(h.Client) {
			seconds := map[phase.Name]float64{}
			maps.Copy(seconds, h.Seconds)
			seconds[phase.Absent] += end - h.To
			losses[h.Client], amended.Scripts[i].Seconds, amended.Scripts[i].To = h.To, seconds, end
		}
	}
	return amended, losses
}

// crashesSection lists why scripts had to start again.
func crashesSection(m record.Hosts) section {
	list := panel{Wide: true}
	for _, h := range m.Scripts {
		name := m.Names.NameClient(h.Client)
		for _, crash := range h.Crashes {
			list.Items = append(list.Items, listItem{Name: name + ", after " + chart.Time(crash.Time), Text: "The script " + crash.Reason})
		}
		if more := h.CrashCount - len(h.Crashes); more > 0 {
			list.Notes = append(list.Notes, fmt.Sprintf("The script on %s crashed %d more times.", name, more))
		}
	}
	return section{ID: "crashes", Title: "Crashes", Panels: []panel{list}}
}
