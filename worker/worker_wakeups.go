package worker

import (
	"container/heap"
	"time"

	"weir/vec"
)

// wakeupQueue runs the event loop's only timer, for the loop itself and for its clients.
type wakeupQueue[T vec.Float] struct {
	timer         *time.Timer
	timerDeadline time.Time     // when timer fires; zero when nothing is due
	heap          wakeupHeap[T] // see wakeClientAt
}

// wakeLoopAt makes the event loop's timer fire at t or earlier.
func (q *wakeupQueue[T]) wakeLoopAt(t time.Time) {
	if q.timerDeadline.IsZero() || t.Before(q.timerDeadline) {
		q.timerDeadline = t
		q.timer.Reset(time.Until(t))
	}
}

// wakeClientAt makes the event loop advance client c at t or earlier.
func (q *wakeupQueue[T]) wakeClientAt(c *hostedClient[T], t time.Time) {
	if c.wakeAt.IsZero() || t.Before(c.wakeAt) {
		c.wakeAt = t
		heap.Push(&q.heap, wakeup[T]{t, c})
	}
	q.wakeLoopAt(t)
}

// takeDueClient removes and returns the next client that is due. If there is none, it sets the timer
// for the next wakeup and returns nil.
func (q *wakeupQueue[T]) takeDueClient(now time.Time) *hostedClient[T] {
	for len(q.heap) > 0 && !now.Before(q.heap[0].at) {
		a := heap.Pop(&q.heap).(wakeup[T])
		if a.client.wakeAt != a.at { // a stale entry: the wakeup was moved earlier
			continue
		}
		a.client.wakeAt = time.Time{}
		return a.client
	}
	if len(q.heap) > 0 {
		q.wakeLoopAt(q.heap[0].at)
	}
	return nil
}

// wakeup is a time at which a client needs attention.
type wakeup[T vec.Float] struct {
	at     time.Time
	client *hostedClient[T]
}

// wakeupHeap is a min-heap of wakeups, ordered by time.
type wakeupHeap[T vec.Float] []wakeup[T]

func (a wakeupHeap[T]) Len() int { return len(a) }
func (a wakeupHeap[T]) Less(i, j int) bool {
	if order := a[i].at.Compare(a[j].at); order != 0 {
		return order < 0
	}
	return a[i].client.id < a[j].client.id
}
func (a wakeupHeap[T]) Swap(i, j int) { a[i], a[j] = a[j], a[i] }
func (a *wakeupHeap[T]) Push(x any)   { *a = append(*a, x.(wakeup[T])) }
func (a *wakeupHeap[T]) Pop() any {
	last := len(*a) - 1
	x := (*a)[last]
	*a = (*a)[:last]
	return x
}
