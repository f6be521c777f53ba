package worker

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"weir/ledger"
	"weir/protocol"
)

// A worker whose place is taken waits for the lease of whoever has it, which every leader counts
// anew, and not much longer.
func TestWaitsForItsPlace(t *testing.T) {
	for name, free := range map[string]bool{"given up": true, "kept": false} {
		t.Run(name, func(t *testing.T) {
			inRun(t, alone, func(t *testing.T, r *testCluster) {
				r.leader.do(func() { r.leader.taken = "the name w belongs to process 1" })
				began := time.Now()
				ended := make(chan error)
				go func() { ended <- r.host(t.Context(), t, nil) }()
				time.Sleep(protocol.Lease - time.Second)
				r.leader.do(r.leader.takeOver)
				time.Sleep(protocol.Lease)
				if free {
					r.leader.do(func() { r.leader.taken = "" })
				}
				err := <-ended
				var refused *RefusedError
				switch {
				case free && err != nil:
					t.Error(err)
				case !free && !errors.As(err, &refused):
					t.Errorf("got %v", err)
				case time.Since(began) > 3*protocol.Lease:
					t.Errorf("it took %v", time.Since(began))
				}
			})
		})
	}
}

// A run that does not want the worker says why.
func TestRefused(t *testing.T) {
	inRun(t, nil, func(t *testing.T, r *testCluster) {
		r.leader.do(func() { r.leader.refusal = "local.lr: 0.1 here, 0.2 in the run" })
		var refused *RefusedError
		if err := r.host(t.Context(), t, nil); !errors.As(err, &refused) || refused.Why != "local.lr: 0.1 here, 0.2 in the run" {
			t.Errorf("got %v", err)
		}
		r.leader.do(func() {
			if r.leader.hellos[0].Config != r.cfg.Digest() {
				t.Error("its first hello does not say how it is configured")
			}
		})
	})
}

func TestALeaderOfAnotherReleaseIsRefused(t *testing.T) {
	inRun(t, nil, func(t *testing.T, r *testCluster) {
		r.leader.do(func() { r.leader.release = "9.9.9" })
		var refused *RefusedError
		if err := r.host(t.Context(), t, nil); !errors.As(err, &refused) || !strings.Contains(refused.Why, "is weir 9.9.9, and cannot") {
			t.Errorf("got %v", err)
		}
	})
}

// A worker that is asked to end leaves the run, and what it had under way is settled by the next
// one of its folder.
func TestLeavesAndComesBack(t *testing.T) {
	inRun(t, nil, func(t *testing.T, r *testCluster) {
		r.toy.takes = time.Second
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
		defer cancel()
		if err := r.host(ctx, t, nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("it ended with %v", err)
		}
		r.leader.do(func() {
			if last := r.leader.hellos[len(r.leader.hellos)-1]; !last.Leaving {
				t.Error("it did not say that it leaves")
			}
			for id, s := range r.leader.clients {
				if s.present {
					t.Errorf("client %d is still there", id)
				}
			}
		})
		time.Sleep(time.Minute)
		if err := r.host(t.Context(), t, nil); err != nil {
			t.Fatal(err)
		}
		r.leader.do(func() {
			if r.leader.counts.committed < 20 {
				t.Errorf("%+v, want 20 committed", r.leader.counts)
			}
		})
	})
}

// The run's end is believed when nobody answers any more.
func TestStopsWithoutAnAnswer(t *testing.T) {
	inRun(t, alone, func(t *testing.T, r *testCluster) {
		r.network.PartitionOneWay("w", "node-1")
		go func() {
			time.Sleep(time.Second)
			r.leader.do(func() { r.leader.tell(ledger.Command{Kind: ledger.Stop, Why: "enough"}) })
		}()
		began := time.Now()
		if err := r.host(t.Context(), t, nil); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took < time.Second+finalOutcomeTimeout || took > 2*time.Second+finalOutcomeTimeout {
			t.Errorf("it took %v", took)
		}
	})
}
