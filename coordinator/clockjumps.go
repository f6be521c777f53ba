package coordinator

import (
	"context"
	"time"

	"go.uber.org/zap"
)

// How often the wall clock is checked, and the smallest change that counts as a jump. NTP slews by
// only half a millisecond per second.
const (
	clockCheckInterval = time.Second
	clockJumpThreshold = 500 * time.Millisecond
)

// watchClockJumps logs and counts jumps of the wall clock until ctx is done. Jumps affect log
// timestamps and certificate checks, but not the run.
func (n *node[T]) watchClockJumps(ctx context.Context) {
	tick := time.NewTicker(clockCheckInterval)
	defer tick.Stop()
	last := time.Now()
	lastWall := n.cfg.wallClock(last)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := time.Now()
		nowWall := n.cfg.wallClock(now)
		if jump := nowWall.Sub(lastWall) - now.Sub(last); jump.Abs() > clockJumpThreshold {
			n.counters.clockJumps.Add(1)
			n.log.Warn("system clock jumped or the machine was suspended; the run's timing is unaffected", zap.Duration("by", jump))
		}
		last, lastWall = now, nowWall
	}
}

// wallTime returns t without its monotonic clock reading.
func wallTime(t time.Time) time.Time { return t.Round(0) }
