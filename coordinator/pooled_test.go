package coordinator

import (
	"context"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/problem"
	"weir/worker"
)

// costly is a problem whose rounds have a fixed cost, and which notes the rounds that it trains.
type costly struct {
	paced
	findFixedCost func(problem.Round) time.Duration
	rounds        *sync.Map // by client and number
	hidesSamples  bool
}

func (p costly) Operator() problem.Operator[float64] { return p }

func (p costly) Work(ctx context.Context, r problem.Round, x, delta []float64) (problem.Report, error) {
	p.rounds.Store([2]uint64{uint64(r.Client), r.Number}, r)
	time.Sleep(p.findFixedCost(r))
	report, err := p.paced.Work(ctx, r, x, delta)
	if p.hidesSamples {
		report.Samples = 0
	}
	return report, err
}

// startCostlyLab starts a cluster in which worker-b is slower in its steps by the given factor. Each
// client has a core of its own.
func startCostlyLab(t *testing.T, nodes int, p costly, slowness time.Duration, sets ...string) *lab {
	t.Helper()
	cfg := lossyConfig(t, append(sets, "clients.concurrency=20")...)
	opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	l := newLab(t, cfg, nodes)
	l.serve = func(ctx context.Context, c worker.Config) error {
		own := p
		own.paced, c.Emulate, c.Cores = paced{opened.(problem.Problem[float64]), 10 * time.Millisecond}, false, len(c.Clients)
		if c.Name == "worker-b" {
			own.step *= slowness
		}
		return worker.Serve(ctx, c, problem.Problem[float64](own))
	}
	l.begin(hosted)
	return l
}

func (p costly) listRounds() (all []problem.Round) {
	for _, r := range p.rounds.Range {
		all = append(all, r.(problem.Round))
	}
	return all
}

func newCostly() costly {
	return costly{findFixedCost: func(problem.Round) time.Duration { return 0 }, rounds: new(sync.Map)}
}

func TestAClientRecoversFromAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newCostly()
		p.findFixedCost = func(r problem.Round) time.Duration {
			if r.Client == 7 && r.Number == 1 {
				return 9 * time.Second
			}
			return time.Second
		}
		startCostlyLab(t, 1, p, 1, "local={lr: 0.01, steps_by_speed: 30}", "aggregate={kind: fedavg}", "stop={steps: 5500}").end()
		r, _ := p.rounds.Load([2]uint64{7, 9})
		if round, _ := r.(problem.Round); round.Steps != 30 {
			t.Errorf("eight rounds after its stall, client 7 takes %d of 30 steps", round.Steps)
		}
	})
}

// The probes and the first rounds by speed span the steps that were assigned, not the configured ones.
func TestRoundsSpanTheirAssignedSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newCostly()
		startCostlyLab(t, 1, p, 4, "local={lr: 0.01, steps_by_speed: 32}", "aggregate={kind: fedavg}", "stop={steps: 1500}").end()
		spans := map[uint64]uint64{}
		for _, r := range p.listRounds() {
			spans[r.Number] += uint64(r.Steps)
		}
		for _, r := range p.listRounds() {
			if b := r.Budget; b.Span != spans[r.Number] || math.Abs(b.Pace*float64(r.Steps)-float64(b.Span)) > 1e-9 || spans[1] != 20*4 {
				t.Fatalf("round %d of client %d has %d of %d steps, but is at %+v", r.Number, r.Client, r.Steps, spans[r.Number], b)
			}
		}
	})
}

func TestPooledRunSurvivesRestartsAndEndsAtItsBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sets := []string{"local={lr: 0.01, steps_by_speed: 16}", "aggregate={kind: fedavg}", "outer.kind=pooled", "stop={steps: 3001}"}
		p := newCostly()
		l := startCostlyLab(t, 3, p, 4, sets...)
		for len(p.listRounds()) < 3*20 {
			time.Sleep(10 * time.Millisecond)
		}
		leader := l.leader()
		l.kill("worker-b")
		l.kill(leader)
		l.startNode(leader)
		l.startWorker("worker-b", hosted["worker-b"]...)
		l.end()
		for _, id := range l.ids {
			if s := l.summary(id); s.StoppedBy != "steps" || s.Steps != 3001 || s.ModelDigest != l.summary(leader).ModelDigest {
				t.Errorf("%s: stopped by %q at %d steps, with the model %s", id, s.StoppedBy, s.Steps, s.ModelDigest)
			}
		}
	})
}

func TestAClusterWithoutAnyWeightFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newCostly()
		p.hidesSamples = true
		l := startCostlyLab(t, 1, p, 1, "aggregate={kind: fedavg, weights: samples}", "stop={versions: 2}")
		l.end()
		if s := l.summary(l.ids[0]); s.StoppedBy != "error" || !strings.Contains(s.Error, "no round has reported any") || s.Versions != 2 {
			t.Errorf("stopped by %q at version %d: %s", s.StoppedBy, s.Versions, s.Error)
		}
	})
}
