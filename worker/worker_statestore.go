package worker

import (
	"errors"
	"io/fs"
	"slices"
	"sync"

	"go.uber.org/zap"

	"weir/config"
	"weir/record"
)

// Client states never leave their worker, so each worker checkpoints the states that belong to the
// model versions that the run keeps. A worker cannot tell whether an evaluation will be the best or
// the last. So it saves the states of every evaluation before it reports the metrics. It removes
// them once the leader's heartbeat shows that a later version was evaluated and another is the
// best.

// maxBestCandidateVersions bounds the versions whose states wait for that heartbeat.
const maxBestCandidateVersions = 8

// stateStore saves the clients' states by version in the worker's folder. A failure is logged and
// the run continues: a full disk must not end it.
type stateStore struct {
	dir string
	run *config.Config
	log *zap.Logger
	mu  sync.Mutex // guards the folder

	// The event loop owns the following fields.
	leader                   *leaderView
	currentStates            func() record.States
	lastPeriodicCheckVersion uint64         // the newest version that was checked for checkpoint.every
	writes                   sync.WaitGroup // the single background write in progress
}

// saveStatesOncePerVersion saves the states for a version unless it already has some, and returns
// the saved states. So a repeated evaluation measures the same states, whichever result the leader
// accepts.
func (s *stateStore) saveStatesOncePerVersion(version uint64, states record.States) record.States {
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
		s.log.Error("cannot save client states; this version's checkpoint will lack them", zap.Uint64("version", version), zap.Error(err))
	}
	return states
}

// prune removes the states that no kept model can need. Its arguments come from protocol.Beat.
func (s *stateStore) prune(best, evaluated uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := func(version uint64) bool { return version+1 == best || s.isPeriodicCheckpoint(version) }
	undecided := slices.DeleteFunc(record.VersionsWithStates(s.dir), func(version uint64) bool {
		return kept(version) || version+1 < evaluated
	})
	slices.Sort(undecided)
	if evaluated == 0 {
		undecided = undecided[max(0, len(undecided)-maxBestCandidateVersions):]
	}
	needed := func(version uint64) bool { return kept(version) || slices.Contains(undecided, version) }
	if err := record.PruneStates(s.dir, needed); err != nil {
		s.log.Warn("cannot remove old client states", zap.Error(err))
	}
}

// isPeriodicCheckpoint reports whether checkpoint.every keeps a version.
func (s *stateStore) isPeriodicCheckpoint(version uint64) bool {
	every := uint64(s.run.Checkpoint.Every.Versions)
	return every > 0 && version > 0 && version%every == 0
}

// writeInBackground starts write once the previous write has finished. Waiting bounds the states
// that are held in memory.
func (s *stateStore) writeInBackground(write func()) {
	s.writes.Wait()
	s.writes.Go(write)
}

// savePeriodicStates saves the states for the versions up to newest that checkpoint.every keeps. It
// runs before a round changes a state, so a version's states include no round based on that
// version.
func (s *stateStore) savePeriodicStates(newest uint64) {
	every := uint64(s.run.Checkpoint.Every.Versions)
	if every == 0 || newest/every <= s.lastPeriodicCheckVersion/every {
		return
	}
	first, states := (s.lastPeriodicCheckVersion/every+1)*every, s.currentStates()
	if s.lastPeriodicCheckVersion = newest; len(states) > 0 {
		s.writeInBackground(func() {
			for version := first; version <= newest; version += every {
				s.saveStatesOncePerVersion(version, states)
			}
		})
	}
}

// saveBestStates saves the states for a new best version, unless the clients evaluate. The metrics
// then do not depend on the states, and only now is the version known to be the best.
func (s *stateStore) saveBestStates() {
	best, evaluated := s.leader.heartbeat.Best, s.leader.heartbeat.Evaluated
	if best <= 1 || s.run.Evaluate.By == "clients" {
		return
	}
	if states := s.currentStates(); len(states) > 0 {
		s.writeInBackground(func() {
			s.saveStatesOncePerVersion(best-1, states)
			s.prune(best, evaluated)
		})
	}
}

// saveFinalStates writes the clients' states after the run has stopped. If rounds finished after
// the clients evaluated the final model, the evaluated states are written.
func (s *stateStore) saveFinalStates() (err error) {
	defer s.writes.Wait()
	states := s.currentStates()
	if s.leader.heartbeat.Stopped == "" || len(states) == 0 {
		return nil
	}
	s.savePeriodicStates(s.leader.heartbeat.Version)
	if s.run.Evaluate.By == "clients" || s.run.KeepsBestModel() {
		s.writes.Wait()
		states = s.saveStatesOncePerVersion(s.leader.heartbeat.Version, states)
		s.prune(s.leader.heartbeat.Best, s.leader.heartbeat.Evaluated)
	}
	for client, state := range states {
		err = errors.Join(err, record.WriteState(s.dir, client, state))
	}
	return err
}
