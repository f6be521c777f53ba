package alarms

import (
	"time"

	"weir/client"
	"weir/config/advice"
	"weir/coordinator/web"
	"weir/internal/finding"
	"weir/ledger"
	"weir/protocol"
)

const (
	minMeasuredDuration      = 10 * time.Millisecond // shorter durations are mostly noise and are rounded up to this
	maxListedAlarms          = 10                    // List summarises any further alarms
	certificateExpiryWarning = 30 * 24 * time.Hour   // how long before expiry the alarm is raised
)

// clientStats holds the leader's statistics for one client.
type clientStats struct {
	roundStats
	worker                    string // the client's worker in its newest round
	computeTime, transferTime slowdownDetector
	lateUpdateScore           int8 // rises with each late update, like slowdownDetector.slowSampleScore
}

func (a *Board) clientStatsLocked(id uint32) *clientStats {
	w := a.clients[id]
	if w == nil {
		w = &clientStats{}
		a.clients[id] = w
	}
	return w
}

// newSlowdown returns the finding of a client's detector, whose values are multiplied by unit for display.
func newSlowdown(kind finding.Kind, client uint32, worker string, p *slowdownDetector, unit float64) finding.Finding {
	now, before := float64(p.slowSampleMean), p.baselineMedian()
	return finding.New(kind, finding.Evidence{
		"worker": worker, "ratio": now / before, "since": p.slowSinceRound,
		"now": formatSeconds(now * unit), "before": formatSeconds(before * unit),
	}).Of(client)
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
		f := newSlowdown(finding.SlowClient, client, worker, &w.computeTime, steps)
		a.setAlarmLocked(w.computeTime.isSlow, f.With(finding.Evidence{"scope": a.locateSlowdownLocked(worker)}))
	}
	if w.transferTime.addSample(seq, max(transfers, minMeasuredDuration).Seconds()) {
		a.setAlarmLocked(w.transferTime.isSlow, newSlowdown(finding.SlowLink, client, worker, &w.transferTime, 1))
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
			others++
			if c.computeTime.slowSampleScore > 1 {
				slowed++
			}
		}
	}
	if 2*slowed > others {
		return "all"
	}
	return "worker"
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
	evidence := finding.Evidence{"since": seq - slowdownAlarmThreshold + 1, "advice": advice.NameLateLimit(*a.cfg)}
	a.setAlarmLocked(w.lateUpdateScore > 0, finding.New(finding.LateClient, evidence).Of(client))
}

// RecordRoundResult raises the failing-client alarm if why, the reason for a failed round, is not empty. The
// client's next successful round clears the alarm.
func (a *Board) RecordRoundResult(id uint32, seq uint64, why string, succeeded bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if why != "" {
		evidence := finding.Evidence{"round": seq}
		if !a.cfg.Problem.IsPrepared() { // weir run pauses a script that keeps failing before that limit
			evidence["limit"] = client.MostFailed
		}
		a.setAlarmLocked(true, finding.New(finding.FailingClient, evidence).Of(id).Quoting(why))
	} else if succeeded {
		a.clearAlarmLocked(alarmKey{web.FailingClient, id})
	}
}

// SetOversizedAlarm raises the alarm for a client whose updates exceed the norm bound. An empty worker name
// clears the alarm.
func (a *Board) SetOversizedAlarm(client uint32, worker string, count int, excluded bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := alarmKey{web.LargeUpdates, client}
	if worker == "" || excluded {
		a.clearAlarmLocked(key)
	}
	if worker == "" {
		return
	}
	evidence := finding.Evidence{"worker": worker, "count": count, "next": "check"}
	if !a.cfg.Problem.IsPrepared() {
		evidence["key"] = "aggregate.max_norm"
	}
	if excluded {
		evidence["next"] = "restart"
	}
	a.setAlarmLocked(true, finding.New(finding.LargeUpdates, evidence).Of(client))
}
