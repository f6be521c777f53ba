package worker

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func newTestWakeupQueue() *wakeupQueue[float64] {
	return &wakeupQueue[float64]{timer: time.NewTimer(time.Hour)}
}

// A client is woken once, at the earliest time that was asked for.
func TestWakeupQueueWakesEachClientAtItsEarliestTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, start := newTestWakeupQueue(), time.Now()
		a, b := &hostedClient[float64]{id: 1}, &hostedClient[float64]{id: 2}
		q.wakeClientAt(a, start.Add(3*time.Second))
		q.wakeClientAt(b, start.Add(2*time.Second))
		q.wakeClientAt(a, start.Add(time.Second))
		q.wakeClientAt(b, start.Add(5*time.Second))
		var woken []string
		for len(q.heap) > 0 {
			now := <-q.timer.C
			q.timerDeadline = time.Time{}
			for c := q.takeDueClient(now); c != nil; c = q.takeDueClient(now) {
				woken = append(woken, fmt.Sprint(c.id, "@", now.Sub(start)))
			}
		}
		if !slices.Equal(woken, []string{"1@1s", "2@2s"}) {
			t.Errorf("woken: %v", woken)
		}
	})
}
