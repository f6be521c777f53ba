package coordinator

import (
	"time"

	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// phaseMeter completes the workers' measurements of their rounds: see protocol.Timing.
type phaseMeter struct {
	cfg       *Config
	term      uint64
	startedAt time.Time // of the term
}

// readStamp returns protocol.Sync.Stamp.
func (m *phaseMeter) readStamp() int64 { return 1 + int64(time.Since(m.startedAt)) }

func (m *phaseMeter) isOn() bool {
	return !m.cfg.hasFixedDurations() && !m.cfg.Run.HidesTransferTimes()
}

// endUpload measures the upload of an update that has just become complete. Whatever delays it afterwards is no transfer.
func (m *phaseMeter) endUpload(r *protocol.Report) {
	if r.Timing.Term != 0 && m.isOn() {
		r.Phases = r.Timing.MeasureUpload(m.term, m.readStamp())
	}
}

// completePhases adds what only the leader knows of a round from assigned to now. host may be nil.
func (m *phaseMeter) completePhases(u *update, host *workerSession, assigned, now int64) {
	r := &u.report
	switch {
	case u.rejectionReason != ledger.None && m.isOn():
		r.Phases = protocol.Phases{Failed: now - assigned}
	case r.Phases == (protocol.Phases{}): // the run measures none
		return
	case host != nil && host.joinedAtRunTime > assigned:
		away := host.joinedAtRunTime - assigned
		r.Phases.Absent = max(0, away-r.Timing.WorkerStartup)
		r.Phases.Startup += away - r.Phases.Absent
	}
	r.Phases = replica.LimitPhases(r, now-assigned)
}
