package worker

import (
	"errors"
	"io/fs"
	"slices"
	"sync"

	"go.uber.org/zap"

	"weir/config"
	"weir/problem"
	"weir/record"
)

// Client states never leave their worker, so each worker saves those that belong to the versions
// that the run keeps. A worker cannot tell whether an evaluation will be the best or the last one.
// It saves the states of every evaluation before it reports the metrics, and removes them once the
// leader's heartbeat shows that a later version was evaluated and another one is the best.

// maxUndecided bounds the versions whose states wait for that heartbeat. A leader of release 0.2.0
// or earlier never sends it.
const maxUndecided = 8

// stateStore saves the clients' states by version in the worker's folder. A failure is logged and
// the run continues: a full disk must not end it.
type stateStore struct {
	dir string
	run *config.Config
	log *zap.Logger
	mu  sync.Mutex // guards the folder

	// The event loop owns these.
	reached uint64         // the newest version that was checked for checkpoint.every
	writes  sync.WaitGroup // the one write in the background
}

// pin saves states as those of a version, unless the version has some, and returns those that it
// has. So a repeated evaluation measures the same states, whichever result the leader takes.
func (s *stateStore) pin(version uint64, states record.States) record.States {
	s.mu.Lock()
	defer s.mu.Unlock()
	saved, err := record.ReadKeptStates(s.dir, version)
	if err == nil {
		return saved
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = record.KeepStates(s.dir, version, states)
	}
	if err != nil {
		s.log.Error("client states not saved: this version's model will lack them", zap.Uint64("version", version), zap.Error(err))
	}
	return states
}

// prune removes the states that no kept model can need. Best and evaluated are those of a Beat.
func (s *stateStore) prune(best, evaluated uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := func(version uint64) bool { return version+1 == best || s.isPeriodic(version) }
	undecided := slices.DeleteFunc(record.VersionsWithStates(s.dir), func(version uint64) bool {
		return kept(version) || version+1 < evaluated
	})
	if slices.Sort(undecided); evaluated == 0 {
		undecided = undecided[max(0, len(undecided)-maxUndecided):]
	}
	needed := func(version uint64) bool { return kept(version) || slices.Contains(undecided, version) }
	if err := record.PruneStates(s.dir, needed); err != nil {
		s.log.Warn("old client states not removed", zap.Error(err))
	}
}

// isPeriodic reports whether checkpoint.every keeps a version.
func (s *stateStore) isPeriodic(version uint64) bool {
	every := uint64(s.run.Checkpoint.Every.Versions)
	return every > 0 && version > 0 && version%every == 0
}

// background runs write after the one before it. Waiting bounds the states that are held in memory.
func (s *stateStore) background(write func()) {
	s.writes.Wait()
	s.writes.Go(write)
}

// states returns the present states of the clients that have one. A state is replaced and never
// changed, so the result stays valid.
func (w *worker[T]) states() record.States {
	states := record.States{}
	for _, c := range w.clients {
		if len(c.State) > 0 {
			states[c.id] = c.State
		}
	}
	return states
}

// keepPeriodicStates saves the states of the versions up to newest that checkpoint.every keeps. It
// is called before a round changes a state, so no round from a version is in that version's states.
func (w *worker[T]) keepPeriodicStates(newest uint64) {
	s, every := w.kept, uint64(w.Run.Checkpoint.Every.Versions)
	if every == 0 || newest/every <= s.reached/every {
		return
	}
	first, states := (s.reached/every+1)*every, w.states()
	if s.reached = newest; len(states) > 0 {
		s.background(func() {
			for version := first; version <= newest; version += every {
				s.pin(version, states)
			}
		})
	}
}

// keepBestStates saves the states for a new best version that the clients have not evaluated
// themselves. Its metrics do not depend on them, and only now is it known to be the best.
func (w *worker[T]) keepBestStates() {
	best, evaluated := w.beat.Best, w.beat.Evaluated
	if best <= 1 || w.Run.Evaluate.By == "clients" {
		return
	}
	if states := w.states(); len(states) > 0 {
		w.kept.background(func() {
			w.kept.pin(best-1, states)
			w.kept.prune(best, evaluated)
		})
	}
}

// validations returns the clients with the states in which they evaluate a version.
func (a *assistant[T]) validations(version uint64) []problem.Validation {
	states := a.w.kept.pin(version, a.states)
	a.w.kept.prune(a.beat.Best, min(a.beat.Evaluated, version+1))
	all := make([]problem.Validation, len(a.w.clients))
	for i, c := range a.w.clients {
		all[i] = problem.Validation{Client: int(c.id), Version: version, State: states[c.id]}
	}
	return all
}

// saveFinalStates writes the states of a run that has stopped. Rounds may have ended after the
// clients evaluated the final model: the evaluated states count.
func (w *worker[T]) saveFinalStates() (err error) {
	defer w.kept.writes.Wait()
	states := w.states()
	if w.beat.Stopped == "" || len(states) == 0 {
		return nil
	}
	w.keepPeriodicStates(w.beat.Version)
	if w.Run.Evaluate.By == "clients" || w.Run.Checkpoint.Best != "" {
		w.kept.writes.Wait()
		states = w.kept.pin(w.beat.Version, states)
		w.kept.prune(w.beat.Best, w.beat.Evaluated)
	}
	for client, state := range states {
		err = errors.Join(err, record.WriteState(w.Dir, client, state))
	}
	return err
}
