package simulate

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/problem"
)

// reporting stands in for a trainer: it is a built-in problem whose rounds report other sample counts.
type reporting struct {
	problem.Problem[float32]
	countSamples func(problem.Round) int
}

func (p reporting) Operator() problem.Operator[float32] {
	return reportingWork{p.Problem.Operator(), p.countSamples}
}

type reportingWork struct {
	problem.Operator[float32]
	countSamples func(problem.Round) int
}

func (o reportingWork) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	samples := o.countSamples(r)
	if err := ctx.Err(); err != nil {
		return problem.Report{}, err
	}
	report, err := o.Operator.Work(ctx, r, x, delta)
	report.Samples = samples
	return report, err
}

func countUnequalSamples(r problem.Round) int { return []int{10, 100, 370}[(r.Client+int(r.Number))%3] }

func runReporting(ctx context.Context, t *testing.T, opt Options, count func(problem.Round) int, sets ...string) (Result, error) {
	t.Helper()
	cfg := load(t, "small.yaml", append(sets, "problem={kind: program, command: [train]}")...)
	return runProblem(ctx, cfg, opt, reporting{opened(t, load(t, "small.yaml")), count})
}

var reportedCases = [][]string{
	{"aggregate.kind=fedavg", "aggregate.weights=share", "aggregate.quorum=0.5"},
	{"aggregate.kind=fedasync", "staleness.cutoff=3", "compress={kind: topk, density: 0.1}"},
	{"aggregate={kind: fedbuff, size: 3}", "compress={kind: topk, density: 0.1}", "clients.dropout=0.3"},
}

var equalOrBothNaN = cmp.Comparer(func(a, b float64) bool { return a == b || math.IsNaN(a) && math.IsNaN(b) })

func TestReportedSamplesSetTheDuration(t *testing.T) {
	all := &rows{}
	if _, err := runReporting(t.Context(), t, Options{Rows: all}, countUnequalSamples,
		"aggregate.kind=fedasync", "clients.speed={kind: fixed, median: 2s, samples: 100}"); err != nil {
		t.Fatal(err)
	}
	staleness, rounds := map[int]float64{}, map[int]float64{}
	for _, u := range all.updates {
		if took, want := u.Finished-u.Started, float64(u.Samples)/50; math.Abs(took-want) > 1e-6 {
			t.Errorf("%d samples took %g s, want %g s", u.Samples, took, want)
		}
		staleness[u.Samples] += float64(u.Staleness)
		rounds[u.Samples]++
	}
	if short, long := staleness[10]/rounds[10], staleness[370]/rounds[370]; !(long > 3*short) {
		t.Errorf("mean staleness is %g for short rounds and %g for long ones", short, long)
	}
}

// Training ahead leaves no trace, even of rounds that are cancelled or whose client drops out.
func TestReportedReferenceWorkloadChangesNothing(t *testing.T) {
	for _, sets := range reportedCases {
		t.Run(sets[0], func(t *testing.T) {
			var digests []string
			for _, workload := range []string{"clients.speed.samples=0", "clients.speed.samples=100"} {
				result, err := runReporting(t.Context(), t, Options{}, func(problem.Round) int { return 100 },
					slices.Concat(sets, []string{workload, "aggregate.weights=identical"})...)
				if err != nil {
					t.Fatal(err)
				}
				digests = append(digests, result.Summary.ModelDigest)
			}
			if digests[0] != digests[1] {
				t.Errorf("the digests without and with a workload are %v", digests)
			}
		})
	}
}

func TestReportedRunResumesInTheMiddleOfARound(t *testing.T) {
	for _, sets := range reportedCases {
		t.Run(sets[0], func(t *testing.T) {
			sets := append(slices.Clone(sets), "clients.speed.samples=100")
			whole, broken := &rows{}, &rows{}
			want, err := runReporting(t.Context(), t, Options{Rows: whole}, countUnequalSamples, sets...)
			if err != nil {
				t.Fatal(err)
			}
			opt := Options{Rows: broken, Checkpoint: filepath.Join(t.TempDir(), "checkpoint.bin")}
			var got Result
			for err = context.Canceled; errors.Is(err, context.Canceled); opt.Resume = true {
				ctx, cancel := context.WithCancel(t.Context())
				var rounds atomic.Int32
				got, err = runReporting(ctx, t, opt, func(r problem.Round) int {
					if rounds.Add(1) == 25 {
						cancel()
					}
					return countUnequalSamples(r)
				}, sets...)
				cancel()
				if !opt.Resume && err == nil {
					t.Fatal("the run was never interrupted")
				}
			}
			if err != nil || got.Summary.ModelDigest != want.Summary.ModelDigest {
				t.Errorf("the resumed run has digest %s, want %s: %v", got.Summary.ModelDigest, want.Summary.ModelDigest, err)
			}
			if diff := cmp.Diff(whole.updates, broken.updates, equalOrBothNaN); diff != "" {
				t.Errorf("updates: -whole +resumed:\n%s", diff)
			}
		})
	}
}
