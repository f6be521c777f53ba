package coordinator

import (
	"context"
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/problem"
	"weir/record"
	"weir/worker"
)

// steady is a problem whose rounds take ten seconds. It counts those that were finished.
type steady struct {
	problem.Problem[float32]
	finished *[6]atomic.Int64
}

func (p steady) Operator() problem.Operator[float32] { return p }

func (p steady) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	select {
	case <-time.After(10*time.Second + time.Duration(r.Client)*time.Second):
	case <-ctx.Done():
		return problem.Report{}, ctx.Err()
	}
	p.finished[r.Client].Add(1)
	return p.Problem.Operator().Work(ctx, r, x, delta)
}

// A worker that is told to end in the middle of its rounds finishes and delivers them, begins no
// others, and ends before its time is over. The run continues without it.
func TestToldWorkerFinishesItsRounds(t *testing.T) {
	cfg := loadConfig(t, small, "clients.concurrency=0", "evaluate.every=1000", "stop={versions: 0, time: 200s}")
	opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		p := steady{opened.(problem.Problem[float32]), new([6]atomic.Int64)}
		l.serve = func(ctx context.Context, c worker.Config) error {
			c.Emulate, c.Cores, c.Drain = false, len(c.Clients), 25*time.Second
			return worker.Serve(ctx, c, problem.Problem[float32](p))
		}
		l.begin(map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}})
		time.Sleep(95 * time.Second)
		told := time.Now()
		b := l.workers["worker-b"]
		b.stop(context.Canceled)
		if err := <-b.done; !errors.Is(err, context.Canceled) {
			t.Errorf("worker-b ended with %v", err)
		}
		if took := time.Since(told); took < time.Second || took > 16*time.Second {
			t.Errorf("worker-b ended after %v", took)
		}
		b.done <- nil
		l.end()
		r, err := record.Open(filepath.Join(l.dir, "node-1", "run"))
		if err != nil {
			t.Fatal(err)
		}
		var admitted [6]int64
		for _, u := range r.Updates {
			if u.Verdict == "admitted" {
				admitted[u.Client]++
			}
		}
		for client := 3; client < 6; client++ {
			if n := p.finished[client].Load(); n < 5 || admitted[client] != n {
				t.Errorf("client %d finished %d rounds, and %d were admitted", client, n, admitted[client])
			}
		}
	})
}
