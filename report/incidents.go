package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"weir/internal/finding"
	"weir/protocol"
	"weir/record"
	"weir/report/chart"
)

// minIncidentShare is the share of the run's time from which a summary names an incident.
const minIncidentShare = 0.1

// minIncidentSeconds keeps the jitter of a very short run from counting as a cost.
const minIncidentSeconds = 1

// incident is an event, with the rows of the last version before it and the first one after its end.
type incident struct {
	event    record.Event
	from, to int
}

// DescribeCostlyIncidents returns a phrase for each incident that has cost a tenth of a cluster's run.
// The cost is the incident's time, less what the work of that time takes in the rest of the run.
func DescribeCostlyIncidents(l *record.Loaded) (phrases []string) {
	incidents := locateIncidents(l.Summary.Events, l.Versions)
	if len(incidents) == 0 {
		return nil
	}
	whole := incident{to: len(l.Versions) - 1}
	runSeconds, calmWork := whole.measureSpan(l.Versions)
	calmSeconds := runSeconds
	for _, i := range incidents {
		seconds, work := i.measureSpan(l.Versions)
		calmSeconds, calmWork = calmSeconds-seconds, calmWork-work
	}
	if calmWork == 0 {
		return nil
	}
	for _, i := range incidents {
		seconds, work := i.measureSpan(l.Versions)
		if cost := seconds - work*calmSeconds/calmWork; cost >= max(minIncidentSeconds, minIncidentShare*runSeconds) {
			phrases = append(phrases, fmt.Sprintf("about %s, or %s of the training, between %s (%s)",
				chart.Time(cost), chart.Percent(cost/runSeconds), i.describeSpan(l), i.event.Describe()))
		}
	}
	return phrases
}

func describeIncidents(l *record.Loaded) (sentences []string) {
	for _, phrase := range DescribeCostlyIncidents(l) {
		sentences = append(sentences, "An incident cost "+phrase+".")
	}
	return sentences
}

func (i incident) describeSpan(l *record.Loaded) string {
	from, to := l.Versions[i.from].Version, l.Versions[i.to].Version
	if IsPrepared(l) {
		if steps := l.LocateVersions(); steps[to] > 0 {
			return fmt.Sprintf("steps %d and %d", steps[from], steps[to])
		}
	}
	return fmt.Sprintf("versions %d and %d", from, to)
}

// measureSpan returns the incident's time, and its work: in samples, or in updates if the run counts none.
func (i incident) measureSpan(versions []record.VersionRow) (seconds, work float64) {
	first, last := &versions[i.from], &versions[i.to]
	if versions[len(versions)-1].Samples > 0 {
		return last.Time - first.Time, float64(last.Samples - first.Samples)
	}
	for _, v := range versions[i.from+1 : i.to+1] {
		work += float64(v.Updates)
	}
	return last.Time - first.Time, work
}

// locateIncidents returns the incidents that can slow a run down. Overlapping ones become one, with the first event.
func locateIncidents(events []record.Event, versions []record.VersionRow) (all []incident) {
	findVersionAfter := func(seconds float64) int {
		return sort.Search(len(versions), func(i int) bool { return versions[i].Time > seconds })
	}
	for i, e := range events {
		end, isIncident := findIncidentEnd(e, events[i+1:])
		if !isIncident || i == 0 && e.Kind == record.LeaderElected {
			continue
		}
		next := incident{e, max(0, findVersionAfter(e.Time-detectionDelay)-1), min(findVersionAfter(end), len(versions)-1)}
		switch n := len(all); {
		case n > 0 && next.from < all[n-1].to:
			all[n-1].to = max(all[n-1].to, next.to)
		case next.from < next.to:
			all = append(all, next)
		}
	}
	return all
}

// detectionDelay is how late the leader may log an event, in seconds. The version that the loss of a
// worker has released can so precede the event.
var detectionDelay = time.Duration(2 * protocol.BeatEvery).Seconds()

// findIncidentEnd returns the time at which an event's cause was over, if the event can slow a run down.
func findIncidentEnd(e record.Event, later []record.Event) (seconds float64, isIncident bool) {
	var endKind string
	switch {
	case e.Kind == record.LeaderElected || e.Kind == record.NodeLost: // the other nodes carry on
		return e.Time, true
	case e.Kind == record.WorkerLost:
		endKind = record.WorkerJoined
	case e.Kind == record.AlarmRaised && (e.Machine != "" || e.Alarm == finding.FailingClient || isFailureOfRelease070(e)):
		endKind = record.AlarmCleared
	default:
		return 0, false
	}
	i := slices.IndexFunc(later, func(end record.Event) bool {
		isForgotten := e.Kind == record.AlarmRaised && end.Kind == record.LeaderElected // a new leader has no alarms
		return isForgotten || end.Kind == endKind && cmp.Or(end.Machine, end.Text) == cmp.Or(e.Machine, e.Text)
	})
	if i < 0 {
		return math.Inf(1), true
	}
	return later[i].Time, true
}
