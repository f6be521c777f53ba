package coordinator

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/coordinator/quorum"
	"weir/internal/suite"
	"weir/protocol"
	"weir/transport"
	"weir/worker"
)

// sendControl gives the leader an order, as weir nodes does, and returns what it says to that.
func (l *lab) sendControl(c protocol.Control) string {
	l.t.Helper()
	c.Name = cmp.Or(c.Name, l.cfg.Name)
	conn := l.net.Connect("operator")
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	answer, err := conn.Request(ctx, l.subjects(conn).WithSender("operator").Control(), protocol.Encode(c))
	var reply protocol.Reply
	if err == nil {
		err = protocol.Decode(answer, &reply)
	}
	if err != nil {
		l.t.Fatalf("%+v: %v", c, err)
	}
	return reply.Error
}

// A node joins while the run continues, from a snapshot, and counts for the majority: with it one of
// the first three can be removed and another die. An order ends the run, and all that are left have
// the same record, from version 0.
func TestMembership_Long(t *testing.T) {
	suite.Long(t)
	cfg := loadConfig(t, small, "stop.versions=1000000", "evaluate.every=20", "clients.speed.median=1s")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		l.tune = func(c *Config) {
			c.snapshotAfterBytes, c.trailingEntries, c.segmentBytes = 2_000, 2, 4<<10 // node-4 begins from a snapshot
			if c.Node == "node-4" {
				c.Members = append(c.Members, quorum.Member{ID: "node-4", Raft: "node-4"})
			}
		}
		for _, id := range l.ids {
			l.startNode(id)
		}
		l.startWorker("worker-1", 0, 1, 2, 3, 4, 5)
		time.Sleep(10 * time.Second)

		l.startNode("node-4")
		time.Sleep(time.Second)
		if said := l.sendControl(protocol.Control{Add: "node-4"}); said != "" {
			t.Errorf("adding node-4: %s", said)
		}
		time.Sleep(5 * time.Second)
		if n := l.recorded("node-4"); n == 0 {
			t.Error("node-4 has recorded nothing")
		}

		var removed string // the leader does not remove itself
		for _, id := range l.ids {
			if said := l.sendControl(protocol.Control{Remove: id}); said == "" {
				removed = id
				break
			}
		}
		if removed == "" {
			t.Fatal("no node could be removed")
		}
		l.expectExit(removed, l.nodes[removed], quorum.ErrRemoved) // it ends by itself
		delete(l.nodes, removed)
		if said := l.sendControl(protocol.Control{Remove: removed}); said == "" ||
			!strings.Contains(said, removed+" is not a node of this run: its nodes are ") || !strings.Contains(said, "node-4") {
			t.Errorf("removing %s again: %s", removed, said)
		}
		time.Sleep(5 * time.Second)
		var others []string
		for _, id := range []string{"node-1", "node-2", "node-3", "node-4"} {
			if id != removed {
				others = append(others, id)
			}
		}
		l.kill(others[0]) // two of three are left
		delete(l.nodes, others[0])
		for _, id := range others[1:] {
			if said := l.sendControl(protocol.Control{Remove: id}); !strings.Contains(said, "start "+others[0]+" first") &&
				!strings.Contains(said, "cannot remove the current leader") {
				t.Errorf("removing %s, with which the majority goes: %q", id, said)
			}
		}
		others = others[1:]
		time.Sleep(10 * time.Second)

		if said := l.sendControl(protocol.Control{Name: "mine", Stop: "by mistake"}); !strings.Contains(said,
			`the cluster runs "lab", this config is "mine"`) {
			t.Errorf("stopping another run: %q", said)
		}
		if said := l.sendControl(protocol.Control{Stop: "by hand"}); said != "" {
			t.Errorf("stopping: %s", said)
		}
		l.end()
		first := l.summary(others[0])
		if first.StoppedBy != "by hand" || first.Versions < 10 {
			t.Errorf("stopped by %q after %d versions", first.StoppedBy, first.Versions)
		}
		for _, id := range others[1:] {
			for _, file := range []string{"updates.csv", "versions.csv"} {
				if l.file(id, file) != l.file(others[0], file) {
					t.Errorf("%s of %s is not that of %s", file, id, others[0])
				}
			}
		}
	})
}

// dawdling is a worker's connection on which results take a second.
type dawdling struct{ transport.Conn }

func (c dawdling) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if strings.Contains(subject, ".result.") {
		time.Sleep(time.Second)
	}
	return c.Conn.Request(ctx, subject, data)
}

// An order ends a run that has not begun: without a worker, and at each step of its opening.
func TestStopBeforeTheStart(t *testing.T) {
	cfg := loadConfig(t, small, "stop.versions=1000000")
	for _, after := range []time.Duration{0, 500 * time.Millisecond, 1500 * time.Millisecond, 2500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, cfg, 1)
			l.startNode(l.ids[0])
			time.Sleep(time.Second)
			if after > 0 {
				conn := l.net.Connect("worker-1")
				defer conn.Close()
				w := l.start(func(ctx context.Context) error { return worker.Run(ctx, l.worker("worker-1", dawdling{conn}, 0, 1, 2)) })
				defer func() { w.stop(nil); <-w.done }() //nolint:errcheck // it was stopped
			}
			time.Sleep(after)
			if said := l.sendControl(protocol.Control{Stop: "by hand"}); said != "" {
				t.Fatal(said)
			}
			time.Sleep(8 * time.Second) // less than a lease
			if s := l.summary(l.ids[0]); s.StoppedBy != "by hand" {
				t.Errorf("after %v: stopped by %q", after, s.StoppedBy)
			}
			l.end()
		})
	}
}
