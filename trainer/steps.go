package trainer

import (
	"encoding/binary"
	"time"

	"weir/internal/finding"
	"weir/internal/phase"
	"weir/problem"
)

// stepCountBytes is the size of two uint32 after a slot, into which a program may write the steps that its round
// has taken, and those that it will have. That costs the program no message.
const stepCountBytes = 8

// stepInterval is the time between two readings of the counts, and the age from which a round is long.
const stepInterval = time.Second

// watchSteps calls Config.ShowSteps while rounds are long, and once afterwards, until the pool ends.
func (p *pool) watchSteps() {
	tick := time.NewTicker(stepInterval)
	defer tick.Stop()
	for last := (problem.RoundSteps{}); ; {
		select {
		case <-p.done:
			return
		case <-tick.C:
		}
		steps := p.sumSteps()
		if p.config.ShowSteps != nil && (steps.Planned > 0 || last.Planned > 0) {
			p.config.ShowSteps(steps)
		}
		last = steps
		p.showPhases()
	}
}

// showPhases passes on the phases of prepared scripts, and warns of those that have stalled.
func (p *pool) showPhases() {
	statuses := p.phases.listStatuses()
	if statuses != nil && p.config.ShowPhases != nil {
		p.config.ShowPhases(statuses)
	}
	for _, s := range statuses {
		if s.Name == phase.Stalled && p.config.Timeout == 0 {
			evidence := finding.Evidence{"duration": time.Duration(s.Seconds) * time.Second}
			p.warnOnce(finding.New(finding.StalledScript, evidence).Of(s.Client))
		}
	}
}

func (p *pool) sumSteps() (sum problem.RoundSteps) {
	p.mu.Lock() // a session's memory is mapped while it is in the list
	defer p.mu.Unlock()
	for _, s := range p.sessions {
		for i := range s.slots {
			if slot := &s.slots[i]; slot.pendingOp == "work" && slot.steps != nil && time.Since(slot.startedAt) >= stepInterval {
				done, planned := int(binary.LittleEndian.Uint32(slot.steps)), int(binary.LittleEndian.Uint32(slot.steps[4:]))
				sum.Done, sum.Planned = sum.Done+done, sum.Planned+planned
				if planned > 0 {
					p.phases.track(s.number, func(t *phase.Tracker, now time.Time) { t.RecordSteps(done, planned, now) })
				}
			}
		}
	}
	return sum
}
