// Package busytime remembers when something was busy, to tell how much of another's wait it explains.
package busytime

import (
	"slices"
	"sync"
	"time"
)

// maxIntervals is the number of recent intervals that a Log keeps.
const maxIntervals = 256

// Log holds intervals that do not overlap. Its zero value is empty, and it is safe for concurrent use.
type Log struct {
	mu        sync.Mutex
	intervals [][2]time.Time // oldest first
}

// AddSince adds the interval from a time until now.
func (l *Log) AddSince(from time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.intervals = append(l.intervals[max(0, len(l.intervals)+1-maxIntervals):], [2]time.Time{from, time.Now()})
}

// MeasureOverlap returns the busy time between two times.
func (l *Log) MeasureOverlap(from, to time.Time) (busy time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, in := range slices.Backward(l.intervals) {
		if !in[1].After(from) {
			break
		}
		busy += max(0, min(in[1].Sub(from), to.Sub(from))-max(0, in[0].Sub(from)))
	}
	return busy
}
