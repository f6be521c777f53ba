package quorum

import (
	"slices"
	"sync"
	"time"
)

// latencyTracker records the duration of disk writes.
type latencyTracker struct {
	mu              sync.Mutex
	recentDurations [1000]time.Duration // ring buffer of the most recent durations
	count           int                 // finished writes
	sum             time.Duration       // total duration of the finished writes
	pendingStarts   []time.Time         // start times of unfinished writes
}

// measure calls write and records its duration.
func (l *latencyTracker) measure(write func() error) error {
	start := time.Now()
	l.mu.Lock()
	l.pendingStarts = append(l.pendingStarts, start)
	l.mu.Unlock()
	defer func() {
		took := time.Since(start)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.recentDurations[l.count%len(l.recentDurations)] = took
		l.count++
		l.sum += took
		l.pendingStarts = slices.Delete(l.pendingStarts, slices.Index(l.pendingStarts, start), slices.Index(l.pendingStarts, start)+1)
	}()
	return write()
}

// quantile returns a quantile of the recent write durations, or 0 before the first write.
func (l *latencyTracker) quantile(q float64) time.Duration {
	l.mu.Lock()
	all := slices.Clone(l.recentDurations[:min(l.count, len(l.recentDurations))])
	l.mu.Unlock()
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[int(q*float64(len(all)-1)+0.5)]
}

// oldestPendingAge returns the age of the oldest unfinished write, or 0 if there is none.
func (l *latencyTracker) oldestPendingAge() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.pendingStarts) == 0 {
		return 0
	}
	return time.Since(l.pendingStarts[0])
}

// total returns the number of finished writes and their total duration.
func (l *latencyTracker) total() (count int, sum time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count, l.sum
}
