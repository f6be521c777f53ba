package simulate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"weir/config"
	"weir/problem"
)

// line is a model of one number, which every step of client i moves by i+1.
type line struct {
	samples    []int
	usualSteps int
	hidesSteps bool
	measure    func(x float64) float64

	mu     sync.Mutex
	rounds []problem.Round
}

func (p *line) Describe() *problem.Description {
	return &problem.Description{Dim: 1, Samples: p.samples, Measures: []problem.Measure{{Name: "loss"}}}
}
func (p *line) Start([]float64) error               { return nil }
func (p *line) Operator() problem.Operator[float64] { return p }

func (p *line) Evaluate(_ context.Context, x []float64, _ problem.Each) (problem.Metrics, error) {
	return problem.Metrics{{Name: "loss", Value: p.measure(x[0])}}, nil
}

func (p *line) Work(_ context.Context, r problem.Round, _, delta []float64) (problem.Report, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rounds = append(p.rounds, r)
	steps := p.usualSteps
	if r.Steps > 0 {
		steps = r.Steps
	}
	delta[0] = -float64(steps * (r.Client + 1))
	if p.hidesSteps {
		return problem.Report{Samples: steps}, nil
	}
	return problem.Report{Steps: steps, Samples: steps}, nil
}

func newLine(samples ...int) *line {
	return &line{samples: samples, usualSteps: 16, measure: func(x float64) float64 { return 1 / (1 + x) }}
}

