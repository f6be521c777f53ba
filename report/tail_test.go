package report

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/config"
	"weir/internal/suite"
	"weir/problem"
	"weir/record"
	"weir/simulate"
)

// simulateWith records a run of a linear model.
func simulateWith(t *testing.T, sets ...string) *record.Loaded {
	t.Helper()
	cfg, err := config.New(append([]string{"problem.model.kind=logistic", "local={steps: 2, batch: 8}"}, sets...)...)
	must(t, err)
	folder, err := record.Create(filepath.Join(t.TempDir(), "run"), cfg.WrittenForSimulation())
	must(t, err)
	result, err := simulate.Run(t.Context(), cfg, simulate.Options{Rows: folder, Machine: problem.Machine{Shared: &sharedDataSets}})
	must(t, err)
	must(t, folder.Finish(result.Summary, result.Model))
	l, err := record.Open(folder.Dir)
	must(t, err)
	return l
}

// writeSmallTable writes a table of three classes, on which an evaluation takes microseconds.
func writeSmallTable(t *testing.T) string {
	t.Helper()
	r, text := rand.New(rand.NewPCG(1, 1)), []byte("a,b,c,label\n")
	for i := range 360 {
		x := []float64{r.NormFloat64(), r.NormFloat64(), r.NormFloat64()}
		x[i%3] += 2.5
		text = fmt.Appendf(text, "%.3f,%.3f,%.3f,%d\n", x[0], x[1], x[2], i%3)
	}
	path := filepath.Join(t.TempDir(), "table.csv")
	must(t, os.WriteFile(path, text, 0o600))
	return path
}

var sharedDataSets sync.Map

func TestTailMeanCoversTheSameTimeOfEveryRun(t *testing.T) {
	ramp := func(name string, cycle float64, versions int) *record.Loaded { // the accuracy is the time / 100
		var values []float64
		for v := range versions + 1 {
			values = append(values, cycle*float64(v)/100)
		}
		return scripted(t, name, cycle, values...)
	}
	stopped := ramp("stopped", 1, 20)
	stopped.Summary.StoppedBy = "interrupt"
	c, err := Compare([]*record.Loaded{ramp("few", 12.5, 4), ramp("many", 1, 50), ramp("longer", 3, 30), stopped}, nil)
	must(t, err)
	for _, p := range c.Pools {
		if got := p.Figures["tail_mean"]; (got.N == 0) != (p.Label == "stopped") || math.Abs(got.Mean-0.45) > 1e-9 {
			t.Errorf("%s: %v over %+v, want 0.45", p.Label, got, c.Tail)
		}
	}
}

// In random environments, neither evaluate.every, nor the unit of time, nor the order of the runs reverses a verdict.
func TestVerdictsAreNeverReversed_Long(t *testing.T) {
	suite.Long(t)
	policies := []string{"{kind: fedavg}", "{kind: fedbuff, size: 2}", "{kind: fedbuff, size: 4}", "{kind: fedfix}", "{kind: adaptive}"}
	type variant struct {
		every string
		unit  time.Duration
	}
	variants := []variant{{"5", time.Second}, {"7m", time.Minute}}
	seeds := 3
	if suite.IsFull() {
		seeds = 5
		variants = append(variants,
			variant{"5", time.Millisecond}, variant{"1", time.Second}, variant{"13", time.Second}, variant{"2s", time.Second})
	}
	table := writeSmallTable(t)
	cells, verdicts, reversedByLateMean := 0, 0, 0
	for env := range suite.Repeats(1, 24) {
		r := rand.New(rand.NewPCG(suite.Seed(), uint64(env)))
		pair, rates := r.Perm(len(policies))[:2], []float64{0.02 + 0.1*r.Float64(), 0.02 + 0.1*r.Float64()}
		base := []string{"clients={count: 12, concurrency: 4}", fmt.Sprint("problem.partition.alpha=", 0.3+3*r.Float64())}
		spread, length := 0.1+0.6*r.Float64(), 30+r.IntN(30)
		if env%6 < 2 { // few versions against many, on smooth curves that lie close together
			pair, rates[1], spread = []int{0, 1}, rates[0]*(0.12+0.1*r.Float64()), 0.2
			base = []string{"clients={count: 12, concurrency: 10}", "problem.partition={kind: iid}", "staleness.kind=constant"}
		}
		winners, lateWinners := map[string]variant{}, map[string]bool{}
		for _, v := range variants {
			stop := []string{
				fmt.Sprintf("stop={versions: 0, time: %v}", time.Duration(length)*v.unit), fmt.Sprint("stop.versions=", length),
				fmt.Sprintf("stop={versions: 0, rounds: %d}", length/3), "stop={versions: 400, target: {metric: loss, value: 0.6}}",
			}[max(0, env%6-2)]
			var runs []*record.Loaded
			for i := range 2 * seeds {
				runs = append(runs, simulateWith(t, append(base, stop, "problem.dataset=csv:"+table,
					fmt.Sprint("name=p", i%2), fmt.Sprint("seed=", 1+i/2),
					"aggregate="+policies[pair[i%2]], fmt.Sprint("local.lr=", rates[i%2]), "evaluate.every="+v.every,
					fmt.Sprintf("clients.speed={kind: uniform, spread: %f, median: %v}", spread, v.unit))...))
			}
			for range 3 {
				r.Shuffle(len(runs), func(i, j int) { runs[i], runs[j] = runs[j], runs[i] })
				c, err := Compare(runs, cmp.Or(commonTarget(wrapRuns(runs)), &Target{"loss", math.NaN()}))
				must(t, err)
				if cells++; c.leadOverRunnerUp != nil && c.leadOverRunnerUp.describeDoubt() == "" {
					winners[c.leadOverRunnerUp.bestLabel], verdicts = v, verdicts+1
				}
				late, _ := c.measureLead("late_mean", 1, func(r *ComparedRun) boundedValue { return boundedValue{value: r.lateMean} })
				if late != nil && !late.difference.isInsignificant() && c.Target == nil {
					lateWinners[late.bestLabel] = true
				}
			}
		}
		if reversedByLateMean += len(lateWinners) / 2; len(winners) > 1 {
			t.Errorf("environment %d has two winners: %v", env, winners)
		}
	}
	t.Logf("%d cells, %d with a verdict; the late mean is reversed in %d environments", cells, verdicts, reversedByLateMean)
	if suite.IsFull() && verdicts < cells/4 {
		t.Error("too few verdicts to show anything")
	}
}

// Both runs have one curve. Straight lines between rare evaluations lie below it.
func TestRareEvaluationsMakeNoWinner(t *testing.T) {
	var runs []*record.Loaded
	for seed := range uint64(3) {
		skipped := math.NaN()
		for _, l := range []*record.Loaded{
			scripted(t, "often", 1, 0, .1, .7, .8, .8, .8), scripted(t, "rarely", 1, 0, .1, skipped, skipped, skipped, .8),
		} {
			l.Summary.Seed, runs = seed, append(runs, l)
		}
	}
	c, err := Compare(runs, nil)
	must(t, err)
	if got := summariseComparison(wrapRuns(runs), c)[0]; !strings.Contains(got, "too far apart") {
		t.Error(got)
	}
}

func TestEmptyColumnsAreOmitted(t *testing.T) {
	if got := NodeTable([]record.Node{{Name: "a", SyncSeconds: 1}, {Name: "b"}}); !slices.Equal(got[0], []string{"node", "disk write"}) {
		t.Error(got)
	}
}
