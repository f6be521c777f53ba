package report

import (
	"cmp"
	"fmt"
	"slices"

	"weir/record"
	"weir/report/causes"
	"weir/report/chart"
)

const (
	maxTimelineClients = 40  // clients shown on the timeline
	minTimelineUpdates = 120 // the timeline is extended to show at least this many updates
	maxBarsPerClient   = 50  // updates shown per client, on average
	maxCommitMarkers   = 80  // with more commits than this, none are marked
)

// clientActivity holds the first updates of one client, for its lane in the timeline.
type clientActivity struct {
	client           int
	meanCycleSeconds float64 // mean seconds from assignment to arrival
	updates          []record.UpdateRow
}

// timelineSection shows which clients computed when, at the beginning of the run.
func timelineSection(l loadedRun) section {
	if len(l.Updates) == 0 || len(l.Versions) == 0 {
		return section{}
	}
	end := timelineDuration(l.Updates, l.Versions[len(l.Versions)-1].Time)
	path := criticalPath(l, end)
	clients := pickTimelineClients(clientsBySpeed(updatesAssignedBy(end, l.Updates)), path)
	t := chart.Timeline{Label: "client timeline", X: chart.Axis{Label: l.NameClock(), Unit: chart.Seconds}, End: end}
	lanes, names := map[int]int{}, record.ReadHosts(l.Dir).Names
	for i, w := range clients {
		t.Lanes = append(t.Lanes, w.timelineLane(names.NameClient(w.client)))
		lanes[w.client] = i
	}
	for _, r := range path {
		t.Path = append(t.Path, chart.PathSegment{Lane: lanes[r.client], Until: r.commitTime})
	}
	for _, v := range l.Commits {
		if v.Version > 0 && v.Time <= end {
			t.Ticks = append(t.Ticks, v.Time)
		}
	}
	marks := []legendEntry{{"computing", "", 0}, {"downloading or uploading", "thin", 1}, {"idle", "lane", 7}}
	if len(t.Ticks) > maxCommitMarkers {
		t.Ticks = nil // there are too many to tell apart
	} else {
		marks = append(marks, legendEntry{"a version is committed", "tickmark", 7})
	}
	if len(path) > 0 {
		marks = append(marks, legendEntry{"the critical path: the run waited for these rounds", "path", 7})
	}
	if slices.ContainsFunc(t.Lanes, func(l chart.Lane) bool { return len(l.Cross) > 0 }) {
		marks = append(marks, legendEntry{"an update that was not admitted", "cross", 7})
	}
	return section{
		ID: "timeline", Title: "Client timeline",
		Note: fmt.Sprintf("The first %s of the run. %s, the fastest at the top.",
			chart.Time(end), describeClientsShown(len(clients), l.Summary.Clients)),
		Panels: []panel{{Legend: marks, Chart: t.SVG(), Wide: true}},
	}
}

// criticalPathRound is a round on the critical path.
type criticalPathRound struct {
	client     int
	commitTime float64 // commit time of the round's version, in seconds
}

// criticalPath returns the rounds on the critical path up to end, oldest first. It returns nil if
// the path branches because a timer closed windows, or if it has too many clients to show.
func criticalPath(l loadedRun, end float64) (path []criticalPathRound) {
	clients, branches := map[int]bool{}, false
	causes.Analyse(l.Loaded).WalkCriticalPath(func(u *record.UpdateRow, weight float64) {
		if u.Assigned <= end {
			path = append(path, criticalPathRound{u.Client, l.Commits[u.Version].Time})
			clients[u.Client] = true
			branches = branches || weight < 1
		}
	})
	if branches || len(clients) > maxTimelineClients/2 {
		return nil
	}
	slices.Reverse(path)
	return path
}

// pickTimelineClients picks the clients to show: all on the critical path, and an even sample of
// the rest.
func pickTimelineClients(all []clientActivity, path []criticalPathRound) []clientActivity {
	onPath := func(w clientActivity) bool {
		return slices.ContainsFunc(path, func(r criticalPathRound) bool { return r.client == w.client })
	}
	others := slices.DeleteFunc(slices.Clone(all), onPath)
	picked := map[int]bool{}
	for _, w := range pickEvenly(others, maxTimelineClients-(len(all)-len(others))) {
		picked[w.client] = true
	}
	return slices.DeleteFunc(all, func(w clientActivity) bool { return !picked[w.client] && !onPath(w) })
}

func describeClientsShown(lanes, clients int) string {
	if lanes >= clients {
		return "Each row is one client"
	}
	return fmt.Sprintf("%d of %s are shown, one per row", lanes, plural(uint64(clients), "client"))
}

// clientsBySpeed groups updates by client, and sorts the clients from fastest to slowest.
func clientsBySpeed(updates []record.UpdateRow) []clientActivity {
	index := map[int]int{}
	var clients []clientActivity
	for _, u := range updates {
		i, seen := index[u.Client]
		if !seen {
			i = len(clients)
			index[u.Client] = i
			clients = append(clients, clientActivity{client: u.Client})
		}
		clients[i].updates = append(clients[i].updates, u)
	}
	for i := range clients {
		w := &clients[i]
		for _, u := range w.updates {
			w.meanCycleSeconds += (u.Arrived - u.Assigned) / float64(len(w.updates))
		}
	}
	slices.SortFunc(clients, func(a, b clientActivity) int {
		return cmp.Or(cmp.Compare(a.meanCycleSeconds, b.meanCycleSeconds), cmp.Compare(a.client, b.client))
	})
	return clients
}

// pickEvenly returns at most n evenly spaced values, including the first and the last.
func pickEvenly[T any](from []T, n int) []T {
	if len(from) <= n {
		return from
	}
	picked := make([]T, n)
	for i := range picked {
		picked[i] = from[i*(len(from)-1)/(n-1)]
	}
	return picked
}

// timelineDuration returns the seconds that the timeline covers: two rounds of a slow client, or
// longer if that has few updates, but never more bars than a reader can distinguish.
func timelineDuration(updates []record.UpdateRow, runSeconds float64) float64 {
	var assigned, took []float64
	clients := map[int]bool{}
	for _, u := range updates {
		clients[u.Client] = true
		assigned, took = append(assigned, u.Assigned), append(took, u.Arrived-u.Assigned)
	}
	slices.Sort(assigned)
	slices.Sort(took)
	end := max(2*took[len(took)*9/10], assigned[min(minTimelineUpdates, len(assigned))-1])
	if bars := maxBarsPerClient * len(clients); len(assigned) > bars {
		end = min(end, assigned[bars])
	}
	if !(end > 0 && end < runSeconds) {
		return runSeconds
	}
	return end
}

func updatesAssignedBy(end float64, updates []record.UpdateRow) []record.UpdateRow {
	return slices.DeleteFunc(slices.Clone(updates), func(u record.UpdateRow) bool { return u.Assigned > end })
}

func (w clientActivity) timelineLane(name string) chart.Lane {
	lane := chart.Lane{Name: name}
	for _, u := range w.updates {
		began := u.Started + u.ProcessSeconds + u.EvaluationSeconds
		lane.Wait = append(lane.Wait, chart.Span{From: u.Assigned, To: began}, chart.Span{From: u.Finished, To: u.Arrived})
		lane.Work = append(lane.Work, chart.Span{From: began, To: u.Finished})
		if u.Verdict != "admitted" {
			lane.Cross = append(lane.Cross, u.Arrived)
		}
	}
	lane.Note = fmt.Sprintf("%s: %s per round, %s shown", name, chart.Time(w.meanCycleSeconds), plural(uint64(len(w.updates)), "update"))
	return lane
}
