package coordinator

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"weir/protocol"
)

// exchangeTable keeps the last heartbeat exchanges of each worker: see protocol.ClientLists. It is safe for
// concurrent use.
type exchangeTable struct {
	maxPages int // of one worker

	mu            sync.Mutex
	newest        protocol.ExchangeID
	listsByWorker map[string]*protocol.ClientLists
}

func newExchangeTable(term uint64, clients int) *exchangeTable {
	return &exchangeTable{
		maxPages: 1 + clients/protocol.MaxClients, newest: protocol.ExchangeID{Term: term},
		listsByWorker: map[string]*protocol.ClientLists{},
	}
}

// restoreHello completes the clients of a heartbeat, and reports whether it could.
func (t *exchangeTable) restoreHello(h *protocol.Hello) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if lists := t.listsByWorker[h.Worker]; lists != nil {
		return lists.RestoreHello(h)
	}
	return h.Since == protocol.ExchangeID{}
}

// shortenReply records an exchange, and returns the reply to send.
func (t *exchangeTable) shortenReply(h *protocol.Hello, s protocol.Sync) protocol.Sync {
	t.mu.Lock()
	defer t.mu.Unlock()
	lists := t.listsByWorker[h.Worker]
	if lists == nil || lists.CountPages() > t.maxPages {
		lists = new(protocol.ClientLists)
		t.listsByWorker[h.Worker] = lists
	}
	t.newest.Number++
	s.ID = t.newest
	short := lists.ShortenSync(h, s)
	lists.RecordExchange(h, &s)
	return short
}

// dropEndedSessions forgets the workers that have no session.
func (t *exchangeTable) dropEndedSessions(sessions map[string]*workerSession) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.listsByWorker, func(name string, _ *protocol.ClientLists) bool { return sessions[name] == nil })
}

// heartbeatRepeater speaks for the leader loop while that waits, as for the commit of a large model. Workers
// then know that the leader and their links are alive. The lease clock stands still meanwhile.
type heartbeatRepeater struct {
	publish func(protocol.Beat)
	last    atomic.Pointer[sentHeartbeat]
}

type sentHeartbeat struct {
	beat protocol.Beat
	at   time.Time
}

// maxHeartbeatGap is one tick more than the longest interval between the loop's own heartbeats.
const maxHeartbeatGap = (maxSkippedHeartbeats + 2) * protocol.BeatEvery

func (r *heartbeatRepeater) sendHeartbeat(b protocol.Beat) {
	r.last.Store(&sentHeartbeat{b, time.Now()})
	r.publish(b)
}

// repeatWhileBusy fills every gap between heartbeats until ctx is done.
func (r *heartbeatRepeater) repeatWhileBusy(ctx context.Context) {
	for delay := time.Duration(maxHeartbeatGap); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay):
		}
		last := r.last.Load()
		if last == nil {
			continue
		}
		if delay = maxHeartbeatGap - time.Since(last.at); delay <= 0 {
			b := last.beat
			b.IsBusy, delay = true, protocol.HelloEvery
			r.publish(b)
		}
	}
}
