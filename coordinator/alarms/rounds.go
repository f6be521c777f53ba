package alarms

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/config"
	"weir/coordinator/web"
	"weir/internal/finding"
	"weir/problem/program"
	"weir/protocol"
)

// A hung client sends nothing, so no message reveals the problem. The leader therefore polls the
// open rounds, checking a batch of clients on every heartbeat tick.

// roundStats tracks the durations of a client's rounds, each measured from the assignment to the
// arrival of the update.
type roundStats struct {
	currentRoundSeq  uint64        // number of the newest round
	assignedAt       time.Duration // lease-clock time at which that round was assigned
	advancedAt       time.Duration // when the client's script last said that it is busy
	completedRounds  uint32        // number of completed rounds
	meanRoundSeconds float32       // exponential moving average of the round duration
	maxRoundSeconds  float32       // maximum round duration, decaying towards the mean

	wasOverdue      bool          // the newest round has raised an alarm
	overdueStreak   uint8         // consecutive rounds that have
	shortestOverdue time.Duration // of those rounds
}

// A round is overdue after a multiple of the client's longest round, but not before a minimum time.
// The more lenient warm-up limits apply until the client has completed warmupRounds rounds.
const (
	overdueRoundTimeMultiplier    = 5
	minOverdueRoundDuration       = 10 * time.Second
	warmupRounds                  = 3
	warmupRoundTimeoutMultiplier  = 10
	minOverdueWarmupRoundDuration = 30 * time.Second
)

// overdueRoundsForNewSpeed is how many overdue rounds in a row show that a client has become slower.
// Fewer are hangs: as the usual duration, a night's hang would mute the alarm for days.
const overdueRoundsForNewSpeed = 3

// endRound reports whether a round counts as a usual one, and with which duration.
func (r *roundStats) endRound(duration time.Duration) (usual time.Duration, counts bool) {
	if !r.wasOverdue {
		r.overdueStreak = 0
		return duration, true
	}
	r.wasOverdue = false
	if r.overdueStreak == 0 || duration < r.shortestOverdue {
		r.shortestOverdue = duration
	}
	r.overdueStreak = (r.overdueStreak + 1) % overdueRoundsForNewSpeed
	return r.shortestOverdue, r.overdueStreak == 0
}

func (r *roundStats) recordRound(duration time.Duration) {
	took := float32(duration.Seconds())
	r.completedRounds++
	if r.completedRounds == 1 {
		r.meanRoundSeconds = took
	}
	r.meanRoundSeconds += (took - r.meanRoundSeconds) / 8
	r.maxRoundSeconds = max(took, r.maxRoundSeconds-(r.maxRoundSeconds-r.meanRoundSeconds)/32)
}

// overdueThreshold returns how long the client's current round may take, or 0 if there is no basis
// for comparison. The argument last is the duration of the client's last round according to the
// log, and others is the longest round of any client.
func (r *roundStats) overdueThreshold(last, others time.Duration) time.Duration {
	reference := time.Duration(float64(r.maxRoundSeconds) * 1e9)
	if r.overdueStreak == 0 { // otherwise the last round was a hang
		reference = max(reference, last)
	}
	switch {
	case r.completedRounds >= warmupRounds:
		return max(minOverdueRoundDuration, overdueRoundTimeMultiplier*reference)
	case reference > 0:
		return max(minOverdueWarmupRoundDuration, warmupRoundTimeoutMultiplier*reference)
	case others > 0:
		return max(minOverdueWarmupRoundDuration, warmupRoundTimeoutMultiplier*others)
	}
	return 0
}

// RecordRoundStart records that a round was assigned to a client.
func (a *Board) RecordRoundStart(id uint32, seq uint64, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r := &a.clientStatsLocked(id).roundStats; r.currentRoundSeq != seq {
		r.currentRoundSeq, r.assignedAt, r.wasOverdue = seq, now, false
	}
}

// ResetRoundTime counts the time of a client's round from now on.
func (a *Board) ResetRoundTime(id uint32, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.clientStatsLocked(id).roundStats.assignedAt = now
}

// RecordRoundEnd records that a client's update has arrived, which completes its round.
func (a *Board) RecordRoundEnd(id uint32, seq uint64, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := &a.clientStatsLocked(id).roundStats
	if r.currentRoundSeq != seq { // the round started under an earlier leader
		return
	}
	if usual, counts := r.endRound(now - r.assignedAt); counts {
		r.recordRound(usual)
		a.longestRound = max(a.longestRound, usual)
	}
}

// RecordCommit records that a version was committed, so the run is not stalled.
func (a *Board) RecordCommit(now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastCommitTime = now
}

