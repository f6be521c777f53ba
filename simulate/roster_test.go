package simulate

import (
	"context"
	"math"
	"strings"
	"testing"

	"weir/config"
	"weir/problem"
	"weir/vec"
)

// spoiled is a problem whose updates a function may change.
type spoiled struct {
	problem.Problem[float32]
	spoil func(r problem.Round, delta []float32)
}

func (p spoiled) Operator() problem.Operator[float32] {
	return spoiledWork{p.Problem.Operator(), p.spoil}
}

type spoiledWork struct {
	problem.Operator[float32]
	spoil func(r problem.Round, delta []float32)
}

func (o spoiledWork) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	report, err := o.Operator.Work(ctx, r, x, delta)
	o.spoil(r, delta)
	return report, err
}

func runSpoiled(t *testing.T, spoil func(problem.Round, []float32), sets ...string) (refused uint64, warnings string) {
	t.Helper()
	base := []string{"problem.model.kind=logistic", "clients={count: 6, concurrency: 6}", "stop.versions=40"}
	cfg, err := config.New(append(base, sets...)...)
	if err != nil {
		t.Fatal(err)
	}
	p, err := config.Open[float32](t.Context(), cfg, problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	result, err := runProblem[float32](t.Context(), cfg, Options{Warn: func(err error) { warnings += err.Error() }}, spoiled{p, spoil})
	if err != nil {
		t.Fatal(err)
	}
	return result.Summary.Updates.Refused, warnings
}

// As on a worker, an update that is not finite costs one round, and leaves the feedback memory intact.
func TestOneInvalidUpdateCostsOneRound(t *testing.T) {
	for _, policy := range []string{"fedavg", "co2"} {
		refused, _ := runSpoiled(t, func(r problem.Round, delta []float32) {
			if r.Client == 2 && r.Number == 3 {
				delta[5] = float32(math.NaN())
			}
		}, "aggregate.kind="+policy, "compress={kind: topk, feedback: econtrol}")
		if refused != 1 {
			t.Errorf("%s: %d updates were refused, want 1", policy, refused)
		}
	}
}

// On a cluster, twenty oversized updates in a row exclude a client. A simulation says so.
func TestOversizedClientIsNamed(t *testing.T) {
	refused, warnings := runSpoiled(t, func(r problem.Round, delta []float32) {
		if r.Client == 2 {
			vec.Clear(delta)
			delta[0] = 1e6
		}
	}, "aggregate={kind: fedavg, max_norm: 100}")
	if refused <= 20 || strings.Count(warnings, "would now exclude client 2, since 20 of its updates") != 1 {
		t.Errorf("%d updates were refused, with the warnings %q", refused, warnings)
	}
}
