package simulate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/internal/finding"
	"weir/internal/semantics"
	"weir/internal/suite"
	"weir/record"
)

// scriptPlan is a script on some machines, with the defaults of weir run. Its times are in steps of the fastest machine.
type scriptPlan struct {
	script
	StepTimes          []float64
	Cost               float64 // of a round
	StallFrom, StallTo float64 // of FaultyClient
	IsCompressed       bool    // which weir run chooses only for larger models
}

// planStepSeconds keeps every stall shorter than a lease.
const planStepSeconds = 0.005

func (p scriptPlan) load(t *testing.T) config.Config {
	t.Helper()
	dir, machines := t.TempDir(), "seed: 0\nmachines:\n"
	for client, step := range p.StepTimes {
		stall, delay := "", p.Cost*planStepSeconds/2
		if client == p.FaultyClient && p.StallTo > 0 {
			stall = fmt.Sprintf("[%g, %g]", p.StallFrom*planStepSeconds, p.StallTo*planStepSeconds)
		}
		full := step * planStepSeconds * config.PreparedRoundSteps
		machines += fmt.Sprintf("- {rounds: [[%g, %g, %g, 0]], outages: [%s]}\n", delay, full, delay, stall)
	}
	run := "problem: {kind: script}\nstop: {versions: 10000}\n"
	run += fmt.Sprintf("clients: {count: %d, file: %s}\n", len(p.StepTimes), filepath.Join(dir, "machines.yaml"))
	if p.IsCompressed {
		run += "compress: {kind: lloyd, feedback: ec, beta: 0.5, down: {kind: lloyd}}\n"
	}
	for name, text := range map[string]string{"machines.yaml": machines, "run.yaml": run} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := config.Load(filepath.Join(dir, "run.yaml"), nil)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Problem.Config, cfg.Seed = p.script, p.Seed
	return cfg
}

func (p scriptPlan) run(t *testing.T) (record.Summary, *rows, error) {
	t.Helper()
	var all rows
	result, err := Run(t.Context(), p.load(t), Options{Rows: &all})
	return result.Summary, &all, err
}

// measureWorstLoss returns the highest loss of some runs of the script alone.
func (s script) measureWorstLoss(steps int) (worst float64) {
	p := s.open(1)
	for seed := range uint64(8) {
		worst = max(worst, p.trainAlone(steps, seed))
	}
	return worst
}

// findHighestRate returns the highest rate, within a quarter, with which the script alone reliably removes 90% of its loss.
func (s script) findHighestRate() float64 {
	p := s.open(1)
	target := s.Noise*s.Noise + (p.measureLoss(p.start)-s.Noise*s.Noise)/10
	for p.Rate = 2; p.Rate > 1e-3; p.Rate /= 1.25 {
		isBad := func(seed uint64) bool { return !(p.trainAlone(s.Steps, seed) < target) }
		if !slices.ContainsFunc([]uint64{0, 1, 2, 3, 4, 5, 6, 7}, isBad) {
			break
		}
	}
	return p.Rate
}

func pickOne[V any](random *rand.Rand, values ...V) V { return values[random.IntN(len(values))] }

func drawScriptPlan(seed uint64) (p scriptPlan) {
	r := rand.New(rand.NewPCG(seed, 146))
	p.script = script{
		Seed: seed, Inputs: pickOne(r, 8, 16, 32), Hidden: pickOne(r, 0, 0, 6), Batch: pickOne(r, 4, 8, 16),
		Steps: pickOne(r, 240, 600, 1200), Epochs: pickOne(r, 1, 3, 6), Noise: pickOne(r, 0.01, 0.1, 0.3),
		Optimiser: pickOne(r, "sgd", "momentum", "adam", "adam"), Schedule: pickOne(r, "constant", "cosine", "warm-up"),
	}
	p.Rate = p.findHighestRate() * pickOne(r, 1, 1, 0.5, 0.2, 0.05)
	p.StepTimes, p.Cost = slices.Repeat([]float64{1}, 2+r.IntN(7)), pickOne(r, 0.02, 0.2, 2, 8)
	if r.IntN(3) == 0 {
		for i := 1; i < len(p.StepTimes); i++ {
			p.StepTimes[i] = pickOne(r, 1.0, 1.5, 2, 4, 8)
		}
	}
	p.FaultyClient, p.FaultAt = r.IntN(len(p.StepTimes)), r.IntN(p.Steps)
	switch r.IntN(4) {
	case 0:
		p.Gradient = pickOne(r, 1e4, 1e6)
	case 1:
		p.Gradient = math.NaN()
	case 2:
		p.StallFrom = float64(p.FaultAt) / 4
		p.StallTo = p.StallFrom + float64(p.Steps)*pickOne(r, 0.1, 0.5, 1)
	}
	p.IsCompressed = r.IntN(2) == 0
	return p
}

// clearlyWorse is the factor beyond which the last steps' noise no longer explains a higher loss.
const clearlyWorse = 2

