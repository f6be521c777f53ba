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
	Checked  uint64 `json:"checked"` // versions verified against a digest in the log
	Updates  uint64 `json:"updates"` // number of committed updates
	Digest   string `json:"model_digest"`
	Stopped  string `json:"stopped_by"`
}

// ErrInconsistentLog is wrapped by the error that Run returns for an inconsistent log.
var ErrInconsistentLog = errors.New("the recorded log is inconsistent")

// Run rebuilds every version of a run from its recorded log. It fails at the first digest mismatch
// or decreasing timestamp. The folders belong to nodes of one run, or are copies; entries missing
// from one folder are read from another. The progress callback may be nil.
func Run(ctx context.Context, cfg config.Config, folders []string, progress func(Result)) (Result, error) {
	if cfg.Problem.Float64() {
		return replayLog[float64](ctx, cfg, folders, progress)
	}
	return replayLog[float32](ctx, cfg, folders, progress)
}

func replayLog[T vec.Float](ctx context.Context, cfg config.Config, folders []string, progress func(Result)) (Result, error) {
	s, err := replica.New[T](cfg, nil)
	if err != nil {
		return Result{}, err
	}
	s.AllowResume() // a resumed run's config has its latest stop conditions
	r := replayer[T]{state: s, digests: map[uint64]string{}}
	err = Read(folders, func(index uint64, entry []byte) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		versionsBefore := r.Versions
		if err := r.applyEntry(entry); err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
		r.Entries = index
		if progress != nil && r.Versions != versionsBefore {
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
	digests map[uint64]string // digest of each rebuilt version
}

func (r *replayer[T]) applyEntry(entry []byte) error {
	return r.state.ApplyLogged(replica.Logged{Bytes: entry}, r.verifyEffect)
}

func (r *replayer[T]) verifyEffect(e *replica.Effect) error {
	if e.Fell > 0 {
		return fmt.Errorf("%w: the timestamp decreases by %v", ErrInconsistentLog, time.Duration(e.Fell))
	}
	if e.Version != nil {
		r.Versions = e.Version.Version
		r.digests[r.Versions] = r.state.Model.Digest()
	}
	if d := e.Digest; d != nil {
		r.Checked++
		switch rebuilt, known := r.digests[d.Version]; {
		case !known:
			return fmt.Errorf("%w: it has a digest of version %d after only %d versions", ErrInconsistentLog, d.Version, r.Versions)
		case rebuilt != d.Digest:
			return fmt.Errorf("%w: version %d has digest %.12s when replayed, but %.12s in the log", ErrInconsistentLog, d.Version, rebuilt, d.Digest)
		}
	}
	return nil
}
