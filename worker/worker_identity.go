package worker

import (
	"crypto/sha256"
	"fmt"

	"weir/config"
	"weir/problem"
	"weir/problem/program"
	"weir/protocol"
)

// runIdentity is the worker's account of its run, which the leader compares with its own.
type runIdentity struct {
	cfg *Config

	configYAML             string               // the run's config
	configDigest           string               // digest of configYAML
	problemDigest          string               // digest of the problem's description
	description            *problem.Description // what the run may know of the problem
	reportsOwnDatasetSizes bool                 // protocol.Hello.OwnSizes
}

func newRunIdentity(cfg *Config, d *problem.Description) runIdentity {
	return runIdentity{
		cfg: cfg, configYAML: string(cfg.Run.Shared()), configDigest: cfg.Run.Digest(), problemDigest: d.Digest(),
		description: d,
	}
}

// adoptTimeline lets a script take part that has resumed from its own checkpoint: it begins later than the run, and ends
// with it. Before the first version, such a checkpoint is another run's. It reports whether the digest changed.
func (r *runIdentity) adoptTimeline(s *protocol.Sync) bool {
	if s.Problem == nil || s.Version == 0 {
		return false
	}
	resumed := r.description.ResumeTimeline(s.Problem.Timeline)
	if resumed == r.description {
		return false
	}
	r.description, r.problemDigest = resumed, resumed.Digest()
	return true
}

// retriesAfter reports whether the worker has changed its account in a way that may end a refusal.
func (r *runIdentity) retriesAfter(refusal *protocol.Sync) bool {
	return r.declareOwnDatasetSizes(refusal) || r.adoptTimeline(refusal)
}

// declareOwnDatasetSizes lets a trainer with its own data take part. Such a trainer knows only the
// data sizes of its own clients, so its problem may differ from the run's in these sizes alone. It
// reports whether the worker should retry with the new declaration.
func (r *runIdentity) declareOwnDatasetSizes(s *protocol.Sync) bool {
	own := *r.description
	_, isProgram := r.cfg.Run.Problem.Config.(program.Config)
	if s.Problem == nil || r.reportsOwnDatasetSizes || !isProgram || own.Unweighted || s.Problem.Unweighted {
		return false
	}
	if own.Samples = s.Problem.Samples; own.Digest() != s.Problem.Digest() {
		return false
	}
	r.cfg.Log.Info("this worker's data sizes differ from those in the run's problem description; weighting its clients by their own sizes")
	r.problemDigest, r.reportsOwnDatasetSizes = own.Digest(), true
	return true
}

// explainRefusal returns why the leader refused the worker, with the first difference it can find.
func (r *runIdentity) explainRefusal(s *protocol.Sync) string {
	if s.Config != "" {
		// The error names a key that the worker's config sets.
		if _, err := r.cfg.Run.Inherit([]byte(s.Config), r.cfg.Run.Rules()); err != nil {
			return s.Refused + ": " + err.Error()
		}
		if differs := config.Differences([]byte(s.Config), []byte(r.configYAML)); len(differs) > 0 {
			return s.Refused + ": " + differs[0]
		}
	}
	if s.Problem == nil {
		return s.Refused
	}
	if why := r.description.Difference(s.Problem); why != "" {
		return s.Refused + ": " + why
	}
	if own, run := r.description.Timeline, s.Problem.Timeline; own != nil && run != nil && own.First != run.First {
		return fmt.Sprintf("%s: the script's loop begins at %d here, but at %d in the run, which has not trained yet: "+
			"give every machine the same checkpoint, and start a new run", s.Refused, own.First, run.First)
	}
	return s.Refused + ": use the same program everywhere, and start a new run after changing it"
}

// hashRunDefinition returns mask.Context.Run. A worker takes defaults, the semantics version and a
// table's schema from the leader. The digest covers these too: a leader that gave the other members
// a learning rate of 0 would otherwise read one member's update from the sum.
func (r *runIdentity) hashRunDefinition(bundle string) [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendln(nil, bundle, r.configDigest, r.problemDigest, r.cfg.Run.Rules()))
}