// BlockingClients lists the clients that the run is stalled on.
func (a *Board) BlockingClients() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	var names []string
	for _, id := range slices.Sorted(maps.Keys(a.blockingClients)) {
		names = append(names, a.blockingClients[id])
	}
	return names
}

// ListBlockingIDs returns the numbers of the BlockingClients.
func (a *Board) ListBlockingIDs() []uint32 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(maps.Keys(a.blockingClients))
}

// OpenRound describes a round whose update has not arrived yet.
type OpenRound struct {
	Client  uint32
	Worker  string
	Works   bool          // the client has downloaded its base model and is training
	Last    time.Duration // duration of the client's last round according to the log; 0 if unknown
	Waiting int           // updates that are already waiting in the open window
	// IsAdvancing is that of the phase of a prepared script. The round is then not overdue, however long it has been open.
	IsAdvancing bool

	DiskError string // why the worker cannot write its clients' states, or ""
	Delays    protocol.Delays
}

// explainDelay returns the evidence doing and next of an overdue round. The round's time may have passed in an
// outage, so a cause needs the worker's own measurement of at least half of it.
func (o *OpenRound) explainDelay(elapsed time.Duration, cfg *config.Config) (doing, next string) {
	training, download := time.Duration(o.Delays.TrainingSeconds)*time.Second, time.Duration(o.Delays.DownloadSeconds)*time.Second
	trainer, hasTrainer := cfg.Problem.Config.(program.Config)
	// A round that has not begun waits for the trainer too, if that still hangs in a cancelled round.
	isTraining := training >= elapsed/2
	switch {
	case !o.Works && download >= elapsed/2:
		return "download", "link"
	case isTraining && trainer.Timeout > 0:
		return "training", "timeout"
	case isTraining && hasTrainer:
		return "training", "trainer"
	case isTraining:
		return "training", "machine"
	case o.Delays.IsRetrying:
		return "retrying", "log"
	}
	return "unknown", "both"
}

// ClearHungAlarm clears the alarms about a client's open round.
func (a *Board) ClearHungAlarm(id uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.clearAlarmLocked(alarmKey{web.HungClient, id})
	a.clearAlarmLocked(alarmKey{web.WorkerDisk, id})
	delete(a.blockingClients, id)
}

// CheckOpenRound raises the hung-client alarm if a round has been open much longer than usual, and refreshes
// the alarm's text on every call.
func (a *Board) CheckOpenRound(o OpenRound, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r, key := &a.clientStatsLocked(o.Client).roundStats, alarmKey{web.HungClient, o.Client}
	a.clients[o.Client].worker = o.Worker
	if o.IsAdvancing {
		r.advancedAt = now
	}
	limit, elapsed := r.overdueThreshold(o.Last, a.longestRound), now-r.assignedAt
	if o.DiskError == "" {
		a.clearAlarmLocked(alarmKey{web.WorkerDisk, o.Client})
	} else {
		a.setAlarmLocked(true, finding.New(finding.WorkerDisk, finding.Evidence{"worker": o.Worker}).Of(o.Client).Quoting(o.DiskError))
	}
	delete(a.blockingClients, o.Client)
	if limit == 0 || min(elapsed, now-r.advancedAt) < limit {
		a.clearAlarmLocked(key)
		return
	}
	r.wasOverdue = true
	evidence := finding.Evidence{"worker": o.Worker, "duration": elapsed.Round(time.Second)}
	evidence["doing"], evidence["next"] = o.explainDelay(elapsed, a.cfg)
	switch {
	case r.completedRounds > 0:
		evidence["baseline"], evidence["usual"] = "mean", formatSeconds(float64(r.meanRoundSeconds))
	case o.Last > 0:
		evidence["baseline"], evidence["usual"] = "last", formatSeconds(o.Last.Seconds())
	default:
		evidence["baseline"], evidence["usual"] = "others", formatSeconds(a.longestRound.Seconds())
	}
	if o.Waiting > 0 && now-a.lastCommitTime >= limit && !o.Delays.IsRetrying { // the run is stalled; retries end by themselves
		evidence["waiting"], evidence["others"] = "several", o.Waiting
		if o.Waiting == 1 {
			evidence["waiting"] = "one"
		}
		a.blockingClients[o.Client] = fmt.Sprintf("client %d on %s", o.Client, o.Worker)
	}
	f, isHung := finding.New(finding.HungClient, evidence).Of(o.Client), o.DiskError == ""
	a.setAlarmLocked(isHung, f)
	if isHung {
		a.active[key] = f
	}
}
