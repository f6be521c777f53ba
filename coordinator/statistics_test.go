package coordinator

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/internal/suite"
	"weir/kind"
	"weir/problem"
	"weir/record"
	"weir/simulate"
)

// normalised is a problem with a running variance, which starts at 1. Client i has the variance
// (i+1)/1000. A round that starts from a negative variance fails the run.
type normalised struct{}

const normalisedWeights = 48

func init() {
	problem.Kinds.Add(kind.Kind[problem.Config]{Name: "normalised", Doc: "for tests of statistics", Default: normalised{}})
}

func (normalised) Float64() bool               { return true }
func (normalised) Measures() []problem.Measure { return []problem.Measure{{Name: "variance"}} }

func (normalised) Open(context.Context, problem.Run) (any, error) { return normalised{}, nil }
func (normalised) Operator() problem.Operator[float64]            { return normalised{} }

func (normalised) Describe() *problem.Description {
	return &problem.Description{Dim: normalisedWeights + 1, Samples: []int{1, 2, 3, 4, 5, 6}, Tensors: []problem.Tensor{
		{Name: "w", Shape: []int{normalisedWeights}},
		{Name: "running_var", Shape: []int{1}, At: normalisedWeights, Role: problem.Mean},
	}}
}

func (normalised) Start(x []float64) error {
	clear(x)
	x[normalisedWeights] = 1
	return nil
}

func (normalised) Work(_ context.Context, r problem.Round, x, delta []float64) (problem.Report, error) {
	variance := x[normalisedWeights]
	if variance < 0 {
		return problem.Report{}, fmt.Errorf("version %d has the variance %v", r.Version, variance)
	}
	random := rand.New(rand.NewPCG(r.Seed, 0))
	for i := range normalisedWeights {
		delta[i] = (x[i] - random.NormFloat64()) / 2
	}
	delta[normalisedWeights] = 0.9 * (variance - float64(r.Client+1)/1000)
	return problem.Report{Loss: 1, Steps: 1, Samples: 1}, nil
}

func (normalised) Evaluate(_ context.Context, x []float64, _ problem.Each) (problem.Metrics, error) {
	return problem.Metrics{{Name: "variance", Value: x[normalisedWeights]}}, nil
}

const withStatistics = `
seed: 11
problem: {kind: normalised}
clients: {count: 6, concurrency: 6, durations: [0.31, 0.5, 0.71, 1.1, 1.3, 2.9]}
stop: {versions: 40}
evaluate: {every: 10}
`

// A variance stays positive and ends among those of the clients. Simulator, resumed simulator and a
// cluster whose leader dies have the same bits.
func TestStatisticsInSimulatorAndCluster_Long(t *testing.T) {
	suite.Long(t)
	for _, c := range []struct {
		sets  []string
		exact bool // the cluster repeats the simulator; with a pipeline it starts from other versions
	}{
		{nil, true},
		{
			[]string{"aggregate={kind: fedbuff, size: 2}", "staleness.cutoff=2", "compress={kind: topk, density: 0.2, feedback: econtrol}"},
			true,
		},
		{[]string{"aggregate={kind: fedasync}", "compress={kind: topk, density: 0.2, feedback: ec}", "staleness.max=5"}, true},
		{[]string{"aggregate={kind: fedfix, window: 700ms}", "outer={kind: nesterov}", "compress.down={kind: quant}"}, true},
		{[]string{"aggregate={kind: co2}", "local.start=predicted", "outer={kind: co2, momentum: 0.5}"}, false},
	} {
		t.Run(fmt.Sprint(c.sets), func(t *testing.T) {
			cfg, dir := loadConfig(t, withStatistics, c.sets...), filepath.Join(t.TempDir(), "sim")
			rec, err := record.Create(dir, cfg.YAML())
			if err != nil {
				t.Fatal(err)
			}
			result, err := simulate.Run(context.Background(), cfg, simulate.Options{Rows: rec})
			if err := errors.Join(err, rec.Close()); err != nil {
				t.Fatal(err)
			}
			if v := result.Model.X64[normalisedWeights]; v < 0.001 || v > 0.006 {
				t.Errorf("the variance ends at %v; the clients have 0.001 to 0.006", v)
			}
			shorter := loadConfig(t, withStatistics, append(c.sets, "stop.versions=7")...)
			if got := resumedDigest(t, shorter, cfg); got != result.Summary.ModelDigest {
				t.Errorf("a resumed run ends with the model %.12s, not %.12s", got, result.Summary.ModelDigest)
			}
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, cfg, 3)
				l.begin(map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}})
				for _, id := range l.ids {
					time.Sleep(700 * time.Millisecond)
					l.kill(id)
					time.Sleep(300 * time.Millisecond)
					l.startNode(id)
				}
				l.end()
				if c.exact {
					agree(t, l, dir, result.Summary)
				} else if got := l.summary(l.ids[0]); got.Versions != 40 || got.Updates.Refused > 0 {
					t.Errorf("%d versions, %+v", got.Versions, got.Updates)
				}
			})
		})
	}
}

// resumedDigest simulates first, resumes it as whole, and returns the digest of the model.
func resumedDigest(t *testing.T, first, whole config.Config) string {
	t.Helper()
	opt := simulate.Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint.bin")}
	if _, err := simulate.Run(context.Background(), first, opt); err != nil {
		t.Fatal(err)
	}
	opt.Resume = true
	result, err := simulate.Run(context.Background(), whole, opt)
	if err != nil {
		t.Fatal(err)
	}
	return result.Summary.ModelDigest
}
