package alarms

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"weir/coordinator/web"
	"weir/internal/finding"
	"weir/record"
)

// maxPendingEvents limits the events that wait for DrainEvents, which only a leader calls.
const maxPendingEvents = 100

// workerOfLocked returns the worker that an alarm concerns, or "" if there is none or it is unknown.
func (a *Board) workerOfLocked(key alarmKey) string {
	switch key.kind {
	case web.HungClient, web.WorkerDisk, web.SlowClient, web.SlowLink, web.LateClient:
		if stats := a.clients[key.client]; stats != nil {
			return stats.worker
		}
	}
	return ""
}

// addEventLocked queues the event of an alarm that is not in a.active. The clients of one worker
// share an event, because they share the cause.
func (a *Board) addEventLocked(kind string, key alarmKey, f finding.Finding) {
	if len(a.pendingEvents) == maxPendingEvents {
		return
	}
	worker := a.workerOfLocked(key)
	if worker != "" {
		for other := range a.active {
			if other.kind == key.kind && a.workerOfLocked(other) == worker {
				return
			}
		}
	}
	text := fmt.Sprintf("%.400s", f.String())
	a.pendingEvents = append(a.pendingEvents, record.Event{Kind: kind, Machine: worker, Text: text, Alarm: f.Kind})
}

// DrainEvents returns the alarms raised and cleared since the last call, without their times.
func (a *Board) DrainEvents() []record.Event {
	a.mu.Lock()
	defer a.mu.Unlock()
	events := a.pendingEvents
	a.pendingEvents = nil
	return events
}

// groupByWorkerLocked returns one alarm, and its finding, for all that have the same kind and worker.
func (a *Board) groupByWorkerLocked() (all []web.Alarm, findings []finding.Finding) {
	keys := slices.SortedFunc(maps.Keys(a.active), func(x, y alarmKey) int {
		return cmp.Or(cmp.Compare(x.kind, y.kind), cmp.Compare(x.client, y.client))
	})
	counts := map[web.Alarm]int{}
	for _, key := range keys {
		group := web.Alarm{Kind: key.kind, Worker: a.workerOfLocked(key)}
		counts[group]++
		if counts[group] == 1 || group.Worker == "" {
			group.Text = a.active[key].String()
			all, findings = append(all, group), append(findings, a.active[key])
		}
	}
	for i, alarm := range all {
		if n := counts[web.Alarm{Kind: alarm.Kind, Worker: alarm.Worker}]; n > 1 && alarm.Worker != "" {
			all[i].Text = fmt.Sprintf("%d clients of %s are affected; %s", n, alarm.Worker, alarm.Text)
		}
	}
	return all, findings
}
