package worker

import (
	"testing"
	"time"

	"weir/config"
	"weir/fleet"
	"weir/fleet/speed"
)

// An emulated client takes as long as the fleet says, to the nanosecond: the same as in the
// simulator.
func TestEmulatedTimes(t *testing.T) {
	set := func(c *config.Config) {
		alone(c)
		c.Clients.Speed = fleet.Speed{Distribution: speed.Fixed{Median: config.Duration(3 * time.Second)}}
		c.Clients.Link = fleet.Link{Up: 1000, Down: 2000, Latency: config.Duration(40 * time.Millisecond)}
	}
	inRun(t, set, func(t *testing.T, r *testCluster) {
		r.toy.takes = time.Second
		if err := r.host(t.Context(), t, func(c *Config) { c.Emulate = true }); err != nil {
			t.Fatal(err)
		}
		f := r.cfg.Fleet(nil)
		r.leader.do(func() {
			for i, a := range r.leader.admits[1:] { // the client holds the version before, and gets what changed: as many bytes
				frame := len(a.update)
				if took, want := a.at-r.leader.admits[i].at, time.Duration(f.Down(a.client, a.seq, frame)+3e9+
					f.Up(a.client, a.seq, frame)); took != want {
					t.Errorf("round %d took %v, want %v", a.seq, took, want)
				}
				if a.report.Computed != 3e9 || a.report.Waited != f.Down(a.client, a.seq, frame) ||
					a.report.Blocked != f.Down(a.client, a.seq, frame)+f.Up(a.client, a.seq, frame) {
					t.Errorf("round %d reports %+v", a.seq, a.report)
				}
			}
		})
	})
}

// A time budget is time of the worker's own machine where none is emulated: its first round shows
// how fast that is.
func TestTimeBudgetIsMeasured(t *testing.T) {
	set := func(cfg *config.Config) {
		alone(cfg)
		cfg.Local.Epochs, cfg.Local.Steps, cfg.Local.Budget = 0, 0, config.Duration(3*time.Second)
	}
	inRun(t, set, func(t *testing.T, r *testCluster) {
		r.toy.takes = 500 * time.Millisecond
		if err := r.host(t.Context(), t, nil); err != nil {
			t.Fatal(err)
		}
		r.wantRounds(t, 10)
		r.leader.do(func() {
			for _, a := range r.leader.admits {
				want := 3 * time.Second
				if a.seq == 1 {
					want = r.toy.takes
				}
				if got := time.Duration(a.report.Computed); got != want {
					t.Errorf("round %d took %v, want %v", a.seq, got, want)
				}
			}
		})
	})
}

// In a run with clients.durations the leader learns at once that a base is held, and of cycles as
// they are written.
func TestHeldIsToldAtOnce(t *testing.T) {
	set := func(c *config.Config) {
		c.Clients.Durations = []float64{1, 2, 4}
		c.Stop.Versions = 5
	}
	inRun(t, set, func(t *testing.T, r *testCluster) {
		r.toy.takes = 300 * time.Millisecond
		if err := r.host(t.Context(), t, nil); err != nil {
			t.Fatal(err)
		}
		r.leader.do(func() {
			for _, m := range r.leader.hellos[0].Clients {
				if want := int64([]float64{1, 2, 4}[m.Client] * 1e9); m.Cycle != want {
					t.Errorf("client %d has a cycle of %d, want %d", m.Client, m.Cycle, want)
				}
			}
			for _, a := range r.leader.admits {
				held, known := r.leader.heldAt[a.client][a.seq]
				if !known || held > a.at-r.toy.takes {
					t.Errorf("round %d of client %d arrived after %v, its base was held after %v", a.seq, a.client, a.at, held)
				}
			}
		})
	})
}
