package coordinator

import (
	"context"
	"fmt"
	"path/filepath"

	"go.uber.org/zap"

	"weir/config"
	"weir/problem"
	"weir/replica"
)

// runAggregationProgram passes the updates of each sealed window to the external aggregation
// program (aggregate.ByProgram) and proposes the result. The program runs on the leader for one
// term. The next leader restarts it and restores its state from the log.
func (l *leader[T]) runAggregationProgram(ctx context.Context) {
	var program problem.Combiner[T]
	defer func() { _ = problem.Close(program) }() // the error is irrelevant: all results are in the log
	for lastVersion := uint64(0); ; {
		w := l.awaitSealedWindow(ctx, lastVersion)
		if w == nil {
			return
		}
		var err error
		if program == nil {
			if program, err = l.openCombiner(ctx); err == nil {
				defer context.AfterFunc(ctx, func() { _ = problem.Close(program) })() // interrupts a hung program
			}
		}
		var answer []byte
		if err == nil {
			next, state, failure := program.Combine(*w)
			answer, err = replica.Answer(next, state), failure
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			l.n.log.Error("aggregation program failed", zap.Uint64("version", w.Version), zap.Error(err))
			answer = replica.NoAnswer(fmt.Sprintf("combining the updates of version %d: %v", w.Version, err))
		}
		lastVersion = w.Version
		l.runOnLoop(ctx, func() { l.proposeAggregationResult(ctx, w.Version, answer) })
	}
}

func (l *leader[T]) openCombiner(ctx context.Context) (problem.Combiner[T], error) {
	n := l.n
	n.mu.Lock()
	described := n.state.Problem
	n.mu.Unlock()
	return config.OpenCombiner[T](ctx, n.cfg.Run, problem.Machine{
		Data: n.cfg.Data, Logs: filepath.Join(n.cfg.Dir, "trainers"), Cluster: true,
		Warn: func(err error) { n.log.Warn(err.Error()) },
	}, described)
}

// awaitSealedWindow blocks until a window for a version after lastVersion is sealed. It returns nil
// if the term ends first.
func (l *leader[T]) awaitSealedWindow(ctx context.Context, lastVersion uint64) *problem.Window[T] {
	for {
		l.n.mu.Lock()
		if s := l.n.state; s.Waits() && s.Ledger.Version() >= lastVersion {
			w := s.Window()
			l.n.mu.Unlock()
			return &w
		}
		l.n.mu.Unlock()
		select {
		case <-ctx.Done():
			return nil
		case <-l.windowSealed:
		}
	}
}

// resultChunkBytes is the largest chunk of an aggregation result in one log entry.
const resultChunkBytes = 256 << 10

// proposeAggregationResult proposes the aggregation program's result in chunks.
func (l *leader[T]) proposeAggregationResult(ctx context.Context, version uint64, answer []byte) {
	for at := 0; at < len(answer); at += resultChunkBytes {
		part := answer[at:min(len(answer), at+resultChunkBytes)]
		c := replica.Combined{Version: version, At: uint64(at), Rest: uint64(len(answer) - at - len(part)), Part: part}
		if err := l.proposeOrEndTerm(ctx, c); err != nil {
			return
		}
		if err := l.proposer.awaitPipelineSpace(ctx); err != nil {
			l.endTerm(err)
			return
		}
	}
}
