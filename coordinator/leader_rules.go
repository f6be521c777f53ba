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
	"weir/problem"
	"weir/replica"
	"weir/vec"
)

// ruleRunner runs the external aggregation program for one term.
type ruleRunner[T vec.Float] struct {
	cfg         *Config
	log         *zap.Logger
	loop        leaderLoop[T]
	proposer    *batchProposer
	endTerm     context.CancelCauseFunc
	mu          *sync.Mutex // node.mu
	stateLocked func() *replica.State[T]
	busy        *busytime.Log

	windowSealed chan struct{} // signals that a window is waiting for the external aggregation program
}

// signalSealedWindow wakes the runner without blocking.
func (r *ruleRunner[T]) signalSealedWindow() {
	select {
	case r.windowSealed <- struct{}{}:
	default:
	}
}

// run passes the updates of each sealed window to the external aggregation
// program (aggregate.ByProgram) and proposes the result. The program runs on the leader for one
// term. The next leader restarts it and restores its state from the log.
func (r *ruleRunner[T]) run(ctx context.Context) {
	var program problem.Combiner[T]
	defer func() { _ = problem.Close(program) }() // the error is irrelevant: all results are in the log
	for lastVersion := uint64(0); ; {
		w := r.awaitSealedWindow(ctx, lastVersion)
		if w == nil {
			return
		}
		began := time.Now()
		var err error
		if program == nil {
			if program, err = r.openCombiner(ctx); err == nil {
				defer context.AfterFunc(ctx, func() { _ = problem.Close(program) })() // interrupts a hung program
			}
		}
		var answer []byte
		if err == nil {
			next, state, failure := program.Combine(*w)
			answer, err = replica.Answer(next, state), failure
		}
		r.busy.AddSince(began)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			r.log.Error("aggregation program failed", zap.Uint64("version", w.Version), zap.Error(err))
			answer = replica.NoAnswer(fmt.Sprintf("combining the updates of version %d: %v", w.Version, err))
		}
		lastVersion = w.Version
		r.loop.runOnLoop(ctx, func() { r.proposeResult(ctx, w.Version, answer) })
	}
}

func (r *ruleRunner[T]) openCombiner(ctx context.Context) (problem.Combiner[T], error) {
	if c, isSet := r.cfg.combiner.(problem.Combiner[T]); isSet {
		return c, nil
	}
	r.mu.Lock()
	described := r.stateLocked().Problem
	r.mu.Unlock()
	return config.OpenCombiner[T](ctx, r.cfg.Run, problem.Machine{
		Data: r.cfg.Data, Logs: filepath.Join(r.cfg.Dir, "trainers"), Cluster: true,
		Warn: r.cfg.programs.warn,
	}, described)
}

// awaitSealedWindow blocks until a window for a version after lastVersion is sealed. It returns nil
// if the term ends first.
func (r *ruleRunner[T]) awaitSealedWindow(ctx context.Context, lastVersion uint64) *problem.Window[T] {
	for {
		r.mu.Lock()
		if s := r.stateLocked(); s.Ledger.Sealed() && s.Ledger.Version() >= lastVersion {
			w := s.Window()
			r.mu.Unlock()
			return &w
		}
		r.mu.Unlock()
		select {
		case <-ctx.Done():
			return nil
		case <-r.windowSealed:
		}
	}
}

// resultChunkBytes is the largest chunk of an aggregation result in one log entry.
const resultChunkBytes = 256 << 10

// proposeResult proposes the aggregation program's result in chunks.
func (r *ruleRunner[T]) proposeResult(ctx context.Context, version uint64, answer []byte) {
	for at := 0; at < len(answer); at += resultChunkBytes {
		part := answer[at:min(len(answer), at+resultChunkBytes)]
		c := replica.Combined{Version: version, At: uint64(at), Rest: uint64(len(answer) - at - len(part)), Part: part}
		if err := r.loop.proposeOrEndTerm(ctx, c); err != nil {
			return
		}
		if err := r.proposer.awaitPipelineSpace(ctx); err != nil {
			r.endTerm(err)
			return
		}
	}
}
