package waterfill

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"weir/kind"
	"weir/problem"
	"weir/problem/certificate"
)

// Problem makes a game the problem of a run: client q is user q and owns its block of the joint
// power vector. It implements problem.Problem[float64].
//
// A round is one best response to the powers of its base version. The update is the change of the
// client's block, and 0 elsewhere; it is applied in full (aggregate.weights: block). The relaxation
// factor is outer.lr.
type Problem struct {
	problem.Description // Optimum is the equilibrium, if it is certified to be unique

	game          *Game
	initialPowers []float64
	measurement   Measurement
	certificate   *certificate.Certificate
	solverPool    sync.Pool // pool of *bestResponseSolver, for Evaluate
}

// Config holds the settings of the problem kind waterfill.
type Config struct {
	File     kind.Path `yaml:"file" example:"problem.json" doc:"problem file: JSON with the channel's gain, noise and budget"`
	Noise    float64   `yaml:"noise" doc:"measurement noise: Euclidean norm of the error of a user's measurement of noise and interference, in received power divided by the user's own gain"`
	Measured float64   `yaml:"measured" range:"(0,1]" doc:"fraction of the carriers that a user measures in a round"`
}

func init() {
	problem.Kinds.Add(kind.Kind[problem.Config]{
		Name: "waterfill", Doc: "power control by iterative water-filling: each client is one user of a channel", Default: Config{Measured: 1},
	})
}

// OwnsBlocks implements problem.ByBlock.
func (Config) OwnsBlocks() bool { return true }

// Check implements kind.Checker.
func (c Config) Check() kind.Faults {
	if c.File == "" {
		return kind.Faults{{Key: "file", Err: errors.New("kind waterfill needs a JSON file with gain, noise and budget")}}
	}
	return nil
}

// Files implements problem.Reads.
func (c Config) Files() []string { return []string{string(c.File)} }

// Float64 implements problem.Config.
func (Config) Float64() bool { return true }

// Measures implements problem.Config.
func (Config) Measures() []problem.Measure {
	return []problem.Measure{{Name: "sum_rate", Larger: true}, {Name: "residual", Proof: true}}
}

// Open implements problem.Config.
func (c Config) Open(_ context.Context, r problem.Run) (any, error) {
	g, err := Read(string(c.File))
	if err != nil {
		return nil, problem.Fault("problem.file", "%w", err)
	}
	if g.Users != r.Clients {
		return nil, problem.Fault("clients.count", "must be %d, the number of users in %s", g.Users, c.File)
	}
	return NewProblem(g, Measurement{Noise: c.Noise, Share: c.Measured})
}

// NewProblem returns the problem of finding an equilibrium of g with the given quality of
// measurements.
func NewProblem(g *Game, m Measurement) (*Problem, error) {
	c, err := certificate.Compute(g.Lipschitz())
	if err != nil {
		return nil, err
	}
	p := &Problem{game: g, initialPowers: g.Start(), measurement: m, certificate: c}
	p.solverPool.New = func() any { return newBestResponseSolver(g) }
	p.Description = problem.Description{Dim: len(p.initialPowers), Samples: slices.Repeat([]int{1}, g.Users), Optimum: p.solveEquilibrium()}
	return p, nil
}

// Start writes the initial powers into x.
func (p *Problem) Start(x []float64) error {
	copy(x, p.initialPowers)
	return nil
}

// solveEquilibrium returns the equilibrium if it is certified to be unique, else nil.
func (p *Problem) solveEquilibrium() []float64 {
	if !p.certificate.Certified {
		return nil
	}
	opt := DefaultOptions()
	opt.Tol, opt.Certificate = 1e-15, p.certificate
	result, err := Solve(context.Background(), p.game, opt)
	if err != nil || result.ErrorBound(p.certificate) > 1e-9 {
		return nil
	}
	return result.Power
}

// Evaluate returns up to three metrics. residual is the largest distance of a user from its best
// response, divided by Game.Scale. sum_rate is in bits per channel use. For a certified game,
// error_bound is an upper bound on the distance from the equilibrium.
func (p *Problem) Evaluate(_ context.Context, x []float64, each problem.Each) (problem.Metrics, error) {
	const usersPerPart = 8
	g := p.game
	rates, distances := make([]float64, g.Users), make([]float64, g.Users)
	each((g.Users+usersPerPart-1)/usersPerPart, func(part int) {
		s := p.solverPool.Get().(*bestResponseSolver) //nolint:errcheck // the pool holds only this type
		defer p.solverPool.Put(s)
		best := make([]float64, g.Carriers)
		for q := part * usersPerPart; q < min(g.Users, (part+1)*usersPerPart); q++ {
			s.bestResponse(best, q, x)
			rates[q], distances[q] = Rate(g.Block(x, q), s.insr), distance(best, g.Block(x, q))
		}
	})
	metrics := problem.Metrics{{Name: "residual", Value: g.residual(distances)}, {Name: "sum_rate", Value: sumOf(rates)}}
	if p.certificate.Certified {
		metrics = append(metrics, problem.Metric{Name: "error_bound", Value: p.certificate.ErrorBound(distances)})
	}
	return metrics, nil
}

// Operator returns a new operator.
func (p *Problem) Operator() problem.Operator[float64] {
	return &operator{p, newBestResponseSolver(p.game), make([]float64, p.game.Carriers)}
}

type operator struct {
	problem      *Problem
	solver       *bestResponseSolver
	bestResponse []float64
}

// Work computes the client's best response to x. The reported loss is the distance of the client's
// current powers from that response.
func (o *operator) Work(_ context.Context, r problem.Round, x, delta []float64) (problem.Report, error) {
	g := o.problem.game
	if r.Client < 0 || r.Client >= g.Users {
		return problem.Report{}, fmt.Errorf("user %d is out of range: the game has %d users", r.Client, g.Users)
	}
	own := g.Block(x, r.Client)
	source := rand.New(rand.NewPCG(r.Seed, uint64(r.Client)))
	o.solver.noisyBestResponse(o.bestResponse, r.Client, own, func(u int) []float64 { return g.Block(x, u) },
		o.problem.measurement, source)
	clear(delta)
	change := g.Block(delta, r.Client)
	for k, v := range o.bestResponse {
		change[k] = own[k] - v
	}
	return problem.Report{Loss: distance(o.bestResponse, own), Steps: 1, Samples: 1}, nil
}
