// Package none is a problem without training, for benchmarking and testing the rest of the system.
package none

import (
	"context"
	"slices"

	"weir/kind"
	"weir/problem"
)

// Config holds the settings of the problem kind none.
type Config struct {
	Dim int `yaml:"dim" range:"[0,2147483647]" doc:"model size: number of parameters in each update"`
}

func init() {
	problem.Kinds.Add(kind.Kind[problem.Config]{
		Name: "none",
		Doc:  "benchmark without training: clients send random noise, to measure weir's own overhead", Default: Config{},
	})
}

// Open implements problem.Config.
func (c Config) Open(_ context.Context, r problem.Run) (any, error) {
	return New(r.Clients, c.Dim), nil
}

// Float64 implements problem.Config.
func (Config) Float64() bool { return false }

// Measures implements problem.Config: there is nothing to measure.
func (Config) Measures() []problem.Measure { return nil }

// Problem is a problem whose clients send noise.
type Problem struct{ problem.Description }

// New returns a problem with the given numbers of clients and parameters. All clients have equal
// weight.
func New(clients, dim int) *Problem {
	return &Problem{problem.Description{Dim: dim, Samples: slices.Repeat([]int{1}, clients)}}
}

// Start writes zeros.
func (p *Problem) Start(x []float32) error {
	clear(x)
	return nil
}

// Operator returns an operator that draws noise.
func (p *Problem) Operator() problem.Operator[float32] { return noiseOperator{} }

// Evaluate measures nothing.
func (p *Problem) Evaluate(context.Context, []float32, problem.Each) (problem.Metrics, error) {
	return nil, nil
}

type noiseOperator struct{}

// Work fills delta with noise instead of training.
func (noiseOperator) Work(_ context.Context, r problem.Round, _, delta []float32) (problem.Report, error) {
	Noise(delta, r.Seed)
	return problem.Report{Steps: 1, Samples: 1}, nil
}

// Noise fills x with pseudo-random numbers in [-1, 1] that depend only on the seed (splitmix64,
// Steele et al. 2014).
func Noise(x []float32, seed uint64) {
	for i := range x {
		seed += 0x9e3779b97f4a7c15
		h := (seed ^ seed>>30) * 0xbf58476d1ce4e5b9
		h = (h ^ h>>27) * 0x94d049bb133111eb
		x[i] = float32(int32(h>>32)) * (1.0 / (1 << 31))
	}
}
