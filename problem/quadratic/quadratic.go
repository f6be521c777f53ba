// Package quadratic is a problem with known solutions. Client i of n minimises
//
//	f_i(x) = 1/2 (x - c_i)^T A_i (x - c_i),    x in R^d,
//
// in float64, by deterministic full gradient steps. Tests use it to compare the bias of a policy
// with the bias that theory predicts.
package quadratic

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"gonum.org/v1/gonum/floats"
	"gonum.org/v1/gonum/mat"

	"weir/kind"
	"weir/problem"
)

// Problem is a quadratic problem. It implements problem.Problem[float64].
type Problem struct {
	problem.Description // Optimum minimises sum_i p_i f_i; nil if the minimiser is not unique

	initialModel  []float64
	hessians      []*mat.SymDense // symmetric part of each A_i, which defines the same f_i
	centres       [][]float64
	clientWeights []float64 // client weights p_i

	learningRate problem.LearningRate
	localSteps   float64
}

// Config holds the settings of the problem kind quadratic.
type Config struct {
	// File contains {"A": n matrices d x d, "c": n vectors, "theta0": d numbers}, and optionally
	// "samples", n whole numbers: the clients' weights.
	File kind.Path `yaml:"file" example:"problem.json" doc:"problem file: JSON with the matrices A, the centres c and the initial model theta0"`
}

func init() {
	problem.Kinds.Add(kind.Kind[problem.Config]{
		Name: "quadratic", Doc: "quadratic objective for each client, with a known optimum", Default: Config{},
		Uses: problem.StepKeys,
	})
}

// Check implements kind.Checker.
func (c Config) Check() kind.Faults {
	if c.File == "" {
		return kind.Faults{{Key: "file", Err: errors.New("kind quadratic needs a JSON file with A, c and theta0")}}
	}
	return nil
}

// Files implements problem.Reads.
func (c Config) Files() []string { return []string{string(c.File)} }

// Float64 implements problem.Config.
func (Config) Float64() bool { return true }

// Measures implements problem.Config.
func (Config) Measures() []problem.Measure {
	return []problem.Measure{{Name: "loss", Range: "(,)"}, {Name: "grad_norm"}}
}

// Open implements problem.Config.
func (c Config) Open(_ context.Context, r problem.Run) (any, error) {
	q, err := readProblemFile(string(c.File))
	if err != nil {
		return nil, problem.Fault("problem.file", "%w", err)
	}
	if n := len(q.A); n != r.Clients {
		return nil, problem.Fault("clients.count", "must be %d, the number of clients in %s", n, c.File)
	}
	l := r.Local
	for _, unused := range []struct {
		key   string
		value float64
	}{{"local.momentum", l.Momentum}, {"local.weight_decay", l.WeightDecay}, {"local.clip", l.Clip}, {"local.prox", l.Prox}} {
		if unused.value != 0 {
			return nil, problem.Fault(unused.key, "a quadratic problem supports only plain gradient descent: must be 0")
		}
	}
	p := newProblem(q)
	p.learningRate, p.localSteps = r.LearningRate(), max(float64(l.Steps), l.Epochs)
	return p, nil
}

func newProblem(q *problemFile) *Problem {
	n, d := len(q.A), len(q.Theta0)
	p := &Problem{
		Description:  problem.Description{Dim: d, Samples: q.Samples},
		initialModel: q.Theta0, centres: q.C, clientWeights: make([]float64, n),
	}
	if p.Samples == nil {
		p.Samples = slices.Repeat([]int{1}, n)
	}
	total := 0
	for _, s := range p.Samples {
		total += s
	}
	for i, rows := range q.A {
		p.clientWeights[i] = float64(p.Samples[i]) / float64(total)
		a := mat.NewSymDense(d, nil)
		for j := range d {
			for k := j; k < d; k++ {
				a.SetSym(j, k, (rows[j][k]+rows[k][j])/2)
			}
		}
		p.hessians = append(p.hessians, a)
	}
	p.Optimum = p.solveOptimum()
	return p
}

// solveOptimum returns the x with sum_i p_i A_i (x - c_i) = 0, or nil when the sum of p_i A_i is
// not positive definite.
func (p *Problem) solveOptimum() []float64 {
	d := p.Dim
	h, b := mat.NewSymDense(d, nil), mat.NewVecDense(d, nil)
	for i, a := range p.hessians {
		var scaled mat.SymDense
		scaled.ScaleSym(p.clientWeights[i], a)
		h.AddSym(h, &scaled)
		var ac mat.VecDense
		ac.MulVec(&scaled, mat.NewVecDense(d, p.centres[i]))
		b.AddVec(b, &ac)
	}
	var factor mat.Cholesky
	x := mat.NewVecDense(d, nil)
	if !factor.Factorize(h) || factor.SolveVecTo(x, b) != nil {
		return nil
	}
	return x.RawVector().Data
}

// Start writes theta0 into x.
func (p *Problem) Start(x []float64) error {
	copy(x, p.initialModel)
	return nil
}

// Evaluate measures the global objective: loss, grad_norm, and x_star_distance = ||x - x*||_2 if
// the optimum x* is unique.
func (p *Problem) Evaluate(_ context.Context, x []float64, _ problem.Each) (problem.Metrics, error) {
	d := len(x)
	loss := 0.0
	full, g, shifted := make([]float64, d), make([]float64, d), make([]float64, d)
	for i := range p.hessians {
		loss += p.clientWeights[i] * p.gradient(i, x, g, shifted)
		floats.AddScaled(full, p.clientWeights[i], g)
	}
	metrics := problem.Metrics{{Name: "loss", Value: loss}, {Name: "grad_norm", Value: floats.Norm(full, 2)}}
	if p.Optimum != nil {
		metrics = append(metrics, problem.Metric{Name: "x_star_distance", Value: floats.Distance(x, p.Optimum, 2)})
	}
	return metrics, nil
}

// gradient writes A_i (x - c_i) into g and returns f_i(x). It writes x - c_i into shifted.
func (p *Problem) gradient(client int, x, g, shifted []float64) float64 {
	floats.SubTo(shifted, x, p.centres[client])
	into := mat.NewVecDense(len(g), g)
	into.MulVec(p.hessians[client], mat.NewVecDense(len(shifted), shifted))
	return floats.Dot(shifted, g) / 2
}

// Operator returns a new operator.
func (p *Problem) Operator() problem.Operator[float64] {
	return &operator{p, make([]float64, p.Dim), make([]float64, p.Dim)}
}

type operator struct {
	problem                *Problem
	grad, offsetFromCentre []float64
}

// Work takes gradient steps from x. An epoch, or a fraction of one, is one step.
func (o *operator) Work(ctx context.Context, r problem.Round, x, delta []float64) (problem.Report, error) {
	steps := cmp.Or(r.Epochs, float64(r.Steps), o.problem.localSteps)
	report := problem.Report{Steps: max(1, int(math.Round(steps)))}
	report.Samples = report.Steps * o.problem.Samples[r.Client]
	local, lr := delta, o.problem.learningRate.Of(r)
	copy(local, x)
	for range report.Steps {
		if err := ctx.Err(); err != nil {
			return problem.Report{}, err
		}
		loss := o.problem.gradient(r.Client, local, o.grad, o.offsetFromCentre)
		report.Loss += loss / float64(report.Steps)
		report.RMS += loss * loss / float64(report.Steps)
		floats.AddScaled(local, -lr, o.grad)
	}
	report.RMS = math.Sqrt(report.RMS)
	floats.SubTo(delta, x, local)
	return report, nil
}
