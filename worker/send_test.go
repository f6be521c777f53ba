package worker

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/fleet"
	"weir/fleet/speed"
	"weir/protocol"
	"weir/transport"
	"weir/transport/transporttest"
)

// A large update goes out a window at a time, again from what was acknowledged when nothing is
// heard, and from its start to another leader.
func TestLargeUpdatesGoInWindows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCluster{
			cfg: testConfig(t, alone), network: transporttest.NewMemory(1, transporttest.Faults{Latency: time.Millisecond}),
			dir: t.TempDir(),
		}
		r.cfg.Stop.Versions = 1
		r.toy = &toyProblem{clients: 1, dim: 700_000, takes: time.Second} // 22 frames
		x := make([]float64, r.toy.dim)
		r.leader = newFakeLeader(t, r.cfg, x, r.network, 1)
		defer r.leader.close()
		var over sync.WaitGroup
		over.Go(func() {
			if err := r.host(t.Context(), t, nil); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(500 * time.Millisecond) // the first round is being worked
		r.leader.do(func() { r.leader.mute = true })
		came := func(want int) {
			t.Helper()
			r.leader.do(func() {
				fragments := r.leader.arrived[0]
				for i, f := range fragments {
					if int(f) != i%protocol.MaxInFlight {
						t.Errorf("frame %d is fragment %d", i, f)
						return
					}
				}
				if len(fragments) != want {
					t.Errorf("%d frames came, want %d", len(fragments), want)
				}
			})
		}
		time.Sleep(time.Second)
		came(protocol.MaxInFlight)
		r.leader.do(func() { clear(r.leader.arrived) })
		time.Sleep(protocol.ResendAfter)
		r.leader.do(func() {
			if n := len(r.leader.arrived[0]); n == 0 || n > protocol.MaxInFlight {
				t.Errorf("%d frames came again", n)
			}
			clear(r.leader.arrived)
			r.leader.takeOver()
			r.leader.mute = false
		})
		over.Wait()
		r.leader.do(func() {
			if got := r.leader.arrived[0]; len(got) < 22 || got[0] != 0 {
				t.Errorf("the new leader got fragments %d", got)
			}
		})
		r.wantRounds(t, 1)
	})
}

// asked counts the messages to nodes on a connection.
type asked struct {
	transport.Conn
	mu       sync.Mutex
	subjects map[string]int
}

func (a *asked) Publish(subject string, data []byte) error {
	a.mu.Lock()
	a.subjects[subject]++
	a.mu.Unlock()
	return a.Conn.Publish(subject, data)
}

func (a *asked) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	a.mu.Lock()
	a.subjects[subject]++
	a.mu.Unlock()
	return a.Conn.Request(ctx, subject, data)
}

// With a connection for updates they all go over it and nothing else does, so that no heartbeat waits
// behind them.
func TestUpdatesOnTheirOwnConnection(t *testing.T) {
	inRun(t, alone, func(t *testing.T, r *testCluster) {
		bulk := &asked{Conn: r.network.Connect("w"), subjects: map[string]int{}}
		defer bulk.Close()
		var conn *asked
		err := r.host(t.Context(), t, func(c *Config) {
			conn = &asked{Conn: c.Conn, subjects: map[string]int{}}
			c.Conn, c.Bulk = conn, bulk
		})
		if err != nil {
			t.Fatal(err)
		}
		r.wantRounds(t, 10)
		s := transport.NewSubjects(r.cfg.Name).WithRun("run").WithSender("w")
		if len(bulk.subjects) != 1 || conn.subjects[s.Fetch()] < 10 || conn.subjects[s.Hello()] == 0 {
			t.Errorf("sent on the connection for updates: %v, on the other: %v", bulk.subjects, conn.subjects)
		}
		for subject := range bulk.subjects {
			if _, _, ok := s.ParseUpdate(subject); !ok || conn.subjects[subject] > 0 {
				t.Errorf("%s: %d times on the connection for updates, %d times on the other", subject, bulk.subjects[subject], conn.subjects[subject])
			}
		}
	})
}

// With a pipeline compute continues while updates travel, and waits only when it is the faster of the
// two.
func TestPipelineOverlaps(t *testing.T) {
	for _, c := range []struct {
		up     time.Duration // what an update's transfer takes
		cycle  time.Duration // what a round takes in the long run
		blocks bool
	}{
		{up: 2 * time.Second, cycle: 3 * time.Second},
		{up: 4 * time.Second, cycle: 4 * time.Second, blocks: true},
	} {
		set := func(cfg *config.Config) {
			alone(cfg)
			cfg.Local.Pipeline = 1
			cfg.Clients.Speed = fleet.Speed{Distribution: speed.Fixed{Median: config.Duration(3 * time.Second)}}
			cfg.Clients.Link = fleet.Link{Latency: config.Duration(c.up)}
		}
		inRun(t, set, func(t *testing.T, r *testCluster) {
			if err := r.host(t.Context(), t, func(c *Config) { c.Emulate = true }); err != nil {
				t.Fatal(err)
			}
			r.wantRounds(t, 10)
			r.leader.do(func() {
				for i, a := range r.leader.admits[4:] {
					if took := a.at - r.leader.admits[i+3].at; took != c.cycle {
						t.Errorf("round %d took %v, want %v", a.seq, took, c.cycle)
					}
					if blocked := a.report.Blocked > 0; blocked != c.blocks {
						t.Errorf("round %d was blocked for %v", a.seq, time.Duration(a.report.Blocked))
					}
				}
			})
		})
	}
}

// A client that works ahead begins from the version before the last, however short its rounds are:
// it hears of a new one with the notifications of its own updates, not only from a heartbeat.
func TestPipelineFollowsVersions(t *testing.T) {
	set := func(cfg *config.Config) {
		alone(cfg)
		cfg.Local.Pipeline, cfg.Stop.Versions = 1, 40
	}
	inRun(t, set, func(t *testing.T, r *testCluster) {
		r.toy.takes = 20 * time.Millisecond
		if err := r.host(t.Context(), t, nil); err != nil {
			t.Fatal(err)
		}
		r.wantRounds(t, 40)
		r.leader.do(func() {
			for _, a := range r.leader.admits[2:] {
				if a.base != a.seq-2 {
					t.Errorf("round %d began from version %d", a.seq, a.base)
				}
			}
		})
	})
}
