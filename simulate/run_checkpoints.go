package simulate

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/internal/atomicfile"
	"weir/internal/semantics"
)

// checkpointTimer decides when the next checkpoint is due.
type checkpointTimer struct {
	due   atomic.Bool
	timer *time.Timer

	checkpointExists bool // whether a checkpoint of this run exists
	lastWriteFailed  bool // whether the last attempt to write a checkpoint failed

	// While rounds fail, the last checkpoint from before the failures stays: a corrected trainer resumes from it
	// as if it had always been right.
	isFailing    bool
	failingSince int64
}

// recordRound notes the end of a round. Only a round that was assigned after a failure shows that others succeed.
func (s *checkpointTimer) recordRound(hasFailed bool, assignTime, now int64) {
	if hasFailed && !s.isFailing {
		s.failingSince = now
	}
	s.isFailing = hasFailed || s.isFailing && assignTime < s.failingSince
}

// minIntervalToWriteTimeRatio limits checkpoint overhead: the interval between checkpoints is at
// least this many times the duration of the last write.
const minIntervalToWriteTimeRatio = 100

// schedule makes a checkpoint due after the interval every, or later if the last write was slow.
func (s *checkpointTimer) schedule(every config.Duration, took time.Duration) {
	if every > 0 {
		s.timer = time.AfterFunc(max(time.Duration(every), minIntervalToWriteTimeRatio*took), func() { s.due.Store(true) })
	}
}

func (s *checkpointTimer) stop() {
	if s.timer != nil {
		s.timer.Stop()
	}
}

// tryCheckpoint writes a checkpoint if one is configured. On failure the previous file remains.
func (r *run[T]) tryCheckpoint() {
	r.checkpoints.due.Store(false)
	if r.opt.Checkpoint == "" || r.opt.earlierEnd != nil {
		return
	}
	began := time.Now()
	err := r.writeCheckpoint()
	if err != nil && !r.checkpoints.lastWriteFailed && r.opt.Warn != nil {
		r.opt.Warn(err)
	}
	r.checkpoints.lastWriteFailed = err != nil
	r.checkpoints.schedule(r.config.Checkpoint.Every.Time, time.Since(began))
}

// ensureResumable lets a run that has not stored its end go on later, for example with a corrected program. It resumes
// from the last checkpoint or, if it was too short to write one, from the beginning.
func (r *run[T]) ensureResumable() (isResumable bool) {
	if r.opt.Checkpoint == "" || r.checkpoints.checkpointExists {
		return r.checkpoints.checkpointExists
	}
	beginning := fmt.Appendf(nil, checkpointHeaderFormat, checkpointFormat+int(r.replica.Ledger.Rules()))
	err := atomicfile.WriteBytes(r.opt.Checkpoint, beginning)
	if err != nil && r.opt.Warn != nil {
		r.opt.Warn(fmt.Errorf("writing a checkpoint: %w", err))
	}
	return err == nil
}

// writeCheckpoint writes a checkpoint between two events. Training continues meanwhile, but
// encoding waits until the feedback memories have been written.
func (r *run[T]) writeCheckpoint() error {
	r.pool.memoriesMu.Lock()
	release := sync.OnceFunc(r.pool.memoriesMu.Unlock)
	defer release()
	if r.opt.Sync != nil {
		if err := r.opt.Sync(); err != nil {
			return fmt.Errorf("writing a checkpoint: %w", err)
		}
	}
	encode := func(out io.Writer) error { return r.encodeCheckpoint(out, release) }
	write := encode
	if semantics.Has(r.replica.Ledger.Rules(), semantics.CheckpointChecksum) {
		write = func(out io.Writer) error { return writeWithChecksum(out, encode) }
	}
	if err := atomicfile.Write(r.opt.Checkpoint, write); err != nil {
		return fmt.Errorf("writing a checkpoint: %w", err)
	}
	r.checkpoints.checkpointExists = true
	r.retainCheckpointStates()
	return nil
}

// stateRetainer is a problem whose client states may name files, which it removes when they are
// outdated.
type stateRetainer interface {
	RetainStates(list func(retain func(client int, state []byte)))
}

// retainCheckpointStates protects the client states that a resumed run would begin with. It runs
// when a checkpoint has been written or read, before the next event starts another round.
func (r *run[T]) retainCheckpointStates() {
	p, ok := r.problem.(stateRetainer)
	if !ok {
		return
	}
	p.RetainStates(func(retain func(int, []byte)) {
		for client, state := range r.clients.clientStates {
			retain(client, state)
		}
		r.rounds.retainStates(retain)
		if end := r.opt.earlierEnd; end != nil {
			for client, state := range end.States {
				retain(int(client), state)
			}
		}
	})
}
