// Package replay records the log of a run, reads it, and rebuilds every version from it.
package replay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"weir/config"
	"weir/ledger"
	"weir/replica"
	"weir/vec"
)

// Result is the result of a replay.
type Result struct {
	Entries  uint64 `json:"entries"`
	Versions uint64 `json:"versions"`
	Checked  uint64 `json:"checked"` // versions whose digest the log has
	Updates  uint64 `json:"updates"` // that were committed
	Digest   string `json:"model_digest"`
	Stopped  string `json:"stopped_by"`
}

// ErrContradiction is wrapped by errors of Run for logs that contradict themselves.
var ErrContradiction = errors.New("the recorded log contradicts itself")

// Run rebuilds every version of a run from its recorded log. It fails at the first digest that
// differs, and at the first time that decreases. Folders are those of nodes of one run, or copies;
// entries that one of them lacks are read from another. Progress may be nil.
func Run(ctx context.Context, cfg config.Config, folders []string, progress func(Result)) (Result, error) {
	if cfg.Problem.Float64() {
		return run[float64](ctx, cfg, folders, progress)
	}
	return run[float32](ctx, cfg, folders, progress)
}

func run[T vec.Float](ctx context.Context, cfg config.Config, folders []string, progress func(Result)) (Result, error) {
	s, err := replica.New[T](cfg, nil)
	if err != nil {
		return Result{}, err
	}
	s.AllowResume() // the config of a run that was continued has its last stop conditions
	r := replayer[T]{state: s, digests: map[uint64]string{}}
	err = Read(folders, func(index uint64, entry []byte) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		made := r.Versions
		if err := r.take(entry); err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
		r.Entries = index
		if progress != nil && r.Versions != made {
			progress(r.Result)
		}
		return nil
	})
	l := s.Ledger
	r.Updates, r.Digest, r.Stopped = l.Counts().Committed, ledger.Digest(s.Model.Newest().X), l.Stopped()
	return r.Result, err
}

// replayer checks each entry against the rebuilt state.
type replayer[T vec.Float] struct {
	Result
	state   *replica.State[T]
	digests map[uint64]string // of the versions that it made
}

func (r *replayer[T]) take(entry []byte) error {
	return r.state.ApplyLogged(replica.Logged{Bytes: entry}, r.check)
}

func (r *replayer[T]) check(e *replica.Effect) error {
	if e.Fell > 0 {
		return fmt.Errorf("%w: time falls by %v", ErrContradiction, time.Duration(e.Fell))
	}
	if e.Version != nil {
		r.Versions = e.Version.Version
		r.digests[r.Versions] = r.state.Model.Digest()
	}
	if d := e.Digest; d != nil {
		r.Checked++
		switch made, known := r.digests[d.Version]; {
		case !known:
			return fmt.Errorf("%w: it has a digest of version %d, and makes %d versions before", ErrContradiction, d.Version, r.Versions)
		case made != d.Digest:
			return fmt.Errorf("%w: version %d is %.12s, and %.12s by the log", ErrContradiction, d.Version, made, d.Digest)
		}
	}
	return nil
}
