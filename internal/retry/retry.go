// Package retry is the exponential backoff by which a cluster outlasts a short error of a program
// that has worked before, such as a file server that is away for some seconds.
package retry

import "time"

// Timeout is how long an error may last.
const Timeout = time.Minute

const (
	minDelay = time.Second
	maxDelay = 15 * time.Second
)

// Backoff spaces the attempts after one error. Its zero value has seen no error.
type Backoff struct{ firstFailure time.Time }

// RecordFailure returns the delay before the next attempt, or false if the error has lasted too long.
// The attempts' own time counts, so a round that takes an hour to fail is repeated only once.
func (b *Backoff) RecordFailure(now time.Time) (delay time.Duration, shouldRetry bool) {
	if b.firstFailure.IsZero() {
		b.firstFailure = now
	}
	elapsed := now.Sub(b.firstFailure)
	return min(minDelay+elapsed, maxDelay, Timeout-elapsed), elapsed < Timeout
}
