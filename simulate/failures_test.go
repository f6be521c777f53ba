package simulate

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/problem"
)

// faulty is a problem some of whose rounds fail.
type faulty struct {
	problem.Problem[float32]
	fails func(client int, round uint64) error // errNotFinite makes the loss NaN
}

var errNotFinite = errors.New("NaN")

func (p faulty) Operator() problem.Operator[float32] {
	return faultyWork{p.Problem.Operator(), p.fails}
}

type faultyWork struct {
	problem.Operator[float32]
	fails func(client int, round uint64) error
}

func (o faultyWork) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	switch err := o.fails(r.Client, r.Number); {
	case err == nil:
		return o.Operator.Work(ctx, r, x, delta)
	case errors.Is(err, errNotFinite):
		return problem.Report{Loss: math.NaN(), Samples: 1}, nil
	default:
		return problem.Report{}, &problem.Failure{What: err.Error(), Err: err}
	}
}

// A client that fails again and again is set aside and named, and the others continue without it,
// under every policy. An interrupted run continues as if it had not been.
func TestTheRunContinuesWithoutAClientThatFails(t *testing.T) {
	damaged := errors.New("ValueError: scan 17 is damaged")
	fails := func(client int, round uint64) error {
		switch {
		case client == 2 && round > 1:
			return damaged
		case client == 3 && round == 2:
			return errNotFinite
		}
		return nil
	}
	for _, policy := range policies {
		t.Run(policy[0], func(t *testing.T) {
			cfg := load(t, "small.yaml", append(policy, "clients.dropout=0")...)
			run := func(ctx context.Context, r *rows, opt Options) (Result, error) {
				opt.Rows = r
				return runProblem(ctx, cfg, opt, faulty{opened(t, cfg), fails})
			}
			whole := &rows{}
			want, err := run(t.Context(), whole, Options{})
			if err != nil {
				t.Fatal(err)
			}
			outcomes := map[string]int{}
			for _, u := range whole.updates {
				if u.Client == 2 {
					outcomes[u.Verdict+" "+u.Reason]++
				}
			}
			if outcomes["refused failed"] != 3 || len(outcomes) > 2 {
				t.Errorf("client 2: %v, want 3 refused rounds and no more", outcomes)
			}
			told := strings.Join(want.Summary.Warnings, "\n")
			if !strings.Contains(told, "client 2 failed in 3 rounds") || !strings.Contains(told, damaged.Error()) {
				t.Errorf("told %q", told)
			}

			broken, opt := &rows{}, Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint.bin")}
			ctx, cancel := context.WithCancel(t.Context())
			broken.after = func(n int) {
				if n == len(whole.versions)/3 {
					cancel()
				}
			}
			if _, err := run(ctx, broken, opt); !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
			opt.Resume = true
			got, err := run(t.Context(), broken, opt)
			got.Summary.WallSeconds = want.Summary.WallSeconds
			if diff := cmp.Diff(want.Summary, got.Summary); err != nil || diff != "" {
				t.Errorf("%v, -whole +resumed:\n%s", err, diff)
			}
		})
	}
}

// What fails for everybody ends the run at once, with the reason.
func TestTheRunEndsIfEverybodyFails(t *testing.T) {
	for name, fault := range map[string]error{"an error": errors.New("KeyError: 'y'"), "no number": errNotFinite} {
		cfg, rounds := load(t, "small.yaml"), make(chan struct{}, 1000)
		_, err := runProblem(t.Context(), cfg, Options{}, faulty{opened(t, cfg), func(int, uint64) error {
			rounds <- struct{}{}
			return fault
		}})
		var diverged *DivergedError
		if err == nil || errors.As(err, &diverged) != errors.Is(fault, errNotFinite) || diverged == nil && !errors.Is(err, fault) {
			t.Errorf("%s: the run ends with %v", name, err)
		}
		if n := len(rounds); n > 100 {
			t.Errorf("%s: after %d rounds", name, n)
		}
	}
}