func loadLine(t *testing.T, sets ...string) config.Config {
	t.Helper()
	file := filepath.Join(t.TempDir(), "line.yaml")
	text := "problem: {kind: program, command: [train], dtype: float64}\nlocal: {steps: 16}\naggregate: {kind: fedavg, max_norm: 0}\n"
	if err := os.WriteFile(file, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(file, sets)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func runLine(t *testing.T, p *line, opt Options, sets ...string) Result {
	t.Helper()
	result, err := runProblem(t.Context(), loadLine(t, sets...), opt, problem.Problem[float64](p))
	if err != nil {
		t.Fatal(err)
	}
	return result
}

var everyPolicy = []string{"fedavg", "fedasync", "fedbuff", "fedfix", "adaptive", "co2"}

// The median round takes 2 s, so the client of 12 s takes a quarter of the steps, and its update is doubled.
func TestShortRoundsMatchASumByHand(t *testing.T) {
	sets := []string{"clients.durations=[1, 2, 12]", "local.shorten_slow_rounds=true", "stop.versions=5"}
	s := runLine(t, newLine(1, 1, 1), Options{}, sets...).Summary
	if want := 5 * (16*1 + 16*2 + 2*4*3) / 3.; math.Abs(s.Theta[0]-want) > 1e-9 || s.VirtualSeconds != 15 {
		t.Errorf("the model is %g after %g s, want %g after 15 s", s.Theta[0], s.VirtualSeconds, want)
	}
	if want := []float64{.4, .4, .2}; !slices.EqualFunc(s.Bias.Share, want, func(a, b float64) bool { return math.Abs(a-b) < 1e-9 }) {
		t.Errorf("the shares of the model are %v, want %v", s.Bias.Share, want)
	}
	for _, policy := range everyPolicy {
		all := &rows{}
		runLine(t, newLine(1, 1, 1), Options{Rows: all}, append(sets, "aggregate.kind="+policy, "stop.versions=20")...)
		for _, u := range all.updates {
			if u.Client == 2 && (u.Steps != 4 || math.Abs(u.Finished-u.Started-3) > 1e-9) || u.Client < 2 && u.Steps != 16 {
				t.Fatalf("%s: client %d takes %d steps in %g s", policy, u.Client, u.Steps, u.Finished-u.Started)
			}
		}
	}
}

// A recorded machine becomes six times slower for three rounds. Its steps follow one round later.
func TestShortRoundsFollowRecordedSpeeds(t *testing.T) {
	describe := func(seconds ...int) string {
		var rounds []string
		for _, s := range seconds {
			rounds = append(rounds, fmt.Sprintf("[0, %d, 0, 0]", s))
		}
		return "- rounds: [" + strings.Join(rounds, ", ") + "]\n"
	}
	file := filepath.Join(t.TempDir(), "machines.yaml")
	text := "seed: 1\nmachines:\n" + describe(2) + describe(2) + describe(2, 2, 12, 12, 12, 2, 2, 2)
	if err := os.WriteFile(file, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
	all := &rows{}
	runLine(t, newLine(1, 1, 1), Options{Rows: all}, "clients.file="+file, "local.shorten_slow_rounds=true", "stop.versions=8")
	var steps []int
	for _, u := range all.updates {
		if u.Client == 2 {
			steps = append(steps, u.Steps)
		}
	}
	if want := []int{16, 16, 16, 4, 4, 4, 16, 16}; !slices.Equal(steps, want) {
		t.Errorf("steps %v, want %v", steps, want)
	}
}

// Under every policy the run ends with the first version that has the budget, whatever is lost on the way.
func TestStepBudgetEndsTheRun(t *testing.T) {
	for _, policy := range everyPolicy {
		sets := []string{"clients={count: 4, speed: {kind: lognormal, sigma: 1}}", "stop.steps=1000", "aggregate.kind=" + policy}
		if policy != "co2" {
			sets = append(sets, "clients.dropout=0.2")
		}
		all := &rows{}
		s := runLine(t, newLine(1, 2, 3, 4), Options{Rows: all}, sets...).Summary
		before, total := 0, 0
		for _, u := range all.updates {
			if u.Version > 0 {
				total += u.Steps
			}
			if u.Version > 0 && u.Version < s.Versions {
				before += u.Steps
			}
		}
		if s.StoppedBy != "steps" || before >= 1000 || total < 1000 || s.Steps != uint64(total) {
			t.Errorf("%s: stopped by %q at %d steps; the rows have %d, and %d before the last version", policy, s.StoppedBy, s.Steps, total, before)
		}
	}
}

// A version has 16 + 8 + 4 steps. From the second round on, each client's steps span exactly that.
func TestRoundsTileTheBudget(t *testing.T) {
	for _, pipeline := range []string{"local.pipeline=0", "local.pipeline=1"} {
		p := newLine(1, 1, 1)
		runLine(t, p, Options{}, "clients.durations=[1, 2, 4]", "local={steps_by_speed: 16}", "stop.steps=280", pipeline)
		for _, r := range p.rounds {
			want := problem.BudgetPosition{Spent: 28 * (r.Number - 1), Span: 28, Pace: 28 / float64(r.Steps)}
			if r.Number > 2 && r.Budget != want {
				t.Errorf("%s: round %d of client %d is at %+v, want %+v", pipeline, r.Number, r.Client, r.Budget, want)
			}
		}
	}
}

// A quadratic's steps contract by 1 - lr, so the rates of the schedule can be checked by hand.
func TestBudgetScheduleMatchesALoopByHand(t *testing.T) {
	run := func(sets ...string) float64 {
		file := filepath.Join(t.TempDir(), "bowl.json")
		if err := os.WriteFile(file, []byte(`{"A": [[[1]], [[1]]], "c": [[0], [0]], "theta0": [1]}`), 0o666); err != nil {
			t.Fatal(err)
		}
		cfg := loadLine(t, append([]string{"problem={kind: quadratic, file: " + file + "}"}, sets...)...)
		result, err := Run(t.Context(), cfg, Options{})
		if err != nil {
			t.Fatal(err)
		}
		return result.Summary.Theta[0]
	}
	got := run("clients.durations=[1, 3]", "stop.steps=40", "local={lr: 0.1, steps: 2, schedule: {kind: budget, warmup_ratio: 0.2}}")
	want := 1.
	for round := range 10 {
		share := (float64(round) + 0.5) / 10
		factor := share / 0.2
		if share >= 0.2 {
			factor = (1 + math.Cos(math.Pi*(share-0.2)/0.8)) / 2
		}
		want *= (1 - 0.1*factor) * (1 - 0.1*factor)
	}
	if math.Abs(got-want) > 1e-12 {
		t.Errorf("the model is %v, want %v", got, want)
	}
}

func TestRoundsWithoutStepsFail(t *testing.T) {
	for key, value := range map[string]string{"stop.steps": "100", "local.shorten_slow_rounds": "true"} {
		p := newLine(1, 1)
		p.hidesSteps = true
		_, err := runProblem(t.Context(), loadLine(t, "clients.count=2", key+"="+value), Options{}, problem.Problem[float64](p))
		if err == nil || !strings.Contains(err.Error(), key+" needs the optimiser steps") {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func TestStepBudgetResumes(t *testing.T) {
	for _, policy := range [][]string{
		{"aggregate.kind=fedbuff", "clients.concurrency=6"}, {"local.pipeline=1", "clients.dropout=0", "clients.concurrency=20"},
	} {
		cfg := load(t, "small.yaml", append(policy, "stop={steps: 300}", "local.schedule.kind=budget", "local.shorten_slow_rounds=true")...)
		want, err := Run(t.Context(), cfg, Options{})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		opt := Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint.bin"), Rows: &rows{after: func(n int) {
			if n == 3 {
				cancel()
			}
		}}}
		if _, err := Run(ctx, cfg, opt); !errors.Is(err, context.Canceled) {
			t.Fatal("the run was not interrupted:", err)
		}
		opt.Resume = true
		unlimited := cfg
		unlimited.Stop = config.Stop{Versions: 99}
		if err := unlimited.CheckResumedStop(cfg.Shared()); err == nil {
			t.Error("a resumed run may drop its budget")
		}
		if got, err := Run(t.Context(), cfg, opt); err != nil || got.Summary.ModelDigest != want.Summary.ModelDigest {
			t.Errorf("%v: the resumed run has digest %s, want %s: %v", policy, got.Summary.ModelDigest, want.Summary.ModelDigest, err)
		}
	}
}

func TestEarlyWarnings(t *testing.T) {
	for want, c := range map[string]struct {
		measure func(x float64) float64
		samples []int
		isEarly bool
	}{
		"has fallen back":        {func(x float64) float64 { return math.Abs(x-200) + 1 }, []int{1, 1, 1}, true},
		"has 80% of the data":    {func(x float64) float64 { return 1 / (1 + x) }, []int{1, 1, 8}, true},
		"never improved on":      {func(float64) float64 { return 2 }, []int{1, 1, 1}, false},
		"never improved by more": {func(x float64) float64 { return 2 - 1e-7*x }, []int{1, 1, 1}, false},
	} {
		p := newLine(c.samples...)
		p.measure = c.measure
		var early []string
		warn := func(err error) { early = append(early, err.Error()) }
		s := runLine(t, p, Options{Warn: warn}, "clients.durations=[1, 1, 12]", "aggregate.kind=fedasync", "stop.time=60s").Summary
		isWanted := func(warning string) bool { return strings.Contains(warning, want) }
		if !slices.ContainsFunc(s.Warnings, isWanted) || slices.ContainsFunc(early, isWanted) != c.isEarly {
			t.Errorf("want %q; the run warns of %q, and early of %q", want, s.Warnings, early)
		}
	}
	sets := []string{"clients.durations=[1, 1, 12]", "aggregate.kind=fedasync", "stop.time=60s", "local.shorten_slow_rounds=true"}
	if s := runLine(t, newLine(1, 1, 8), Options{}, sets...).Summary; len(s.Warnings) > 0 {
		t.Errorf("with short rounds the run warns of %q", s.Warnings)
	}
}

// Steps in one direction raise the step scale to 5, unless aggregate.scale limits it.
func TestStepScaleLimit(t *testing.T) {
	measureSpeed := func(scale string) float64 {
		sets := []string{"clients.durations=[1, 1, 1, 1]", "aggregate={kind: fedfix, window: auto, memory: mean, scale: " + scale + "}"}
		early := runLine(t, newLine(1, 1, 1, 1), Options{}, append(sets, "stop.versions=100")...).Summary
		late := runLine(t, newLine(1, 1, 1, 1), Options{}, append(sets, "stop.versions=200")...).Summary
		const fedAvgStep = 16 * 2.5
		return (late.Theta[0] - early.Theta[0]) / (float64(late.Updates.Committed-early.Updates.Committed) / 4) / fedAvgStep
	}
	for scale, want := range map[string]float64{"0": 5, "2.5": 2.5, "1": 1} {
		if got := measureSpeed(scale); math.Abs(got-want) > 1e-6 {
			t.Errorf("aggregate.scale %s: a round of all clients takes %g steps of FedAvg, want %g", scale, got, want)
		}
	}
}
