package coordinator

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/busytime"
	"weir/ledger"
	"weir/problem"
	"weir/replica"
	"weir/selection"
	"weir/vec"
)

// selectionRunner runs the external selection program (selection.ByProgram) for one term. It has its own
// goroutine, so a slow program delays the start of rounds, but no admission and no commit.
type selectionRunner[T vec.Float] struct {
	cfg         *Config
	log         *zap.Logger
	loop        leaderLoop[T]
	mu          *sync.Mutex // node.mu
	stateLocked func() *replica.State[T]
	busy        *busytime.Log

	stateChanged chan struct{}
	request      selection.Request // the newest one
}

// signalChange wakes the runner without blocking.
func (r *selectionRunner[T]) signalChange() {
	select {
	case r.stateChanged <- struct{}{}:
	default:
	}
}

// run proposes the program's answer to each request. A failure of the program stops the run.
func (r *selectionRunner[T]) run(ctx context.Context) {
	if !r.awaitRequest(ctx) {
		return
	}
	began := time.Now()
	program, err := r.openProgram(ctx)
	if err == nil {
		defer problem.Close(program)                                          //nolint:errcheck // all results are in the log
		defer context.AfterFunc(ctx, func() { _ = problem.Close(program) })() // interrupts a hung program
	}
	for ; err == nil; began = time.Now() {
		answer := &replica.Selection{Call: r.request.Call, Changes: r.request.Changes}
		if answer.Picks, answer.State, err = program.Select(&r.request); err != nil {
			break
		}
		r.busy.AddSince(began)
		r.loop.runOnLoop(ctx, func() {
			answer.Time = r.loop.nextTimestamp()
			r.loop.proposeOrEndTerm(ctx, answer) //nolint:errcheck // an error ends the term
		})
		if !r.awaitRequest(ctx) {
			return
		}
	}
	if ctx.Err() != nil {
		return
	}
	r.log.Error("selection program failed", zap.Uint64("version", r.request.Version), zap.Error(err))
	why := replica.Failure(fmt.Sprintf("selecting clients at version %d: %s", r.request.Version, problem.Brief(err.Error())))
	r.loop.runOnLoop(ctx, func() {
		stop := replica.Command{Kind: ledger.Stop, Time: r.loop.nextTimestamp(), Why: why}
		r.loop.proposeOrEndTerm(ctx, stop) //nolint:errcheck // an error ends the term
	})
}

func (r *selectionRunner[T]) openProgram(ctx context.Context) (selection.Program, error) {
	return config.OpenSelector(ctx, r.cfg.Run, problem.Machine{
		Data: r.cfg.Data, Logs: filepath.Join(r.cfg.Dir, "trainers"), Cluster: true,
		Warn: r.cfg.programs.warn,
	}, nil)
}

// awaitRequest blocks until the previous answer is applied and the ledger needs another. It fills
// r.request, or returns false if the term ends first.
func (r *selectionRunner[T]) awaitRequest(ctx context.Context) bool {
	for {
		r.mu.Lock()
		s := r.stateLocked()
		_, isArrivalDue := s.FindDueArrival()
		isEarly := r.cfg.hasFixedDurations() && (s.Journal.Awaits() || isArrivalDue) // a simulation does these first
		isDue := s.Ledger.AwaitsSelection() && s.Ledger.SelectionsAnswered() >= r.request.Call && !isEarly
		if isDue {
			s.FillSelectionRequest(&r.request)
		}
		r.mu.Unlock()
		if isDue {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-r.stateChanged:
		}
	}
}
