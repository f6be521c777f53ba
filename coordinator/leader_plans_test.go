package coordinator

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/problem"
	"weir/worker"
)

// wideScript is a prepared script with four clients, whose updates are worth a sum.
type wideScript struct {
	seededScript
	newestRound *atomic.Uint64 // the version from which a round has last started
	t           *testing.T
}

func (s wideScript) Operator() problem.Operator[float32] { return s }

func (wideScript) Describe() *problem.Description {
	return &problem.Description{Dim: 5000, Samples: []int{1, 1, 1, 1}, Timeline: &problem.Timeline{Steps: 100_000, Samples: 8}}
}

func (s wideScript) Work(_ context.Context, r problem.Round, _, delta []float32) (problem.Report, error) {
	if r.Budget.Length == 0 {
		s.t.Errorf("client %d trains from version %d without a plan", r.Client, r.Version)
	}
	s.newestRound.Store(r.Version)
	time.Sleep(time.Duration(200+10*r.Client) * time.Millisecond)
	for i := range delta {
		delta[i] = 1e-3
	}
	metrics := problem.Metrics{{Name: problem.StepSecondsMetric, Value: 0.2 / float64(r.Steps)}}
	return problem.Report{Steps: r.Steps, Samples: r.Steps, Metrics: metrics}, nil
}

// Plans pass through the log beside sums and snapshots, and a new leader continues them.
func TestPlansOutliveTheirLeader(t *testing.T) {
	cfg := loadConfig(t, "problem: {kind: program, command: [script], prepared: true}\nclients: {count: 4}\nstop: {versions: 30}")
	synctest.Test(t, func(t *testing.T) {
		l, counts := newLab(t, cfg, 3), newCounters()
		script := wideScript{newestRound: new(atomic.Uint64), t: t}
		l.tune = func(c *Config) {
			c.RecordFrames, c.counters, c.snapshotAfterBytes, c.trailingEntries = false, counts, 100_000, 4
		}
		l.serve = func(ctx context.Context, c worker.Config) error {
			c.Emulate = false
			return worker.Serve[float32](ctx, c, script)
		}
		l.begin(map[string][]uint32{"worker-1": {0}, "worker-2": {1}, "worker-3": {2}, "worker-4": {3}})
		for _, version := range []uint64{8, 16} {
			for script.newestRound.Load() < version {
				time.Sleep(10 * time.Millisecond)
			}
			leader := l.leader()
			l.kill(leader)
			l.awaitLeader(leader)
			l.startNode(leader)
		}
		l.end()
		s := l.summary("node-1")
		if s.ModelDigest != l.summary("node-2").ModelDigest || s.ModelDigest != l.summary("node-3").ModelDigest {
			t.Error("the nodes' models differ")
		}
		if s.Versions != 30 || counts.preAggregatedUpdates.Load() == 0 {
			t.Errorf("%d versions, with %d updates in sums", s.Versions, counts.preAggregatedUpdates.Load())
		}
	})
}
