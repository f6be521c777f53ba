package worker

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/aggregate"
	"weir/client"
	"weir/config"
	"weir/internal/retry"
	"weir/problem"
	"weir/problem/program"
)

// Three rounds can fail within milliseconds, so an error of two seconds would exclude every client. A
// worker therefore repeats the round that would exclude a client or end the run, before it reports the failure.
// The log of a lasting error is thus that of a simulation.

// allowsRetries reports whether the run's config lets a failed request to its trainer be repeated.
func allowsRetries(run *config.Config) bool {
	p, isProgram := run.Problem.Config.(program.Config)
	return !isProgram || p.Retries > 0
}

// roundRetrier decides whether the failed round of a client is repeated.
type roundRetrier struct {
	hasSucceeded bool // in this process; a program that has never worked fails at once
	backoff      retry.Backoff
	nextAttempt  time.Time // zero unless the client is retrying
}

func (r *roundRetrier) recordSuccess() { *r = roundRetrier{hasSucceeded: true} }

func (r *roundRetrier) isRetrying() bool { return !r.nextAttempt.IsZero() }

// scheduleRetry sets the time of the next attempt, and reports whether there is one.
func (r *roundRetrier) scheduleRetry(now time.Time) bool {
	if !r.hasSucceeded {
		return false
	}
	delay, shouldRetry := r.backoff.RecordFailure(now)
	r.nextAttempt = now.Add(delay)
	return shouldRetry
}

// retryRound takes a failed round out of the pool to repeat it later, and reports whether it did.
func (w *worker[T]) retryRound(c *hostedClient[T], t *roundJob[T]) bool {
	isFree := w.pool.payer == nil // each attempt would spend privacy budget
	failure, _ := client.IsVoid(t.voidReason)
	isLastChance := w.failures.Row[c.id] >= client.MostFailed-1 || aggregate.WaitsForAll(w.Run.Aggregate.Policy)
	if failure == nil || !isLastChance || !isFree || !allowsRetries(&w.Run) || !c.retrier.scheduleRetry(time.Now()) {
		return false
	}
	w.trainerLog.Warn(fmt.Sprintf("client %d failed in round %d; retrying it for up to a minute", c.id, t.seq), zap.Error(failure))
	w.heartbeats.expedite() // stop.time may be near
	close(t.encodeInput)
	c.round.cancel()
	c.round.inPool = false
	if t.previous != nil {
		w.models.release(t.previous)
	}
	return true
}

// restartingProblem is a problem whose processes are started again after an error.
type restartingProblem interface {
	IsRetryingStart(client int) bool
}

// retriesAllRounds returns protocol.Delays.RetriesAllRounds.
func (w *worker[T]) retriesAllRounds() (hasRounds bool) {
	trainers, canRestart := w.problem.(restartingProblem)
	for _, c := range w.clients {
		if c.round == nil {
			continue
		}
		lacksTrainer := canRestart && trainers.IsRetryingStart(int(c.id))
		if !c.retrier.isRetrying() && !lacksTrainer {
			return false
		}
		hasRounds = true
	}
	return hasRounds
}

// evaluationRetrier repeats failed evaluations. Only the running task uses it, except for isStuck.
type evaluationRetrier struct {
	failures     atomic.Int32 // since the last success
	hasSucceeded bool
	hasGivenUp   bool // since the last success; a site that always fails must not delay every evaluation
}

// isStuck reports whether evaluations have failed twice in a row, so that a shutdown would wait for the next in vain.
func (r *evaluationRetrier) isStuck() bool { return r.failures.Load() >= 2 }

// centralRetryTimeout is shorter than the time after which the leader reassigns an evaluation, or every
// worker would retry a lasting error in turn. The leader gives a failed evaluation to a second worker.
const centralRetryTimeout = 25 * time.Second

// findTimeout returns how long a failed evaluation is retried. evaluated is that of protocol.Beat.
func (r *evaluationRetrier) findTimeout(run *config.Config, evaluated uint64) time.Duration {
	switch {
	case evaluated == 0 && !r.hasSucceeded, r.hasGivenUp, !allowsRetries(run):
		return 0
	case run.Evaluate.By == "clients":
		return retry.Timeout
	}
	return centralRetryTimeout
}

// runEvaluation calls evaluate, and again after each failure of the trainer until the timeout.
func (r *evaluationRetrier) runEvaluation(ctx context.Context, log *zap.Logger, timeout time.Duration, evaluate func() error) error {
	deadline := time.Now().Add(timeout)
	for backoff := (retry.Backoff{}); ; {
		err := evaluate()
		_, hasFailed := errors.AsType[*problem.Failure](err)
		if hasFailed {
			r.failures.Add(1)
		} else if err == nil {
			r.failures.Store(0)
		}
		delay, _ := backoff.RecordFailure(time.Now())
		if !hasFailed || time.Until(deadline) <= 0 {
			r.hasSucceeded, r.hasGivenUp = r.hasSucceeded || err == nil, err != nil
			return err
		}
		log.Warn("an evaluation has failed; retrying it", zap.Error(err))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(min(delay, time.Until(deadline))):
		}
	}
}