// check runs the plan, which must end about as well as its script alone with half of its steps, and accuse no sound machine.
func (p scriptPlan) check(t *testing.T) (record.Summary, *rows) {
	t.Helper()
	s, all, err := p.run(t)
	if err != nil {
		t.Fatalf("%v\n%+v", err, p)
	}
	limit := max(p.measureWorstLoss(p.Steps/2), p.measureWorstLoss(p.Steps))
	if loss := s.Metrics["val_loss"].Final; !(loss <= clearlyWorse*limit) {
		t.Errorf("the loss is %.3g, and alone %.3g; warnings %q\n%+v", loss, limit, s.Warnings, p)
	}
	for _, u := range all.updates {
		if u.Reason == "too large" && (u.Client != p.FaultyClient || p.Gradient == 0) {
			t.Errorf("round %d of the sound client %d is too large\n%+v", u.Seq, u.Client, p)
		}
	}
	return s, all
}

// knownMisses are plans that fail with compression, at rates near the highest that converges: docs/robustness.md#prepared-scripts.
// They are checked without it.
var knownMisses = []uint64{1014, 1066, 1197}

func checkScriptPlans(t *testing.T, first uint64, count int) {
	t.Helper()
	for i := range uint64(count) {
		t.Run(fmt.Sprint("plan ", first+i), func(t *testing.T) {
			p := drawScriptPlan(first + i)
			p.IsCompressed = p.IsCompressed && !slices.Contains(knownMisses, p.Seed)
			p.check(t)
		})
	}
}

func TestNoPlanRuinsAScript(t *testing.T) { checkScriptPlans(t, 0, 8) }

// WEIR_SEED chooses other plans.
func TestNoPlanRuinsAScript_Long(t *testing.T) {
	suite.Long(t)
	checkScriptPlans(t, 1000*suite.Seed(), suite.Repeats(200, 1000))
}

func newLinearPlan(machines int) scriptPlan {
	return scriptPlan{
		script: script{
			Seed: 1, Inputs: 16, Batch: 8, Steps: 600, Epochs: 1, Noise: 0.01, Optimiser: "sgd", Rate: 0.03, Schedule: "cosine",
		},
		StepTimes: slices.Repeat([]float64{1}, machines), Cost: 0.2,
	}
}

func hasFinding(s record.Summary, kind finding.Kind) bool { return finding.Set(s.Findings).Has(kind) }

// Of equal machines, client 0 arrives first, when its round has nothing to compare it with.
func TestAnOutlierIsLeftOutAndNamed(t *testing.T) {
	for _, machines := range []int{2, 4} {
		for _, client := range []int{0, machines - 1} {
			for _, isLasting := range []bool{false, true} {
				p := newLinearPlan(machines)
				p.Optimiser, p.Rate, p.Noise, p.Cost, p.IsCompressed = "momentum", 0.003, 0.1, 2, machines == 4
				p.Gradient, p.FaultyClient, p.FaultAt, p.IsFaultLasting = 1e4, client, 200, isLasting
				s, all := p.check(t)
				if !strings.Contains(strings.Join(s.Warnings, "\n"), fmt.Sprintf("client %d has sent an update far larger", client)) {
					t.Errorf("warnings %q\n%+v", s.Warnings, p)
				}
				count := func(reason string) int {
					return len(slices.DeleteFunc(slices.Clone(all.updates), func(u record.UpdateRow) bool { return u.Reason != reason }))
				}
				if count("round undone") > 2*(machines-1) || !isLasting && count("too large") > 1 {
					t.Errorf("%d updates are undone, and %d too large\n%+v", count("round undone"), count("too large"), p)
				}
			}
		}
	}
}

func TestAnOutdatedUpdateHasNoWeight(t *testing.T) {
	for _, end := range []float64{280, 1000} { // shortly before the last round, and after it
		p := newLinearPlan(3)
		p.FaultyClient, p.StallFrom, p.StallTo = 2, 2, end
		_, all := p.check(t)
		if !slices.ContainsFunc(all.updates, func(u record.UpdateRow) bool { return u.Reason == "too old" && u.Weight == 0 }) {
			t.Errorf("no update is too old\n%+v", p)
		}
	}
}

// undoExplosion runs a script whose raised rate explodes, and returns its loss divided by that of the script alone.
func undoExplosion(t *testing.T, seed uint64, isCompressed bool) float64 {
	t.Helper()
	p := newLinearPlan(8)
	p.Rate, p.Noise, p.Schedule, p.Steps, p.AcceptsRaisedRate = 0.15, 0.3, "constant", 2400, true
	p.Seed, p.IsCompressed = seed, isCompressed
	s, all, err := p.run(t)
	if err != nil || !hasFinding(s, finding.LoweredGain) {
		t.Errorf("the error is %v, and the warnings %q", err, s.Warnings)
	}
	// A linear model would also recover without the return.
	for i, u := range all.updates {
		next := slices.IndexFunc(all.updates[i:], func(n record.UpdateRow) bool { return n.Version > u.Version })
		if u.Reason == "round undone" && next > 0 && all.updates[i+next].Norm > 20*all.updates[len(all.updates)-1].Norm {
			t.Fatalf("after version %d, an update has the norm %.3g", u.Version, all.updates[i+next].Norm)
		}
	}
	return s.Metrics["val_loss"].Final / p.measureWorstLoss(p.Steps)
}

