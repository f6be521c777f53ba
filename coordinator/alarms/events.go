package alarms

import (
	"fmt"

	"weir/coordinator/web"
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
func (a *Board) addEventLocked(kind string, key alarmKey, text string) {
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
	a.pendingEvents = append(a.pendingEvents, record.Event{Kind: kind, Machine: worker, Text: fmt.Sprintf("%.400s", text)})
}

// DrainEvents returns the alarms raised and cleared since the last call, without their times.
func (a *Board) DrainEvents() []record.Event {
	a.mu.Lock()
	defer a.mu.Unlock()
	events := a.pendingEvents
	a.pendingEvents = nil
	return events
}

// groupByWorkerLocked returns one alarm for all of the keys that have the same kind and worker.
func (a *Board) groupByWorkerLocked(keys []alarmKey) (all []web.Alarm) {
	counts := map[web.Alarm]int{}
	for _, key := range keys {
		group := web.Alarm{Kind: key.kind, Worker: a.workerOfLocked(key)}
		if counts[group]++; counts[group] == 1 || group.Worker == "" {
			group.Text = a.active[key]
			all = append(all, group)
		}
	}
	for i, alarm := range all {
		if n := counts[web.Alarm{Kind: alarm.Kind, Worker: alarm.Worker}]; n > 1 && alarm.Worker != "" {
			all[i].Text = fmt.Sprintf("%d clients of %s are affected; %s", n, alarm.Worker, alarm.Text)
		}
	}
	return all
}
