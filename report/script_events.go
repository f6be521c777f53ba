package report

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"weir/internal/ending"
	"weir/record"
	"weir/report/chart"
)

// scriptEvent is an event of a prepared script's run, in its user's terms.
type scriptEvent struct {
	version    uint64
	kind, text string
}

// maxVersionsInPause is how many versions the open rounds may still make while a run pauses, or its workers join again.
const maxVersionsInPause = 2

// listScriptEvents tells the events of the cluster as those of machines. The record has no pause: there, the workers leave, and
// a leader is elected before any of them joins again.
func listScriptEvents(l *record.Loaded) (all []scriptEvent) {
	events := l.Summary.Events
	versions := locateEvents(events, l.Versions)
	isPause := func(left int) bool {
		next := left + slices.IndexFunc(events[left:], func(e record.Event) bool {
			return e.Kind == record.LeaderElected || e.Kind == record.WorkerJoined
		})
		if next < left {
			return !hasEnded(l) && l.Summary.Versions <= versions[left]+maxVersionsInPause
		}
		return events[next].Kind == record.LeaderElected && versions[next] <= versions[left]+maxVersionsInPause
	}
	isPaused, startVersion := false, uint64(0)
	for i, e := range events {
		told := scriptEvent{versions[i], e.Kind, cmp.Or(e.Text, e.Machine)}
		switch {
		case isPaused && e.Kind == record.LeaderElected:
			isPaused, startVersion, told.kind, told.text = false, told.version, "resumed", ""
		case isPaused, i == 0 && e.Kind == record.LeaderElected,
			e.Kind == record.WorkerJoined && told.version <= startVersion+maxVersionsInPause:
			continue
		case e.Kind == record.WorkerLeft && isPause(i):
			isPaused, told.kind, told.text = true, "paused", ""
		default:
			told.kind = cmp.Or(machineEventNames[e.Kind], e.Kind)
		}
		all = append(all, told)
	}
	return all
}

var machineEventNames = map[string]string{
	record.WorkerLeft: "machine stopped", record.WorkerLost: "machine lost", record.WorkerJoined: "machine joined",
}

// locateEvents returns the newest version at each event. A run that resumes sets its clock back to its last entry, so an event is
// no later than those that follow it.
func locateEvents(events []record.Event, rows []record.VersionRow) []uint64 {
	versions := make([]uint64, len(events))
	for i, e := range slices.Backward(events) {
		if after := sort.Search(len(rows), func(j int) bool { return rows[j].Time > e.Time }); after > 0 {
			versions[i] = rows[after-1].Version
		}
		if i+1 < len(events) {
			versions[i] = min(versions[i], versions[i+1])
		}
	}
	return versions
}

// eventsSection places the events by the script's steps, since the run's clock is not that of the machines' phases.
func (p scriptPage) eventsSection() section {
	events, steps, list := listScriptEvents(p.run.Loaded), p.run.LocateVersions(), panel{Wide: true}
	s := section{ID: "events", Title: "Alarms and events"}
	if len(events) > maxShownEvents {
		s.Note, events = fmt.Sprintf("The last %d events; summary.json has more.", maxShownEvents), events[len(events)-maxShownEvents:]
	}
	for _, e := range events {
		list.Rows = append(list.Rows, labelledValue{"step " + chart.Count(steps[e.version]), e.kind, e.text})
	}
	s.Panels = []panel{list}
	return s
}

func hasEnded(l *record.Loaded) bool { return ending.Reason(l.Summary.StoppedBy).IsFinal() }
