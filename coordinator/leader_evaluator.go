package coordinator

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"sync"
	"sync/atomic"

	"weir/internal/classify"
	"weir/ledger"
	"weir/problem"
	"weir/replica"
	"weir/vec"
)

// evaluator proposes the metrics of the versions in the evaluation queue. It computes them too if the
// node has the data.
type evaluator[T vec.Float] struct {
	cfg            *Config
	problem        problem.Problem[T] // nil unless the node evaluates
	loop           leaderLoop[T]
	endTerm        context.CancelCauseFunc
	statusView     *atomic.Pointer[statusView]
	readParameters func(v *ledger.Version[T]) ([]T, error)

	// isFinished says that the record is final. A failed run ends without the evaluation in progress,
	// whose result is then dropped. Only the leader loop accesses the field.
	isFinished bool

	mu            *sync.Mutex // node.mu, which guards the fields below
	queue         *evaluationQueue[T]
	releaseLocked func(v *ledger.Version[T]) // takes over an evaluated version
}

// runLoop evaluates queued versions on this node, which has the data (evaluate.by: node).
func (r *evaluator[T]) runLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.queue.versionQueued:
		}
		for {
			r.mu.Lock()
			v := r.queue.takeVersionLocked()
			r.mu.Unlock()
			if v == nil {
				break
			}
			var metrics problem.Metrics
			var counts *classify.Counts
			x, err := r.readParameters(v)
			if err == nil {
				metrics, counts, err = problem.EvaluateWithCounts(ctx, r.problem, v.Number, x, problem.Parallel(runtime.GOMAXPROCS(0)))
			}
			if failure := (*problem.Failure)(nil); errors.As(err, &failure) {
				r.loop.runOnLoop(ctx, func() {
					r.proposeFailure(ctx, v.Number, problem.Brief(failure.What)) //nolint:errcheck // an error ends the term
				})
				return
			}
			if err != nil {
				r.endTerm(fmt.Errorf("evaluating version %d: %w", v.Number, err))
				return
			}
			done := make(chan struct{})
			r.loop.runOnLoop(ctx, func() {
				defer close(done)
				r.propose(ctx, metrics, counts, nil) //nolint:errcheck // an error ends the term
			})
			select {
			case <-done:
			case <-ctx.Done():
				return
			}
		}
	}
}

// propose proposes the results of the version that is being evaluated. counts and clients may be nil.
func (r *evaluator[T]) propose(ctx context.Context, metrics problem.Metrics, counts *classify.Counts, clients []problem.Own) error {
	if r.isFinished {
		r.loop.withLockedState(func(s *replica.State[T]) { r.queue.cancelAllLocked(s.Model) })
		return nil
	}
	e := r.queue
	var version uint64
	r.loop.withLockedState(func(*replica.State[T]) { version = e.current.Number })
	metrics, classification := replica.Classify(version, metrics, counts, clients)
	if len(clients) > 0 {
		if err := r.loop.proposeOrEndTerm(ctx, replica.ByClients{Version: version, All: clients}); err != nil {
			return err
		}
	}
	if classification != nil {
		if err := r.loop.proposeOrEndTerm(ctx, classification); err != nil {
			return err
		}
	}
	m := replica.Evaluation{Metrics: metrics, Time: r.loop.nextTimestamp()}
	r.loop.withLockedState(func(s *replica.State[T]) {
		if r.cfg.hasFixedDurations() {
			m.Time = s.Time
		}
		m.Version = e.current.Number
		r.releaseLocked(e.current)
		e.current, e.lastEvaluatedVersion = nil, max(e.lastEvaluatedVersion, int64(m.Version))
	})
	return r.loop.proposeOrEndTerm(ctx, m)
}

// proposeFailure stops the run, and gives up its remaining evaluations.
func (r *evaluator[T]) proposeFailure(ctx context.Context, version uint64, why string) error {
	if r.isFinished {
		return nil
	}
	r.loop.withLockedState(func(s *replica.State[T]) {
		r.queue.cancelAllLocked(s.Model)
		r.queue.lastQueuedVersion, r.queue.lastEvaluatedVersion = math.MaxInt64, math.MaxInt64
	})
	stop := replica.Command{Kind: ledger.Stop, Time: r.loop.nextTimestamp(), Why: replica.EvaluationFailure(version, why)}
	return r.loop.proposeOrEndTerm(ctx, stop)
}
