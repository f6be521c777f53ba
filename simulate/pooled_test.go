package simulate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/ledger"
	"weir/problem"
)

var pooledLine = []string{"outer.kind=pooled", "local={steps_by_speed: 16}"}

// The model equals the formula on the record's steps, also while clients drop out and arrive.
func TestPooledMatchesALoopByHand(t *testing.T) {
	for _, sets := range [][]string{
		{"clients.durations=[1, 2, 4, 8]", "stop.versions=12"},
		{"clients={count: 4, dropout: 0.3, away: 3s}", "stop.steps=500"},
		{"clients={count: 2, arrivals: [3, 6]}", "stop.steps=500"},
	} {
		all := &rows{}
		s := runLine(t, newLine(1, 2, 3, 4), Options{Rows: all}, append(sets, pooledLine...)...).Summary
		x, buffer, sizes := 0., 0., map[int]bool{}
		for version := range s.Versions {
			var total, squares, longest, update float64
			count := 0
			for _, u := range all.updates {
				if steps := float64(u.Steps); u.Version == version+1 {
					total, squares, longest, count = total+steps, squares+steps*steps, max(longest, steps), count+1
					update += steps * steps * float64(u.Client+1)
				}
			}
			speed, distance := total/longest, squares/total/longest
			momentum := min(float64(version)/float64(version+3), 1-distance/math.Cbrt(speed*speed))
			buffer = momentum*buffer + update/total
			x, sizes[count] = x+update/total+momentum*buffer, true
		}
		if math.Abs(s.Theta[0]-x) > 1e-9*x || len(sizes) < 2 && !strings.Contains(sets[0], "durations") {
			t.Errorf("%v: the model is %v, want %v; versions have %v updates", sets, s.Theta[0], x, sizes)
		}
	}
}

func TestPooledWithOneMachineIsPlainAveraging(t *testing.T) {
	sets := []string{"clients.count=1", "stop.versions=9"}
	plain := runLine(t, newLine(1), Options{}, sets...).Summary
	if pooled := runLine(t, newLine(1), Options{}, append(sets, "outer.kind=pooled")...).Summary; pooled.Theta[0] != plain.Theta[0] {
		t.Errorf("the model is %v, want %v", pooled.Theta[0], plain.Theta[0])
	}
}

// Every round spans the steps of all its clients, from the first on, and the last ends at the budget.
func TestPooledRoundsTileTheBudgetExactly(t *testing.T) {
	for _, local := range []string{"local={steps_by_speed: 16}", "local={steps: 16}"} {
		for _, budget := range []uint64{281, 300, 336} {
			p, all := newLine(1, 1, 1), &rows{}
			sets := []string{"clients.durations=[1, 2, 4]", "outer.kind=pooled", local, fmt.Sprint("stop.steps=", budget)}
			if s := runLine(t, p, Options{Rows: all}, sets...).Summary; s.Steps != budget {
				t.Errorf("%s: %d steps, want %d", local, s.Steps, budget)
			}
			spans := map[uint64]uint64{}
			for _, r := range p.rounds {
				spans[r.Number] += uint64(r.Steps)
			}
			for _, r := range p.rounds {
				if b := r.Budget; b.Span != spans[r.Number] || math.Abs(b.Pace*float64(r.Steps)-float64(b.Span)) > 1e-9 {
					t.Errorf("%s: round %d of client %d has %d of %d steps, but is at %+v",
						local, r.Number, r.Client, r.Steps, spans[r.Number], b)
				}
			}
			if last := all.updates[len(all.updates)-1]; math.Abs(last.Finished-last.Started-float64(last.Steps<<last.Client)/16) > 1e-6 {
				t.Errorf("%s: the last round's %d steps take %g s", local, last.Steps, last.Finished-last.Started)
			}
		}
	}
}

// overlappingLine is a line that could follow local.overlap: auto.
type overlappingLine struct{ *line }

func (p overlappingLine) Describe() *problem.Description {
	d := p.line.Describe()
	d.CanOverlap = true
	return d
}

// loadOverlap returns the config of four machines whose steps take a second, and whose transfers two latencies.
func loadOverlap(t *testing.T, latency string, sets ...string) config.Config {
	t.Helper()
	clients := "clients={count: 4, speed: {kind: fixed, median: 16s}, link: {latency: " + latency + "}}"
	return loadLine(t, slices.Concat(pooledLine, []string{clients, "local.overlap=auto", "stop.steps=640"}, sets)...)
}

func TestAutoOverlapFollowsTheTransfers(t *testing.T) {
	for latency, want := range map[string]struct {
		overlap int
		seconds float64
	}{
		"0.5s": {0, 10 * 17},     // a fast link
		"2.5s": {5, 10*16 + 2*5}, // hidden from the second round on
		"6s":   {8, 10*28 - 8*8}, // at most half a round
	} {
		p := newLine(1, 1, 1, 1)
		result, err := runProblem(t.Context(), loadOverlap(t, latency), Options{}, problem.Problem[float64](overlappingLine{p}))
		if s := result.Summary; err != nil || s.VirtualSeconds != want.seconds || s.OverlappedSteps != uint64(4*8*want.overlap) {
			t.Errorf("%s: %d overlapped steps in %g s, want %+v: %v", latency, s.OverlappedSteps, s.VirtualSeconds, want, err)
		}
		for _, r := range p.rounds {
			if isInner := r.Number > 1 && r.Number < 10; isInner && r.Overlap != want.overlap || !isInner && r.Overlap != 0 {
				t.Errorf("%s: round %d is followed by %d steps", latency, r.Number, r.Overlap)
			}
		}
	}
	result, err := runProblem(t.Context(), loadOverlap(t, "2.5s"), Options{}, problem.Problem[float64](newLine(1, 1, 1, 1)))
	if s := result.Summary; err != nil || s.VirtualSeconds != 10*21 || s.OverlappedSteps != 0 {
		t.Errorf("a problem that cannot overlap takes %g s: %v", s.VirtualSeconds, err)
	}
}

