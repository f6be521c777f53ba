package coordinator

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/coordinator/web"
	"weir/ledger"
	"weir/protocol"
	"weir/transport"
)

// heartbeatMeter counts the bytes of a worker's heartbeats and their replies.
type heartbeatMeter struct {
	transport.Conn
	bytes *atomic.Int64
}

func (m heartbeatMeter) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	reply, err := m.Conn.Request(ctx, subject, data)
	if strings.Contains(subject, ".hello") {
		m.bytes.Add(int64(len(data) + len(reply)))
	}
	return reply, err
}

// Two clients train, however many there are.
func TestWaitingClientsAddNoHeartbeatTraffic(t *testing.T) {
	countBytes := func(clients string) (total int64) {
		cfg := loadConfig(t, "{problem: {kind: none, dim: 4}, aggregate: {kind: fedavg}, stop: {time: 30s}}",
			"clients={concurrency: 2, speed: {kind: lognormal, median: 2s}, count: "+clients+"}")
		synctest.Test(t, func(t *testing.T) {
			l, bytes := newLab(t, cfg, 1), new(atomic.Int64)
			l.wire = func(_ string, c transport.Conn) transport.Conn { return heartbeatMeter{c, bytes} }
			var ids []uint32
			for id := range uint32(cfg.Clients.Count) {
				ids = append(ids, id)
			}
			l.begin(map[string][]uint32{"worker-1": ids})
			time.Sleep(5 * time.Second)
			bytes.Store(0)
			time.Sleep(20 * time.Second)
			total = bytes.Load()
			l.end()
		})
		return total
	}
	if few, many := countBytes("4"), countBytes("200"); few == 0 || many > few*5/4 {
		t.Errorf("heartbeats take %d bytes for 4 clients, and %d for 200", few, many)
	}
}

func TestHeartbeatsContinueWhileTheLoopWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repeated atomic.Int64
		r := heartbeatRepeater{publish: func(b protocol.Beat) {
			if b.IsBusy && b.Term == 7 {
				repeated.Add(1)
			}
		}}
		go r.repeatWhileBusy(t.Context())
		for range 10 {
			r.sendHeartbeat(protocol.Beat{Term: 7})
			time.Sleep(time.Second)
		}
		before := repeated.Load()
		if time.Sleep(20 * time.Second); before != 0 || repeated.Load() != 20 {
			t.Errorf("%d heartbeats are repeated beside the loop's own, and %d in a pause of 20 s", before, repeated.Load())
		}
	})
}

func TestStatusOfALargeModelDoesNotWaitForACommit(t *testing.T) {
	cfg := loadConfig(t, "{problem: {kind: none, dim: 1048576}, clients: {count: 3}, aggregate: {kind: fedavg}}")
	d := statusDetails[float32]{mu: new(sync.Mutex), stateLocked: newTestState(t, cfg)}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stateLocked().Decide(ledger.Command{Kind: ledger.Register, Samples: 1, Cycle: 1}, nil)
	d.renewCopyLocked()
	if all := d.listClients(); len(all) != 3 || all[0].State == web.Absent || !d.readTotals().isEmulated {
		t.Errorf("clients %+v, totals %+v", all, d.readTotals())
	}
}
