package simulate

// Kinds of events. Events at the same time are handled in this order, then by client. Ticks come
// last, so that an arrival at the end of a window belongs to it.
const (
	eventDropout        = iota // the client drops out in the middle of its round
	eventReconnect             // a client that dropped out reconnects
	eventDownloadDone          // a pipelined client has downloaded a newer version
	eventTrainingDone          // local training is done and the upload starts
	eventUpdateArrived         // the update reaches the coordinator
	eventModelRequested        // the coordinator sends a client the newest version
	eventRoundAwaited          // the ledger asks a pipelined client for its next round
	eventExhausted             // a client was assigned a round beyond its last
	eventWorkReported          // a round's duration can be read from its trainer's report
	eventTransferDone          // a transfer over shared links ends
)

type event struct {
	Time   int64
	Kind   uint8
	Client uint32
}

func (e event) before(o event) bool {
	if e.Time != o.Time {
		return e.Time < o.Time
	}
	if e.Kind != o.Kind {
		return e.Kind < o.Kind
	}
	return e.Client < o.Client
}

// timeline is the virtual clock with the events that lie ahead.
type timeline struct {
	now    int64
	events heap[event]
}

// heap is a binary heap. Container/heap would allocate for every element, which costs too much at a
// million events a second.
type heap[E interface{ before(E) bool }] []E

func (h *heap[E]) push(e E) {
	*h = append(*h, e)
	h.siftUp(len(*h)-1, e)
}

// siftUp places e at index i or at one of its ancestors, restoring the heap order.
func (h heap[E]) siftUp(i int, e E) {
	for i > 0 {
		parent := (i - 1) / 2
		if !e.before(h[parent]) {
			break
		}
		h[i] = h[parent]
		i = parent
	}
	h[i] = e
}

func (h *heap[E]) pop() E { return h.remove(0) }

// remove removes the element at i.
func (h *heap[E]) remove(i int) E {
	s := *h
	removed, last := s[i], s[len(s)-1]
	var zero E
	s[len(s)-1] = zero
	s = s[:len(s)-1]
	*h = s
	if i == len(s) {
		return removed
	}
	for {
		child := 2*i + 1
		if child >= len(s) {
			break
		}
		if child+1 < len(s) && s[child+1].before(s[child]) {
			child++
		}
		if !s[child].before(last) {
			break
		}
		s[i] = s[child]
		i = child
	}
	s.siftUp(i, last)
	return removed
}
