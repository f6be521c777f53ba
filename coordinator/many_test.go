package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/protocol"
)

// A worker with more clients than a message may name takes part with all of them, and does so again
// after a restart.
func TestManyClientsOnAWorker(t *testing.T) {
	cfg := loadConfig(t, `
problem: {kind: none, dim: 10}
clients: {count: 2500, concurrency: 100, speed: {kind: fixed, median: 1s}}
aggregate: {kind: fedbuff, size: 50}
stop: {versions: 20}
`)
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		l.startNode("node-1")
		var all []uint32
		for client := range uint32(cfg.Clients.Count) {
			all = append(all, client)
		}
		slices.Reverse(all)
		l.startWorker("worker-1", all...)
		time.Sleep(5 * time.Second)
		l.kill("worker-1")
		l.link()
		l.startWorker("worker-1", all...)
		began := time.Now()
		l.end()
		if took := time.Since(began); took > protocol.Lease+20*time.Second {
			t.Errorf("the run took %v after the restart", took)
		}
		if s := l.summary("node-1"); s.Versions != 20 {
			t.Errorf("%d versions", s.Versions)
		}
	})
}
