package coordinator

import (
	"context"
	"encoding/csv"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/problem"
	"weir/worker"
)

// paced is a problem on a machine on which a step takes a fixed time.
type paced struct {
	problem.Problem[float64]
	step time.Duration
}

func (p paced) Operator() problem.Operator[float64] { return p }

func (p paced) Work(ctx context.Context, r problem.Round, x, delta []float64) (problem.Report, error) {
	report, err := p.Problem.Operator().Work(ctx, r, x, delta)
	time.Sleep(p.step * time.Duration(report.Steps))
	return report, err
}

// Where steps go by speed, each worker measures its own, and learns of the fastest from the leader:
// after its first rounds a machine that is slower by a factor of 4 does a fourth of the steps.
func TestStepsByMeasuredSpeed(t *testing.T) {
	cfg := lossyConfig(t, "local.steps_by_speed=20", "aggregate={kind: fedasync}", "stop.versions=300")
	opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	steps := map[string]time.Duration{
		"worker-a": 10 * time.Millisecond, "worker-b": 40 * time.Millisecond,
		"worker-c": 10 * time.Millisecond,
	}
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		l.serve = func(ctx context.Context, c worker.Config) error {
			c.Emulate = false
			return worker.Serve(ctx, c, problem.Problem[float64](paced{opened.(problem.Problem[float64]), steps[c.Name]}))
		}
		l.begin(hosted)
		l.end()
		rows, err := csv.NewReader(strings.NewReader(l.file(l.ids[0], "updates.csv"))).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		client, did := slices.Index(rows[0], "client"), slices.Index(rows[0], "steps")
		last := map[string]string{}
		for _, row := range rows[1:] {
			last[row[client]] = row[did]
		}
		for id, want := range map[string]string{"0": "20", "6": "20", "7": "5", "13": "5", "14": "20"} {
			if last[id] != want {
				t.Errorf("client %s does %s steps, want %s", id, last[id], want)
			}
		}
	})
}

// Worker b is eight times slower than the median, until it speeds up. Its short rounds follow that, and
// survive its restart and the leader's. The run ends at its budget, of which nothing is counted twice.
func TestShortRoundsAndBudgetOnRealSpeeds(t *testing.T) {
	cfg := lossyConfig(t, "local={lr: 0.01, steps: 16, shorten_slow_rounds: true}", "aggregate={kind: fedasync}", "stop={steps: 12000}")
	opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		l, began := newLab(t, cfg, 3), time.Now()
		l.serve = func(ctx context.Context, c worker.Config) error {
			c.Emulate = false
			step := 10 * time.Millisecond
			if c.Name == "worker-b" && time.Since(began) < 20*time.Second {
				step *= 8
			}
			return worker.Serve(ctx, c, problem.Problem[float64](paced{opened.(problem.Problem[float64]), step}))
		}
		l.begin(hosted)
		for range 2 {
			time.Sleep(14 * time.Second)
			leader := l.leader()
			l.kill("worker-b")
			l.kill(leader)
			l.startNode(leader)
			l.startWorker("worker-b", hosted["worker-b"]...)
		}
		l.end()
		rows, err := csv.NewReader(strings.NewReader(l.file(l.ids[0], "updates.csv"))).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		client, did, version := slices.Index(rows[0], "client"), slices.Index(rows[0], "steps"), slices.Index(rows[0], "version")
		var slow []string
		total := uint64(0)
		for _, row := range rows[1:] {
			if steps, _ := strconv.ParseUint(row[did], 10, 64); row[version] != "0" && row[version] != "" {
				total += steps
			}
			if row[client] == "7" {
				slow = append(slow, row[did])
			}
		}
		// The second round may begin before most clients have been measured.
		if want := []string{"3", "16"}; slow[0] != "2" || !slices.Equal(slices.Compact(slices.Clone(slow[2:])), want) {
			t.Errorf("client 7 takes %v steps, want 2 at first, and then %v in turn", slow, want)
		}
		if s := l.summary(l.ids[0]); s.StoppedBy != "steps" || s.Steps != total || total < 12000 || total >= 12016 {
			t.Errorf("stopped by %q at %d steps; the rows have %d", s.StoppedBy, s.Steps, total)
		}
	})
}

// warming moves every coordinate by the sum of its steps' learning rates, which grow with the budget.
type warming struct{ paced }

func (p warming) Operator() problem.Operator[float64] { return p }

func (p warming) Work(_ context.Context, r problem.Round, _, delta []float64) (problem.Report, error) {
	steps := float64(r.Steps)
	for i := range delta {
		delta[i] = 1e-9 * steps * (float64(r.Budget.Spent) + r.Budget.Pace*steps/2)
	}
	time.Sleep(p.step * time.Duration(r.Steps))
	return problem.Report{Loss: 1, Steps: r.Steps, Samples: r.Steps}, nil
}

// Neither the step from a probe to a full round, nor a fast machine among many slow ones, looks like an attack.
func TestNormBoundAllowsForSteps(t *testing.T) {
	for _, policy := range []string{"aggregate={kind: fedavg}", "aggregate={kind: fedasync}"} {
		cfg := lossyConfig(t, "local={lr: 0.01, steps_by_speed: 32}", policy, "clients.concurrency=20", "stop={steps: 3000}")
		opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, cfg, 1)
			l.serve = func(ctx context.Context, c worker.Config) error {
				c.Emulate = false
				step := 160 * time.Millisecond
				if c.Name == "worker-c" {
					step /= 8
				}
				return worker.Serve(ctx, c, problem.Problem[float64](warming{paced{opened.(problem.Problem[float64]), step}}))
			}
			l.begin(hosted)
			l.end()
			if s := l.summary(l.ids[0]); s.StoppedBy != "steps" || s.Updates.Refused > 0 {
				t.Errorf("%s: stopped by %q, with the updates %+v", policy, s.StoppedBy, s.Updates)
			}
		})
	}
}
