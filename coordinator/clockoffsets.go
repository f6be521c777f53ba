package coordinator

import (
	"time"

	"go.uber.org/zap"

	"weir/protocol"
	"weir/replica"
)

// The leader estimates the offset of every machine's wall clock from the run time, and stores the
// results in the log. It samples workers through their heartbeats, and nodes when it polls their
// disk latency (watchNodes). A new leader starts afresh, because its run time differs slightly from
// the previous leader's.

// maxClockLogInterval is the longest interval between two log entries for one clock. New estimates
// are logged more often.
const maxClockLogInterval = int64(time.Minute)

// workerProcessKey identifies the process that a clock belongs to. The name alone is ambiguous,
// because a worker and a node may share it.
type workerProcessKey struct{ name, process string }

// clockOffset is the offset estimate for one machine, with the run time at which it is next logged.
type clockOffset struct {
	protocol.Clock
	nextLogTime int64
}

// toRunTimeLocked converts the local time t to run time. It returns 0 if run time does not
// currently follow this leader's clock.
func (l *leader[T]) toRunTimeLocked(t time.Time) int64 {
	if l.runStartTime.IsZero() || l.n.cfg.hasFixedDurations() || l.n.state.Ledger.Stopped() != "" {
		return 0
	}
	return max(0, int64(t.Sub(l.runStartTime)))
}

// addClockSampleLocked refines a machine's clock offset with one request-reply sample, and queues
// the estimate for the log when due.
func (l *leader[T]) addClockSampleLocked(who workerProcessKey, e protocol.Exchange) {
	if e.Time <= 0 {
		return
	}
	c := l.clockOffsets[who]
	if c == nil {
		c = &clockOffset{Clock: protocol.Clock{Name: who.name, Process: who.process}}
		l.clockOffsets[who] = c
	}
	if last := c.Add(e); last != nil {
		l.pendingEntries = append(l.pendingEntries, replica.Clock(*last))
		c.nextLogTime = 0
	}
	if e.Time == c.From {
		l.warnIfClockSkewed(c)
	}
	if e.Time >= c.nextLogTime && c.High != 0 {
		l.pendingEntries = append(l.pendingEntries, replica.Clock(c.Clock))
		c.nextLogTime = e.Time + min(int64(time.Second)+e.Time-c.From, maxClockLogInterval)
	}
}

// warnIfClockSkewed logs a warning if c certainly differs from this node's clock by more than a
// second.
func (l *leader[T]) warnIfClockSkewed(c *clockOffset) {
	own := l.clockOffsets[workerProcessKey{name: l.n.cfg.Node}]
	if own == nil {
		return
	}
	if skew := time.Duration(max(c.Low-own.High, own.Low-c.High)); skew > time.Second {
		l.n.log.Warn("clocks differ between machines; this affects log timestamps and certificates, but not the run", zap.String("of", c.Name),
			zap.Duration("by", skew))
	}
}

// sampleOwnClock records a sample of this node's wall clock.
func (l *leader[T]) sampleOwnClock() {
	now := time.Now()
	wallNanos := l.n.cfg.wallClock(now).UnixNano()
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	l.processEventsLocked()
	sample := protocol.Exchange{Time: l.toRunTimeLocked(now), Sent: wallNanos, Heard: wallNanos}
	l.addClockSampleLocked(workerProcessKey{name: l.n.cfg.Node}, sample)
}

// queueFinalClockOffsets queues the final estimate of every clock for the log.
func (l *leader[T]) queueFinalClockOffsets() {
	for _, c := range l.clockOffsets {
		l.pendingEntries = append(l.pendingEntries, replica.Clock(c.Clock))
	}
}
