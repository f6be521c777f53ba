package coordinator

import (
	"context"
	"encoding/csv"
	"slices"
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
