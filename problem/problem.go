// Package problem defines what the clients of a run solve together.
//
// A problem owns the data and the local update operator T_i of every client, such as a few steps of
// SGD. Each kind of problem is a subpackage, and registers itself in Kinds.
package problem

import (
	"context"
	"math"
)

// Float is a problem's element type: float32 for learning, float64 for high-precision solutions.
type Float interface{ float32 | float64 }

// Problem is an objective shared by n clients: minimise sum_i p_i f_i(x) over x in R^d, with p_i =
// Samples[i]/sum.
//
// All methods may be called concurrently, and their results depend only on their arguments. A
// problem with resources other than memory implements io.Closer, and the caller must close it once.
type Problem[T Float] interface {
	// Describe returns the problem's description, which never changes.
	Describe() *Description
	// Start writes the initial model, of length Dim, into x.
	Start(x []T) error
	// Operator returns a new operator with its own scratch memory, for use by one goroutine.
	Operator() Operator[T]
	// Evaluate measures the model x on held-out data or the global objective. It splits the work
	// into parts and passes them to each. The result is the same whether or not they run
	// concurrently.
	Evaluate(ctx context.Context, x []T, each Each) (Metrics, error)
}

// Initial returns the initial model of a problem. It normalises -0 to 0, because frames do not
// distinguish the two.
func Initial[T Float](p Problem[T]) ([]T, error) {
	x := make([]T, p.Describe().Dim)
	return x, FillInitial(p, x)
}

// FillInitial is like Initial for a given vector.
func FillInitial[T Float](p Problem[T], x []T) error {
	err := p.Start(x)
	for i := range x {
		x[i] += 0
	}
	return err
}

// Each is a parallel for loop: it calls do(0) ... do(parts-1), in any order and possibly
// concurrently, and returns when all calls are done.
type Each func(parts int, do func(part int))

// Sequential is an Each without concurrency.
func Sequential(parts int, do func(part int)) {
	for i := range parts {
		do(i)
	}
}

// Operator runs clients' local training, one round at a time.
type Operator[T Float] interface {
	// Work runs one round for client r.Client from the model x, and writes the pseudo-gradient
	// delta = x - T_i(x). Both have length Dim, and x is only read. The result depends on r and x
	// alone, never on earlier calls.
	Work(ctx context.Context, r Round, x, delta []T) (Report, error)
}

// Round identifies one round of local training.
type Round struct {
	Client  int
	Number  uint64  // sequence number among the client's rounds, from 1
	Version uint64  // version of the global model that the round starts from
	Seed    uint64  // seed for all randomness in the round
	Epochs  float64 // local epochs, if the round has a time budget; 0 means as configured
	Steps   int     // optimiser steps, if they depend on the client's speed; 0 means as configured
	State   []byte  // client state returned by the previous round; nil in the first round

	Budget BudgetPosition
	// Overlap is how many steps of its next round the client takes after this one, with Local.HasAutoOverlap.
	Overlap int
}

// Report holds the result of a round of local training.
type Report struct {
	Loss    float64 // mean training loss over the round's samples, each measured before its step
	RMS     float64 // root mean square of the per-sample losses
	Steps   int     // optimiser steps
	Samples int     // samples processed, counted once per use
	State   []byte  `json:"-"` // client state for the next round; nil if the client is stateless

	// Size is the client's sample count, in a problem with Description.SizedLater; otherwise 0.
	Size int `json:",omitzero"`

	// ESS is the effective sample size (sum w)^2 / sum w^2 of a round that weights its samples by
	// w. It is 0 if the samples are unweighted.
	ESS float64 `json:",omitzero"`

	// Metrics holds additional metrics of the round, such as training accuracy: see CheckReported.
	Metrics Metrics `json:",omitzero"`

	// TrainingTime is the round's training time in nanoseconds, if its first steps were taken before
	// it was requested (Local.Overlap); otherwise 0.
	TrainingTime int64 `json:"-"`

	// IsLast is true if the client's program has no steps left after this round.
	IsLast bool `json:"-"`

	// Unmeasured is true if the trainer reported no loss; Loss is then 0.
	Unmeasured bool `json:",omitzero"`
}

// Effective returns the effective sample fraction, ESS over Samples, or 0 for unweighted samples.
func (r *Report) Effective() float64 {
	if r.ESS == 0 || r.Samples == 0 {
		return 0
	}
	return min(1, r.ESS/float64(r.Samples))
}

// TrainLoss returns the training loss, or NaN if the trainer reported none.
func (r *Report) TrainLoss() float64 {
	if r.Unmeasured {
		return math.NaN()
	}
	return r.Loss
}