// Four machines lose if they train for less than half of the time. The advice must end that.
func TestCostlyTransfersAreToldOfEarly(t *testing.T) {
	run := func(latency string, sets ...string) (warning string, version uint64) {
		newest := uint64(0)
		opt := Options{
			Progress: func(p Progress) { newest = p.Row.Version },
			Warn:     func(err error) { warning, version = warning+err.Error(), newest+1 },
		}
		p := problem.Problem[float64](overlappingLine{newLine(1, 1, 1, 1)})
		_, err := runProblem(t.Context(), loadOverlap(t, latency, sets...), opt, p)
		if err != nil {
			t.Fatal(err)
		}
		return warning, version
	}
	if warning, version := run("13s"); version != 3 || !strings.Contains(warning, "raise local.steps_by_speed to 52, or") {
		t.Errorf("at version %d: %q", version, warning)
	}
	if warning, _ := run("11s", "local.overlap=0"); !strings.Contains(warning, "and set local.overlap: auto") {
		t.Errorf("without overlap: %q", warning)
	}
	for _, sets := range [][]string{
		{"clients.link.latency=11s"},
		{"local.steps_by_speed=52", "clients.speed.median=52s", "stop.steps=2000"},
	} {
		if warning, _ := run("13s", sets...); warning != "" {
			t.Errorf("%v: %s", sets, warning)
		}
	}
}

func TestPooledRunResumesAtEveryVersion(t *testing.T) {
	cfg := loadOverlap(t, "2.5s", "clients.speed={kind: uniform, median: 16s}", "clients.dropout=0.1", "stop.steps=300")
	run := func(ctx context.Context, opt Options) (Result, error) {
		return runProblem(ctx, cfg, opt, problem.Problem[float64](overlappingLine{newLine(1, 1, 1, 1)}))
	}
	want, err := run(t.Context(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	for events := 20; events < int(want.Summary.Extra["events"]); events += 3 {
		opt := Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint.bin"), eventsPerCheckpoint: events}
		ctx, cancel := context.WithCancel(t.Context())
		opt.Progress = func(p Progress) {
			if p.Row.Version == uint64(1+events%5) {
				cancel()
			}
		}
		_, err := run(ctx, opt)
		if cancel(); err != nil && !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		opt.Resume, opt.Progress = true, nil
		got, err := run(t.Context(), opt)
		if a, b := got.Summary, want.Summary; err != nil || a.ModelDigest != b.ModelDigest || a.VirtualSeconds != b.VirtualSeconds {
			t.Errorf("every %d events: %v after %g s, want %v after %g s: %v",
				events, a.Theta, a.VirtualSeconds, b.Theta, b.VirtualSeconds, err)
		}
	}
}

// sparseLine reports samples only from a given round on.
type sparseLine struct {
	*line
	firstRound uint64
}

func (p sparseLine) Operator() problem.Operator[float64] { return p }

func (p sparseLine) Work(ctx context.Context, r problem.Round, x, delta []float64) (problem.Report, error) {
	report, err := p.line.Work(ctx, r, x, delta)
	if r.Number < p.firstRound {
		report.Samples = 0
	}
	return report, err
}

func TestARunWithoutAnyWeightFails(t *testing.T) {
	cfg := loadLine(t, "clients.count=2", "aggregate.weights=samples", "stop.versions=6")
	run := func(cfg config.Config, firstRound uint64) (warnings string, err error) {
		opt := Options{Warn: func(err error) { warnings += err.Error() }}
		_, err = runProblem(t.Context(), cfg, opt, problem.Problem[float64](sparseLine{newLine(1, 1), firstRound}))
		return warnings, err
	}
	const cause = "no round has reported any"
	if warnings, err := run(cfg, 100); err == nil || !strings.Contains(err.Error(), cause) || !strings.Contains(warnings, cause) {
		t.Errorf("no samples: %v, after the warnings %q", err, warnings)
	}
	if warnings, err := run(cfg.UnderRules(ledger.RulesV8), 100); err != nil || !strings.Contains(warnings, cause) {
		t.Errorf("a run of 0.7.0: %v, after the warnings %q", err, warnings)
	}
	if _, err := run(cfg, 6); err != nil {
		t.Errorf("samples in the last round: %v", err)
	}
}

func TestClassesFollowTheTimeOfAStep(t *testing.T) {
	sets := []string{"clients.durations=[8, 4, 1, 2]", "local={steps_by_speed: 16}", "stop.versions=3"}
	s := runLine(t, newLine(1, 1, 1, 1), Options{}, sets...).Summary
	var shares []float64
	for _, class := range s.Bias.Classes {
		shares = append(shares, math.Round(30*class.Share))
	}
	if want := []float64{16, 8, 4, 2}; !slices.Equal(shares, want) {
		t.Errorf("the classes have %v of 30 steps, want %v", shares, want)
	}
}
