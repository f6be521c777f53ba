package retry

import (
	"fmt"
	"testing"
	"time"
)

func TestDelays(t *testing.T) {
	for attempt, want := range map[time.Duration]string{0: "[1s 2s 4s 8s 15s 15s 15s]", 25 * time.Second: "[1s 15s]", time.Hour: "[1s]"} {
		var b Backoff
		var delays []time.Duration
		now := time.Unix(0, 0)
		for delay, shouldRetry := b.RecordFailure(now); shouldRetry; delay, shouldRetry = b.RecordFailure(now) {
			delays, now = append(delays, delay), now.Add(delay+attempt)
		}
		if got := fmt.Sprint(delays); got != want {
			t.Errorf("attempts of %v: delays %s, want %s", attempt, got, want)
		}
	}
}
