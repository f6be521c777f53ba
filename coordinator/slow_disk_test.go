package coordinator

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/coordinator/quorum"
	"weir/internal/suite"
	"weir/record"
	"weir/report/causes"
)

// awaitLeader waits until a node other than one leads, and returns it and how long that took.
func (l *lab) awaitLeader(but string) (leader string, took time.Duration) {
	l.t.Helper()
	began := time.Now()
	for time.Since(began) < time.Minute {
		for _, id := range l.ids {
			if id != but && l.nodes[id] != nil && l.ends.IsLeader(id) {
				return id, time.Since(began)
			}
		}
		time.Sleep(5 * time.Millisecond)
	}
	l.t.Fatal("nobody leads after a minute")
	return "", 0
}

// However slow the disks are, a leader that is killed has a successor soon: half of the times
// within ten syncs and a second, and .6 s where disks are fast.
func TestFailoverOnSlowDisks(t *testing.T) {
	cfg := lossyConfig(t, "stop.time=1h")
	for _, sync := range []time.Duration{0, 40 * time.Millisecond, 200 * time.Millisecond} {
		t.Run(sync.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, cfg, 3)
				l.tune = func(c *Config) {
					c.diskWriteHook = func() error {
						time.Sleep(sync)
						return nil
					}
				}
				l.begin(hosted)
				leader, _ := l.awaitLeader("")
				var all []time.Duration
				for range 5 {
					time.Sleep(3 * time.Second)
					gone := make(chan struct{})
					go func() {
						l.kill(leader)
						close(gone)
					}()
					next, took := l.awaitLeader(leader)
					all = append(all, took)
					<-gone
					l.startNode(leader)
					leader = next
				}
				slices.Sort(all)
				t.Log(all)
				most := 10*sync + time.Second
				if sync == 0 {
					most = 600 * time.Millisecond
				}
				if all[len(all)/2] > most {
					t.Errorf("half of the times it took more than %v, want at most %v", all[len(all)/2], most)
				}
				for _, id := range l.ids {
					l.kill(id)
				}
				for name := range l.workers {
					l.kill(name)
				}
				l.all.Wait()
			})
		})
	}
}

// stallingDisks delays the next write of a node's disk.
type stallingDisks struct {
	mu      sync.Mutex
	next    map[string]time.Duration
	beganAt time.Time // when the newest stalled write began
}

func (h *stallingDisks) stallNextWrite(node string, delay time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.next[node] = delay
}

// measureStall returns the time since the newest stalled write began. An idle leader writes nothing
// for up to a second, so that is later than the call of stallNextWrite.
func (h *stallingDisks) measureStall() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.beganAt)
}

func (h *stallingDisks) tune(c *Config) {
	node := c.Node
	c.diskWriteHook = func() error {
		h.mu.Lock()
		delay := h.next[node]
		if delete(h.next, node); delay > 0 {
			h.beganAt = time.Now()
		}
		h.mu.Unlock()
		time.Sleep(delay)
		return nil
	}
}

// diskWriteTimeout is how long a leader waits for its disk.
const diskWriteTimeout = 5 * time.Second

// A leader whose disk hangs gives way to another within seconds. When its disk answers again it
// takes part as before, and nothing is lost or doubled. Told to end while the disk hangs, a node
// does not wait for it.
func TestALeaderWhoseDiskHangs(t *testing.T) {
	cfg := lossyConfig(t, "stop.time=100s")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		h := &stallingDisks{next: map[string]time.Duration{}}
		l.tune = h.tune
		b := newUpdateAudit(l)
		l.begin(hosted)
		for range 3 {
			time.Sleep(10 * time.Second)
			leader, _ := l.awaitLeader("")
			h.stallNextWrite(leader, 12*time.Second)
			l.awaitLeader(leader)
			if took := h.measureStall(); took > diskWriteTimeout+2*time.Second {
				t.Errorf("another node leads after %v", took)
			}
		}
		time.Sleep(15 * time.Second)
		leader, _ := l.awaitLeader("")
		h.stallNextWrite(leader, 2*time.Minute)
		time.Sleep(2 * diskWriteTimeout)
		began := time.Now()
		l.nodes[leader].stop(context.Canceled)
		if err := <-l.nodes[leader].done; !errors.Is(err, quorum.ErrDiskStalled) || time.Since(began) > 10*time.Second {
			t.Errorf("a node ended after %v with %v", time.Since(began), err)
		}
		delete(l.nodes, leader)
		l.end()
		_, all := b.replayed()
		b.checkConservation(all, hosted)
		time.Sleep(2 * time.Minute) // the node that nobody waited for ends with its write
	})
}

// Slow disks show in the record: the run waits for its log.
func TestTheRecordShowsSlowDisks(t *testing.T) {
	cfg := lossyConfig(t, "stop.versions=20", "clients.dropout=0", "clients.speed.median=50ms", "clients.link={up: 0, latency: 1ms}")
	for sync, want := range map[time.Duration]bool{time.Millisecond: false, 200 * time.Millisecond: true} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, cfg, 3)
			l.tune = func(c *Config) {
				c.diskWriteHook = func() error {
					time.Sleep(sync)
					return nil
				}
			}
			l.begin(hosted)
			l.end()
			run, err := record.Open(filepath.Join(l.dir, l.ids[0], "run"))
			if err != nil {
				t.Fatal(err)
			}
			s := causes.Analyse(run).Shares()
			t.Log(sync, s.Phases)
			if blamed := s.Culprit.Phase == causes.Log.String(); blamed != want {
				t.Errorf("syncs take %v: the run waited for %+v", sync, s)
			}
		})
	}
}

// Time without a leader is time of the run, whoever leads next, and the run waited for a leader:
// not for updates, and not for a client.
func TestTheRecordShowsThatNobodyLed_Long(t *testing.T) {
	suite.Long(t)
	for _, policy := range []string{"fedbuff", "fedfix", "fedavg"} {
		cfg := lossyConfig(t, "stop.time=30s", "clients.dropout=0", "clients.speed.median=50ms", "clients.link={up: 0, latency: 1ms}",
			"aggregate={kind: "+policy+"}")
		t.Run(policy, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, cfg, 3)
				l.tune = func(c *Config) {
					c.diskWriteHook = func() error {
						time.Sleep(time.Millisecond)
						return nil
					}
				}
				l.begin(hosted)
				l.awaitLeader("")
				began := time.Now()
				time.Sleep(5 * time.Second)
				for _, id := range l.ids {
					l.partition(id)
				}
				time.Sleep(20 * time.Second)
				l.heal()
				l.end()
				if took := time.Since(began); took > 35*time.Second {
					t.Errorf("a run of 30s took %v", took)
				}
				run, err := record.Open(filepath.Join(l.dir, l.ids[0], "run"))
				if err != nil {
					t.Fatal(err)
				}
				s := causes.Analyse(run).Shares()
				t.Log(s.Phases)
				if c := s.Culprit; c.Phase != causes.Leader.String() || c.Client != nil || c.Share < 0.6 || c.Share > 0.75 {
					t.Errorf("nobody led for 20s of %.3gs, and the run waited for %+v", s.Seconds, c)
				}
			})
		})
	}
}
