package worker

import (
	"cmp"
	"time"

	"weir/config"
	"weir/protocol"
)

// phaseTimer measures what a round spends beside its training, so that only a transfer counts as one: see
// protocol.Timing. The event loop owns it.
type phaseTimer struct {
	isOn      bool // the run's log takes the measurements
	leader    *leaderView
	startedAt time.Time // of the process; the worker's own readings count from here
	startup   time.Duration
	clock     protocol.StampClock
	resumedAt time.Time // when transfers last became possible again
}

// roundPhases are the measurements of a client's newest update.
type roundPhases struct {
	seq     uint64
	timing  protocol.Timing
	readyAt time.Time // when the update could be sent
}

func measuresPhases(run *config.Config) bool {
	return !run.HidesTransferTimes() && len(run.Clients.Durations) == 0
}

// recordReply takes the leader's answer to a heartbeat.
func (t *phaseTimer) recordReply(g *heartbeatExchange) {
	t.startup = cmp.Or(t.startup, time.Since(t.startedAt))
	if g.answer.Stamp != 0 {
		t.clock.AddSample(g.answer.Term, g.answer.Stamp, int64(g.sentAt.Sub(t.startedAt)), int64(g.answeredAt.Sub(t.startedAt)))
	}
}

// resumeTransfers notes the end of a wait that was none for a link, such as for a leader.
func (t *phaseTimer) resumeTransfers() { t.resumedAt = time.Now() }

// measureDownload returns for how long a round has waited for a model that it could have had.
func (t *phaseTimer) measureDownload(startedAt, baseReadyAt time.Time) time.Duration {
	if t.isOn && t.resumedAt.Before(baseReadyAt) {
		startedAt = laterTime(startedAt, t.resumedAt)
	}
	return baseReadyAt.Sub(startedAt)
}

// stampReport returns the report of an update whose first frame is about to be sent.
func (t *phaseTimer) stampReport(r *protocol.Report, p *roundPhases) *protocol.Report {
	if !t.isOn || t.clock.Term == 0 {
		return r
	}
	began := laterTime(p.readyAt, t.resumedAt)
	if time.Since(t.leader.lastContact) >= t.leader.lengthenDuration(minOutageDuration) { // the outage is not known to be over
		began = time.Now()
	}
	stamped := *r
	stamped.Timing = p.timing
	stamped.Timing.Term, stamped.Timing.SentAt = t.clock.Term, t.clock.Convert(int64(began.Sub(t.startedAt)))
	stamped.Timing.WorkerStartup = int64(t.startup)
	return &stamped
}

// separateIncidents takes failed attempts and the start of a process out of a trained round's times.
func (r *activeRound[T]) separateIncidents(t *roundJob[T]) {
	r.timing.Failed, r.timing.TrainerStartup = int64(r.retryTime+t.wait.Failed), int64(t.wait.Starting)
	t.trainingTime, t.wait.Waited = t.trainingTime-t.wait.Failed-t.wait.Starting, t.wait.Waited-t.wait.Starting
}
