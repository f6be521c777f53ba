package coordinator

import (
	"testing"
	"testing/synctest"
	"time"
)

// Nodes that stay after the run answer whoever comes late: a worker that is started again ends at
// once, and a node that is started again has the same record.
func TestNodesStay(t *testing.T) {
	cfg := loadConfig(t, small, "stop.versions=20")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		l.tune = func(c *Config) { c.Stay = true }
		for _, id := range l.ids {
			l.startNode(id)
		}
		for range 2 {
			l.startWorker("worker-1", 0, 1, 2, 3, 4, 5)
			l.expectExit("worker-1", l.workers["worker-1"], nil)
		}
		time.Sleep(time.Minute)
		l.stop("node-1")
		l.startNode("node-1")
		time.Sleep(time.Minute)
		for _, id := range l.ids {
			select {
			case err := <-l.nodes[id].done:
				t.Errorf("%s has ended: %v", id, err)
			default:
			}
			l.stop(id)
		}
		l.all.Wait()
		for _, id := range l.ids {
			if l.summary(id).Versions != 20 || l.file(id, "updates.csv") != l.file("node-3", "updates.csv") {
				t.Errorf("%s has another record", id)
			}
		}
	})
}

// A worker that has missed the end of the run exits, although the leader that had the final model
// evaluated is gone.
func TestWorkerEndsUnderANewLeaderOfAFinishedRun(t *testing.T) {
	cfg := loadConfig(t, small, "stop.versions=100")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		l.tune = func(c *Config) { c.Stay = true }
		l.begin(map[string][]uint32{"worker-1": {0, 1, 2}, "worker-2": {3, 4, 5}})
		time.Sleep(5 * time.Second) // the run has begun
		l.partition("worker-2")
		l.expectExit("worker-1", l.workers["worker-1"], nil)
		time.Sleep(time.Minute)
		first := l.leader()
		l.kill(first)
		l.startNode(first)
		l.heal()
		select {
		case err := <-l.workers["worker-2"].done:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(time.Minute):
			t.Error("worker-2 still waits")
			l.stop("worker-2")
		}
		for _, id := range l.ids {
			l.stop(id)
		}
		l.all.Wait()
	})
}

// A node that is started again after the run, without the others, ends by itself with its record.
func TestFinishedNodeEndsAlone(t *testing.T) {
	cfg := loadConfig(t, small, "stop.versions=20")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		for _, id := range l.ids {
			l.startNode(id)
		}
		l.startWorker("worker-1", 0, 1, 2, 3, 4, 5)
		l.end()
		l.startNode("node-1")
		time.Sleep(time.Minute)
		select {
		case err := <-l.nodes["node-1"].done:
			if err != nil {
				t.Error(err)
			}
		default:
			t.Error("it waits for the others")
			l.stop("node-1")
		}
		l.all.Wait()
		if l.summary("node-1").Versions != 20 || l.file("node-1", "updates.csv") != l.file("node-2", "updates.csv") {
			t.Error("its record is another now")
		}
	})
}