func TestAnExplosionIsUndone(t *testing.T) {
	var exact, compressed []float64
	for seed := uint64(1); seed <= 5; seed++ {
		exact, compressed = append(exact, undoExplosion(t, seed, false)), append(compressed, undoExplosion(t, seed, true))
	}
	if max(slices.Max(exact), slices.Max(compressed)) > clearlyWorse {
		t.Errorf("the losses are %.3g times those alone, and with compression %.3g times", exact, compressed)
	}
}

// A script that raises its own rate loses some rounds, but not its gain.
func TestAScriptMayChangeItsPace(t *testing.T) {
	p := newLinearPlan(4)
	p.Optimiser, p.Rate, p.RateJump, p.Steps, p.Noise = "adam", 1e-4, 100, 1200, 0.1
	if s, _ := p.check(t); len(s.Warnings) > 0 {
		t.Errorf("warnings %q", s.Warnings)
	}
}

func TestARuinedRunFails(t *testing.T) {
	for want, p := range map[string]script{
		"the updates keep growing": {Rate: 0.45, Epochs: 1},
		"val_loss has risen":       {Rate: 0.03, RateJump: 12, Epochs: 4},
	} {
		plan := newLinearPlan(2)
		plan.Rate, plan.RateJump, plan.Epochs, plan.Schedule, plan.Noise = p.Rate, p.RateJump, p.Epochs, "constant", 0.3
		s, _, err := plan.run(t)
		if _, hasDiverged := errors.AsType[*DivergedError](err); !hasDiverged || !strings.Contains(err.Error(), want) {
			t.Errorf("the run ends with the loss %.3g and the error %v, want %q", s.Metrics["val_loss"].Final, err, want)
		}
	}
}

func TestOlderRulesHaveNoGuard(t *testing.T) {
	p := newLinearPlan(3)
	p.Noise, p.Epochs, p.Gradient, p.FaultAt = 0.3, 3, 1e7, 580
	result, err := Run(t.Context(), p.load(t).UnderRules(semantics.Release090), Options{})
	if loss := result.Summary.Metrics["val_loss"].Final; err != nil || loss < 100 {
		t.Errorf("the loss is %.3g, and the error %v", loss, err)
	}
}

func TestMachinesWithTheSameBatchesEndTheRun(t *testing.T) {
	p := newLinearPlan(3)
	p.FirstBatches = 7
	if _, err := Run(t.Context(), p.load(t), Options{}); err == nil || !strings.Contains(err.Error(), "give the model the same inputs") {
		t.Errorf("the error is %v", err)
	}
	if _, err := Run(t.Context(), p.load(t).UnderRules(semantics.Release090), Options{}); err != nil {
		t.Errorf("under older rules: %v", err)
	}
}

// The guard's state and the good version are part of a checkpoint.
func TestAGuardedRunResumesExactly(t *testing.T) {
	p := newLinearPlan(8)
	p.Rate, p.Noise, p.Schedule, p.AcceptsRaisedRate = 0.15, 0.3, "constant", true
	p.Gradient, p.FaultAt, p.IsFaultLasting = 1e4, 500, true // a single fault would recur in each process
	want, _, err := p.run(t)
	if err != nil || !hasFinding(want, finding.LoweredGain) {
		t.Fatal(err, want.Warnings)
	}
	opt := Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint")}
	for ; ; opt.Resume = true {
		ctx, cancel := context.WithCancel(t.Context())
		opt.Progress = func(p Progress) {
			if p.Row.Version > 0 {
				cancel()
			}
		}
		got, err := Run(ctx, p.load(t), opt)
		if cancel(); errors.Is(err, context.Canceled) {
			continue
		}
		if err != nil || got.Summary.ModelDigest != want.ModelDigest {
			t.Errorf("another model after %d versions, and not %d: %v", got.Summary.Versions, want.Versions, err)
		}
		return
	}
}

// With a half round of overlap, these scripts' momentum builds up an oscillation.
func TestOverlapEndsWhenTheVersionsSwing(t *testing.T) {
	for _, seed := range []uint64{1267, 1301, 1389} {
		p := drawScriptPlan(seed)
		p.IsCompressed = false
		p.check(t)
	}
}

// With whole error feedback in either direction, these scripts end at many times their loss.
func TestTheCodecsErrorIsNotCorrectedTwice(t *testing.T) {
	for _, seed := range []uint64{78028, 78033, 78073, 78110} {
		p := drawScriptPlan(seed)
		p.IsCompressed = true
		p.check(t)
	}
}

func TestASpikeThatAdamHidesIsLeftOut(t *testing.T) {
	p := newLinearPlan(2)
	p.Optimiser, p.Schedule, p.Noise, p.Steps, p.Gradient, p.FaultAt = "adam", "constant", 0.1, 240, 1e4, 200
	if s, _ := p.check(t); !hasFinding(s, finding.OutlierUpdate) {
		t.Errorf("warnings %q", s.Warnings)
	}
}
