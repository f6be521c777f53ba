package coordinator

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"weir/problem"
	"weir/record"
	"weir/worker"
)

// failingWards fails the rounds for which fails returns true, from version 3 on.
type failingWards struct {
	openWards
	fails func(client int, sinceStart time.Duration) bool
	start time.Time
}

func (p failingWards) Operator() problem.Operator[float32] { return p }

func (p failingWards) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	if r.Version >= 3 && p.fails(r.Client, time.Since(p.start)) {
		return problem.Report{}, &problem.Failure{What: shortError, Err: errors.New(shortError)}
	}
	return p.openWards.Work(ctx, r, x, delta)
}

func runWithFailures(t *testing.T, policy string, fails func(client int, sinceStart time.Duration) bool) (s record.Summary) {
	cfg := loadConfig(t, "problem: {kind: wards}\nclients: {count: 2, concurrency: 2}\nstop: {time: 20s}\n", "aggregate="+policy)
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		p := failingWards{openWards{wards{Dim: 64}, 2}, fails, time.Now()}
		l.serve = func(ctx context.Context, c worker.Config) error {
			c.Emulate = false
			return worker.Serve[float32](ctx, c, p)
		}
		l.startNode("node-1")
		l.startWorker("worker-1", 0)
		l.startWorker("worker-2", 1)
		l.all.Wait()
		s = l.summary("node-1")
	})
	return s
}

// Workers retry for a minute, and stop.time is shorter. The run must end as it would without retries.
func TestRetriesSpendNoTimeLimit(t *testing.T) {
	all := func(int, time.Duration) bool { return true }
	one := func(client int, _ time.Duration) bool { return client == 1 }
	briefly := func(_ int, sinceStart time.Duration) bool { return sinceStart < 30*time.Second }
	for _, c := range []struct {
		name, policy string
		fails        func(int, time.Duration) bool
		stoppedBy    string
		minVersions  uint64
	}{
		{"all fail in rounds", "{kind: fedavg}", all, "error", 3},
		{"all fail asynchronously", "{kind: fedasync}", all, "error", 3},
		{"all fail in timed windows", "{kind: fedfix, window: 1s}", all, "error", 3},
		{"one fails, and all are awaited", "{kind: fedavg, wait_for_all: true}", one, "error", 3},
		{"one fails in rounds", "{kind: fedavg}", one, "time", 100},
		{"one fails in timed windows", "{kind: fedfix, window: 1s}", one, "time", 15},
		{"all recover", "{kind: fedavg}", briefly, "time", 60},
	} {
		t.Run(c.name, func(t *testing.T) {
			if s := runWithFailures(t, c.policy, c.fails); s.StoppedBy != c.stoppedBy || s.Versions < c.minVersions {
				t.Errorf("stopped by %s at version %d, want %s at %d or later", s.StoppedBy, s.Versions, c.stoppedBy, c.minVersions)
			}
		})
	}
}

func TestTheClockWaitsOnlyForWorkersThatHaveCrashed(t *testing.T) {
	cfg := loadConfig(t, "problem: {kind: wards}\nclients: {count: 2, concurrency: 2}\nevaluate: {by: node}\nstop: {time: 20s}\n")
	for _, c := range []struct {
		name          string
		first, second func(*lab, string)
		waits         bool
	}{
		{"both stop", (*lab).stop, (*lab).stop, false},
		{"both crash", (*lab).kill, (*lab).kill, true},
		{"one crashes just before the other stops", (*lab).kill, (*lab).stop, true},
		{"one crashes after the other has stopped", (*lab).stop, (*lab).kill, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, began := newLab(t, cfg, 1), time.Now()
			l.serve = func(ctx context.Context, c worker.Config) error {
				c.Emulate = false
				return worker.Serve[float32](ctx, c, openWards{wards{Dim: 64}, 2})
			}
			l.link()
			l.startNode("node-1")
			l.startWorker("worker-1", 0)
			l.startWorker("worker-2", 1)
			time.Sleep(5 * time.Second)
			c.first(l, "worker-1")
			c.second(l, "worker-2")
			l.all.Wait()
			if took := time.Since(began); (took > maxClockPause) != c.waits || l.summary("node-1").StoppedBy != "time" {
				t.Errorf("%s: the run took %v", c.name, took)
			}
		})
	}
}

func TestAClockPauseIsBounded(t *testing.T) {
	var p clockPause
	for _, step := range []struct {
		at       time.Duration
		cause    blockage
		isActive bool
	}{
		{time.Second, blockedByRetries, true},
		{maxClockPause, blockedByRetries, true},
		{maxClockPause + time.Second, blockedByRetries, false},
		{2 * maxClockPause, blockedByAbsence, true},
		{3 * maxClockPause, blockedByAbsence, false},
		{time.Hour, unblocked, false},
		{2 * time.Hour, blockedByRetries, true},
	} {
		if p.recordBlockage(step.cause, step.at, false); p.isActive != step.isActive {
			t.Errorf("at %v the pause is active: %v", step.at, p.isActive)
		}
	}
}

// All workers end after 5 s of 20. A synchronous version takes 270 ms, and the leader needs 3 s to miss them.
func TestARestartSpendsNoTimeLimit(t *testing.T) {
	for _, c := range []struct {
		name, policy             string
		withNode, isSupervised   bool
		away                     time.Duration // 0 is for good
		stoppedBy                string
		minVersions, maxVersions uint64
	}{
		{"the workers are killed", "fedavg", false, false, 40 * time.Second, "time", 60, 74},
		{"an asynchronous run's", "fedbuff", false, false, 40 * time.Second, "time", 80, 400},
		{"all is killed", "fedavg", true, false, 40 * time.Second, "time", 60, 74},
		{"supervised workers load for minutes", "fedavg", false, true, 5 * time.Minute, "time", 60, 74},
		{"they have left for good", "fedavg", false, false, 0, "time", 1, 19},
		{"supervised workers never start", "fedavg", false, true, 0, "error", 1, 19},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := loadConfig(t, "problem: {kind: wards}\nclients: {count: 2, concurrency: 2}\nstop: {time: 20s}\n", "aggregate.kind="+c.policy)
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, cfg, 1)
				l.tune = func(node *Config) { node.RestartsWorkers = c.isSupervised }
				l.serve = func(ctx context.Context, c worker.Config) error {
					c.Emulate = false
					return worker.Serve[float32](ctx, c, openWards{wards{Dim: 64}, 2})
				}
				l.startNode("node-1")
				l.startWorker("worker-1", 0, 1)
				time.Sleep(5 * time.Second)
				l.kill("worker-1")
				if c.withNode {
					l.kill("node-1")
					l.startNode("node-1")
				}
				l.link()
				if c.away > 0 {
					time.Sleep(c.away)
					l.startWorker("worker-1", 0, 1)
				}
				l.all.Wait()
				if s := l.summary("node-1"); s.StoppedBy != c.stoppedBy || s.Versions < c.minVersions || s.Versions > c.maxVersions {
					t.Errorf("stopped by %s at version %d", s.StoppedBy, s.Versions)
				}
			})
		})
	}
}
