package worker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"weir/compress"
	"weir/config"
)

// A worker is killed after each step, in its first round and in a later one. Started again with its
// folder it continues: no round is left out, none is decoded twice, and a round that was published
// once is never published in other bytes.
func TestKilledAfterAnyStep(t *testing.T) {
	names := []string{
		afterTraining: "worked", afterEncoding: "encoded", afterSave: "written", afterPublish: "published", afterOutcome: "settled",
	}
	for at, name := range names {
		for _, nth := range []int{1, 3} {
			for pipeline := range 2 {
				t.Run(fmt.Sprintf("%s %d pipeline %d", name, nth, pipeline), func(t *testing.T) {
					inRun(t, func(c *config.Config) { alone(c); c.Local.Pipeline = pipeline }, func(t *testing.T, r *testCluster) {
						reached := 0
						die := func(c *Config) {
							c.shouldCrash = func(s crashPoint, _ uint32) bool {
								if s == crashPoint(at) {
									reached++
								}
								return s == crashPoint(at) && reached == nth
							}
						}
						if err := r.host(t.Context(), t, die); !errors.Is(err, errSimulatedCrash) {
							t.Fatalf("it ended with %v", err)
						}
						if err := r.host(t.Context(), t, nil); err != nil {
							t.Fatal(err)
						}
						r.wantRounds(t, 10)
					})
				})
			}
		}
	}
}

// A disk that takes nothing stops its clients until it does.
func TestFullDisk(t *testing.T) {
	inRun(t, alone, func(t *testing.T, r *testCluster) {
		r.toy.takes = time.Second
		go func() {
			time.Sleep(2500 * time.Millisecond)
			if err := os.RemoveAll(r.dir); err != nil {
				t.Error(err)
			}
			time.Sleep(20 * time.Second)
			if err := os.Mkdir(r.dir, 0o755); err != nil {
				t.Error(err)
			}
		}()
		if err := r.host(t.Context(), t, nil); err != nil {
			t.Fatal(err)
		}
		r.wantRounds(t, 10)
		r.leader.do(func() {
			if last := r.leader.admits[9].at; last < 30*time.Second {
				t.Errorf("it ended after %v: the disk was not missed", last)
			}
		})
	})
}

// A client that lost its folder begins a feedback epoch of its own.
func TestLostFolder(t *testing.T) {
	for _, memory := range []string{"per-client", "mean"} {
		t.Run(memory, func(t *testing.T) {
			set := func(c *config.Config) {
				alone(c)
				c.Compress.Compressor = compress.TopK{Share: compress.Share{K: 3, Values: compress.FP32}}
				c.Compress.Feedback = compress.EControl{ServerMemory: compress.ServerMemory{Memory: memory, Budget: 1e9}}
			}
			inRun(t, set, func(t *testing.T, r *testCluster) {
				r.toy.takes = time.Second
				ctx, cancel := context.WithTimeout(t.Context(), 4500*time.Millisecond)
				defer cancel()
				r.host(ctx, t, nil) //nolint:errcheck // it is the deadline
				r.dir = t.TempDir()
				if err := r.host(t.Context(), t, nil); err != nil {
					t.Fatal(err)
				}
				r.leader.do(func() {
					if n := r.leader.counts; n.committed != 10 || r.leader.clients[0].epoch != 1 || n.refused > 0 {
						t.Errorf("%+v in epoch %d", n, r.leader.clients[0].epoch)
					}
				})
			})
		})
	}
}
