package alarms

import (
	"fmt"
	"time"

	"weir/client"
	"weir/config/advice"
	"weir/coordinator/web"
	"weir/ledger"
	"weir/protocol"
	"weir/report/chart"
)

const (
	minMeasuredDuration      = 10 * time.Millisecond // shorter durations are mostly noise and are rounded up to this
	maxMissedSelections      = 20                    // average assignments per client that an idle client may miss before an alarm
	maxListedAlarms          = 10                    // List summarises any further alarms
	certificateExpiryWarning = 30 * 24 * time.Hour   // how long before expiry the alarm is raised
)

// clientStats holds the leader's statistics for one client, in 240 bytes.
type clientStats struct {
	roundStats
	worker                      string // the client's worker in its newest round
	computeTime, transferTime   slowdownDetector
	assignmentCountWhenSelected uint64 // Board.assignmentCount when the client was last assigned or unavailable
	lateUpdateScore             int8   // rises with each late update, like slowdownDetector.slowSampleScore
}

func (a *Board) clientStatsLocked(id uint32) *clientStats {
	w := a.clients[id]
	if w == nil {
		w = &clientStats{assignmentCountWhenSelected: a.assignmentCount}
		a.clients[id] = w
	}
	return w
}

// describeSlowdown describes a slowdown for an alarm text. The detector's values are multiplied by
// unit for display.
func describeSlowdown(p *slowdownDetector, unit float64) string {
	now, before := float64(p.slowSampleMean), p.baselineMedian()
	return fmt.Sprintf("%.1fx longer since round %d (%s, was %s)",
		now/before, p.slowSinceRound, chart.Time(now*unit), chart.Time(before*unit))
}

// RecordRoundTimes records the compute and transfer times of a finished round, and raises or clears the
// slow-client and slow-link alarms.
func (a *Board) RecordRoundTimes(client uint32, worker string, seq uint64, r *protocol.Report, transfers time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w, steps := a.clientStatsLocked(client), float64(max(1, r.Steps)) // normalise per step, since rounds may differ in length
	w.worker = worker
	work := max(time.Duration(min(r.Computed, r.Queued+r.Computed-r.ProcessWait-r.EvaluationWait)), minMeasuredDuration).Seconds() / steps
	if w.computeTime.addSample(seq, work) {
		a.setAlarmLocked(alarmKey{web.SlowClient, client}, w.computeTime.isSlow, "client %d takes %s: %s", client,
			describeSlowdown(&w.computeTime, steps), a.locateSlowdownLocked(worker))
	}
	if w.transferTime.addSample(seq, max(transfers, minMeasuredDuration).Seconds()) {
		a.setAlarmLocked(alarmKey{web.SlowLink, client}, w.transferTime.isSlow, "client %d's transfers take %s: check the network link and the machine of %s",
			client, describeSlowdown(&w.transferTime, 1), worker)
	}
}

// maxComparedClients bounds the work of locateSlowdownLocked.
const maxComparedClients = 1000

// locateSlowdownLocked blames a worker, unless most clients of the other workers have slowed down too.
// Their own alarms may still be some rounds away.
func (a *Board) locateSlowdownLocked(worker string) string {
	slowed, others := 0, 0
	for id := range uint32(maxComparedClients) {
		if c := a.clients[id]; c != nil && c.worker != worker && c.computeTime.baselineCount >= baselineSamples {
			if others++; c.computeTime.slowSampleScore > 1 {
				slowed++
			}
		}
	}
	if 2*slowed > others {
		return "most clients of the other workers have slowed down too"
	}
	return "check the machine of " + worker
}

// RecordVerdict records whether a client's update arrived too late to count, and raises or clears the
// late-client alarm.
func (a *Board) RecordVerdict(client uint32, seq uint64, why ledger.Reason) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w := a.clientStatsLocked(client)
	was := w.lateUpdateScore
	if why == ledger.TooOld || why == ledger.RoundOver {
		w.lateUpdateScore = min(w.lateUpdateScore+1, slowdownAlarmThreshold)
	} else {
		w.lateUpdateScore = max(w.lateUpdateScore-2, 0)
	}
	if w.lateUpdateScore == was || w.lateUpdateScore > 0 && w.lateUpdateScore < slowdownAlarmThreshold {
		return
	}
	a.setAlarmLocked(alarmKey{web.LateClient, client}, w.lateUpdateScore > 0, "client %d's updates have arrived too late to count since round %d: %s",
		client, seq-slowdownAlarmThreshold+1, advice.NameLateLimit(*a.cfg))
}

// RecordRoundResult raises the failing-client alarm if why, the reason for a failed round, is not empty. The
// client's next successful round clears the alarm.
func (a *Board) RecordRoundResult(id uint32, seq uint64, why string, succeeded bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if why != "" || succeeded {
		a.setAlarmLocked(alarmKey{web.FailingClient, id}, why != "",
			"client %d failed in round %d: %s; %d consecutive failures would exclude it from the run", id, seq, why, client.MostFailed)
	}
}

// RecordSelection records that a client was selected. It also checks one other client, round-robin, for
// starvation.
func (a *Board) RecordSelection(client uint32, l *ledger.Ledger) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.assignmentCount++
	a.clientStatsLocked(client).assignmentCountWhenSelected = a.assignmentCount
	a.setAlarmLocked(alarmKey{web.IdleClient, client}, false, "")
	a.lastCheckedClient = (a.lastCheckedClient + 1) % uint32(l.Clients())
	state, w := l.Standing(a.lastCheckedClient), a.clientStatsLocked(a.lastCheckedClient)
	if !state.Present || state.Awaited || state.Waiting {
		w.assignmentCountWhenSelected = a.assignmentCount
	}
	if missed := (a.assignmentCount - w.assignmentCountWhenSelected) / uint64(l.Clients()); missed >= maxMissedSelections {
		a.setAlarmLocked(alarmKey{web.IdleClient, a.lastCheckedClient}, true,
			"client %d is available but was not selected while the others were selected %d times each",
			a.lastCheckedClient, missed)
	}
}

// SetOversizedAlarm raises the alarm for a client whose updates exceed the norm bound. An empty worker name
// clears the alarm.
func (a *Board) SetOversizedAlarm(client uint32, worker string, count int, excluded bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := alarmKey{web.LargeUpdates, client}
	if worker == "" || excluded {
		a.setAlarmLocked(key, false, "")
	}
	if worker == "" {
		return
	}
	what := "check its data and its trainer"
	if excluded {
		what = "the client is excluded until " + worker + " is restarted"
	}
	a.setAlarmLocked(key, true, "client %d on %s: %d updates were refused as too large (aggregate.max_norm): %s", client, worker, count, what)
}
