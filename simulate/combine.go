package simulate

import (
	"context"
	"fmt"

	"weir/config"
	"weir/ledger"
	"weir/problem"
)

// openCombiner starts the external aggregation program, if the run has one.
func (r *run[T]) openCombiner(ctx context.Context) (err error) {
	r.combiner, err = config.OpenCombiner[T](ctx, r.config, r.opt.Machine, r.problem)
	return err
}

func (r *run[T]) closeCombiner() {
	if r.combiner != nil && any(r.combiner) != any(r.problem) {
		problem.Close(r.combiner) //nolint:errcheck // the run already has all its results
	}
}

// combine calls the aggregation program on the sealed window. The call takes no virtual time.
func (r *run[T]) combine() (*ledger.Decision, error) {
	w := r.replica.Window()
	next, state, err := r.combiner.Combine(w)
	if err != nil {
		return nil, fmt.Errorf("combining the updates of version %d: %w", w.Version, err)
	}
	return r.replica.Combined(next, state), nil
}
