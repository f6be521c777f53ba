package waterfill

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"weir/problem/certificate"
)

// The update schedules: the order in which users respond to each other.
const (
	Sequential   = "sequential"   // one user after another, each measuring the latest powers
	Simultaneous = "simultaneous" // all at once
	Async        = "async"        // in any order, with stale measurements and pauses
)

// Schedules are the names that Options.Schedule may have.
func Schedules() []string { return []string{Sequential, Simultaneous, Async} }

// Options configures Solve.
type Options struct {
	Schedule string
	Relax    float64 // lambda in (0, 1]: p <- (1-lambda) p + lambda WF(p)
	Tol      float64 // converged when the residual is at most this
	Max      int     // maximum iterations; each has one update per user (async: on average)
	Seed     uint64
	Delay    int     // async: a measurement is at most this many updates old
	Pause    float64 // async: probability that a user pauses after an update, for up to 20 iterations
	Measurement

	// Certificate is the game's certificate, or nil. Cycle detection is skipped for a certified
	// game.
	Certificate *certificate.Certificate
	// Observe is called before every iteration and after the last. It may be nil.
	Observe func(Step)
}

// DefaultOptions iterate to the precision of float64.
func DefaultOptions() Options {
	return Options{Schedule: Simultaneous, Relax: 1, Tol: 1e-12, Max: 10_000, Seed: 1, Delay: 10}
}

// Validate returns an error for every invalid option, each prefixed with the option's name.
func (o Options) Validate() error {
	var errs []error
	want := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	want(slices.Contains(Schedules(), o.Schedule), "schedule: %q: must be one of %s", o.Schedule, strings.Join(Schedules(), ", "))
	want(o.Relax > 0 && o.Relax <= 1, "relax: %v: must be above 0 and at most 1", o.Relax)
	want(o.Tol > 0 && !math.IsInf(o.Tol, 0), "tol: %v: must be above 0 (try 1e-9)", o.Tol)
	want(o.Max >= 0, "iterations: %d: must not be negative", o.Max)
	want(o.Delay >= 0 && o.Delay <= maxMeasurementDelay, "delay: %d: must be between 0 and %d updates", o.Delay, maxMeasurementDelay)
	want(o.Pause >= 0 && o.Pause <= 1, "pause: %v: must be a probability between 0 and 1", o.Pause)
	if err := o.Measurement.Validate(); err != nil {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Step is the state after an iteration. Its slices are valid until the next iteration.
type Step struct {
	Iteration int
	// Cycles is the number of completed cycles. In a cycle, every user has responded to powers no
	// older than the cycle's start, so the certified rate applies per cycle.
	Cycles    int
	Power     []float64 // joint power vector of all users: see Game.Block
	Distances []float64 // by user: ||WF_q(p) - p_q||
	Residual  float64   // the largest distance, divided by Game.Scale
}

// Result is the final state.
type Result struct {
	Step
	Converged   bool
	CycleLength int // period of a cycle far from an equilibrium, in iterations; 0 if none was found
}

// ErrorBound is an upper bound on the distance from the equilibrium, in the norm of the game's
// certificate. It is +Inf if c is nil.
func (s Step) ErrorBound(c *certificate.Certificate) float64 {
	if c == nil {
		return math.Inf(1)
	}
	return c.ErrorBound(s.Distances)
}

// solverState is the state of one call of Solve.
type solverState struct {
	game          *Game
	opt           Options
	pool          *bestResponsePool
	currentStep   Step
	bestResponses []float64 // the best responses to current.Power
	// maxWaterLevel is the highest water level of any user. Rounding errors are relative to it.
	maxWaterLevel float64
}

// schedule performs one iteration of best responses.
type schedule interface {
	iterate(p *solverState)
}

// Solve iterates until no user gains by a change, a cycle is found, Max is reached or ctx is done.
// The result is valid in all cases.
func Solve(ctx context.Context, g *Game, opt Options) (*Result, error) {
	if err := opt.Validate(); err != nil {
		return nil, err
	}
	p := newSolverState(g, opt)
	order := p.newSchedule()
	var detector *cycleDetector
	if opt.Schedule != Async && opt.isNoiselessAndComplete() && !(opt.Certificate != nil && opt.Certificate.Certified) {
		detector = &cycleDetector{}
	}
	for {
		p.computeBestResponses()
		if opt.Observe != nil {
			opt.Observe(p.currentStep)
		}
		result := &Result{Step: p.currentStep, Converged: p.hasConverged()}
		if detector != nil && !result.Converged {
			result.CycleLength = detector.observe(p.currentStep)
		}
		if result.Converged || result.CycleLength > 0 || p.currentStep.Iteration == opt.Max {
			return result, nil
		}
		if err := ctx.Err(); err != nil {
			return result, err
		}
		order.iterate(p)
		p.currentStep.Iteration++
	}
}

func newSolverState(g *Game, opt Options) *solverState {
	return &solverState{
		game: g, opt: opt, pool: newBestResponsePool(g), bestResponses: make([]float64, g.Users*g.Carriers),
		currentStep: Step{Power: g.Start(), Distances: make([]float64, g.Users)},
	}
}

// computeBestResponses computes every user's best response to the current powers, and the user's
// distance from that response.
func (p *solverState) computeBestResponses() {
	g := p.game
	levels := make([]float64, g.Users)
	p.pool.forEachUser(g.Users, func(s *bestResponseSolver, q int) {
		best := g.Block(p.bestResponses, q)
		levels[q] = s.bestResponse(best, q, p.currentStep.Power)
		p.currentStep.Distances[q] = distance(best, g.Block(p.currentStep.Power, q))
	})
	p.currentStep.Residual, p.maxWaterLevel = g.residual(p.currentStep.Distances), slices.Max(levels)
}

// hasConverged reports whether the residual is within the tolerance, or as small as rounding
// allows.
func (p *solverState) hasConverged() bool {
	const rounding = 4 * 0x1p-52 // relative error of a best response; up to 1.4 * 2^-52 was seen to persist
	return p.currentStep.Residual <= p.opt.Tol ||
		slices.Max(p.currentStep.Distances) <= rounding*p.maxWaterLevel*math.Sqrt(float64(p.game.Carriers))
}

func (p *solverState) newSchedule() schedule {
	switch p.opt.Schedule {
	case Sequential:
		return sequentialSchedule{}
	case Simultaneous:
		return simultaneousSchedule{}
	default:
		return newAsyncSchedule(p)
	}
}

// applyResponse moves a user's powers towards its best response, by the relaxation factor.
func (p *solverState) applyResponse(q int, best []float64) {
	own, relax := p.game.Block(p.currentStep.Power, q), p.opt.Relax
	if relax == 1 {
		copy(own, best)
		return
	}
	for k, v := range best {
		own[k] += relax * (v - own[k])
	}
}
