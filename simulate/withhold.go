package simulate

import (
	"context"

	"weir/problem"
	"weir/vec"
)

// privateProblem withholds from a simulation what a private cluster's workers withhold from its
// nodes, so that both have the same record. The texts of failures stay, for debugging.
type privateProblem[T vec.Float] struct{ problem.Problem[T] }

func (p privateProblem[T]) Operator() problem.Operator[T] {
	return privateOperator[T]{p.Problem.Operator()}
}

type privateOperator[T vec.Float] struct{ problem.Operator[T] }

func (o privateOperator[T]) Work(ctx context.Context, r problem.Round, x, delta []T) (problem.Report, error) {
	report, err := o.Operator.Work(ctx, r, x, delta)
	if err == nil {
		problem.Withhold(&report, delta)
	}
	return report, err
}
