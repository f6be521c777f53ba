package coordinator

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/protocol"
	"weir/worker"
)

// A worker that is started a second time, on another machine, is refused by name while the first
// one works, also when the leader changes meanwhile; with the first one gone it gets the name, and
// nothing is counted twice.
func TestWorkerRunsTwice(t *testing.T) {
	cfg := lossyConfig(t, "stop.time=1m")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		b := newUpdateAudit(l)
		l.begin(hosted)
		time.Sleep(3 * time.Second)
		name := sorted(hosted)[0]
		again := func() error {
			conn := l.net.Connect(name)
			defer conn.Close()
			c := l.worker(name, conn, hosted[name]...)
			c.Dir = filepath.Join(l.dir, "elsewhere")
			return worker.Run(context.Background(), c)
		}
		refused := make(chan error, 1)
		go func() { refused <- again() }()
		time.Sleep(time.Second)
		leader := l.leader()
		l.kill(leader)
		time.Sleep(time.Second)
		l.startNode(leader)
		var why *worker.RefusedError
		if err := <-refused; !errors.As(err, &why) || !strings.Contains(err.Error(), "the name "+name+" belongs to process") {
			t.Errorf("the second process ends with %v", err)
		}
		l.end()
		_, all := b.replayed()
		b.checkConservation(all, hosted)
	})
}

// Time in which a leader's process was stopped does not count against its workers.
func TestLeasesStandStillWithTheirLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &sessionTable{leaseClock: leaseClock{lastTick: time.Now()}}
		w := &workerSession{}
		time.Sleep(time.Hour)
		l.leaseClock.tick()
		if l.isLeaseExpired(w) {
			t.Error("a worker's lease expires before its first heartbeat could arrive")
		}
		for range 2 * protocol.Lease / protocol.BeatEvery {
			time.Sleep(protocol.BeatEvery)
			l.leaseClock.tick()
		}
		if !l.isLeaseExpired(w) {
			t.Error("the lease of a worker without heartbeats never expires")
		}
	})
}

// Nodes that have all lost a part of the log end by name as soon as a worker that knows better says
// hello. After a rescue the run continues from what is left, with workers that were there all the
// time and with those that come back.
func TestWorkersKnowWhatNodesHaveLost(t *testing.T) {
	cfg := lossyConfig(t)
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		b := newUpdateAudit(l)
		l.begin(hosted)
		id, backup := l.ids[0], filepath.Join(l.dir, "backup")
		time.Sleep(5 * time.Second)
		l.kill(id)
		if err := os.CopyFS(backup, os.DirFS(filepath.Join(l.dir, id))); err != nil {
			t.Fatal(err)
		}
		l.startNode(id)
		again := sorted(hosted)[1] // the backup knows this worker's earlier process
		l.kill(again)
		l.link()
		l.startWorker(again, hosted[again]...)
		time.Sleep(5 * time.Second)
		l.kill(id)
		l.restoreFolder(id, backup)
		l.startNode(id)
		if err := <-l.nodes[id].done; err == nil || !strings.Contains(err.Error(), "are lost: worker") {
			t.Errorf("the node ends with %v", err)
		}
		away := sorted(hosted)[0]
		l.kill(away)
		if _, err := Rescue(filepath.Join(l.dir, id), id); err != nil {
			t.Fatal(err)
		}
		delete(l.rafts, id)
		l.startNode(id)
		l.link()
		l.startWorker(away, hosted[away]...)
		l.end()
		s, all := b.replayed()
		b.checkRecordsEqual(s)
		clients := map[uint32]bool{}
		for _, a := range all[len(all)/2:] {
			clients[a.client] = true
		}
		if len(clients) != cfg.Clients.Count {
			t.Errorf("%d of %d clients went on", len(clients), cfg.Clients.Count)
		}
	})
}
