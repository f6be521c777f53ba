package coordinator

import (
	"os"
	"slices"

	"weir/config"
	"weir/ledger"
	"weir/record"
	"weir/replica"
	"weir/vec"
)

// modelCheckpointer saves the models that the checkpoint settings ask for in the run record.
// Evaluation results arrive after their version is committed, so it retains every version that may
// turn out to be the best: the candidates for the next evaluation, and the newest versions due
// after them.
type modelCheckpointer[T vec.Float] struct {
	nextBestModelCandidates, laterBestModelCandidates []*ledger.Version[T] // retained with Model.Hold
	bestVersionPlusOne                                uint64               // 1 + the best version saved in the record; 0 if there is none
	earlierBestCount                                  int                  // the earlier best models that are saved, or asked for
	copier                                            *modelCopier
}

// maxLaterBestModelCandidates is the number of versions retained behind the version being
// evaluated. The leader evaluates the newest version next, but a follower may have applied a few
// more by then.
const maxLaterBestModelCandidates = 2

// reset resets the checkpointer for a restored state, and asks for the models that the record lacks. The
// argument rec is nil if the node has no record.
func (k *modelCheckpointer[T]) reset(rec *record.Run, s *replica.State[T], settings config.Checkpoint) error {
	if *k = (modelCheckpointer[T]{copier: k.copier}); rec == nil {
		return nil
	}
	every := uint64(settings.Every.Versions)
	for m := (record.SavedModel{Version: every}); every > 0 && m.Version <= s.Ledger.Version(); m.Version += every {
		if _, err := os.Stat(m.Path(rec.Dir)); err != nil {
			k.copier.requireLocked(m)
		}
	}
	if s.KeepsBestModel() && s.Journal.AwaitsNewest() {
		k.retainCandidate(s.Model, s.Model.Newest())
	}
	return k.saveBest(rec, s, nil)
}

// saveBest makes the record's best model that of the state, or asks the other nodes for it.
func (k *modelCheckpointer[T]) saveBest(rec *record.Run, s *replica.State[T], versions versionStore[T]) (err error) {
	if err := k.saveEarlierBests(rec, s.Journal.Membership.EarlierBests); err != nil {
		return err
	}
	best, ok := s.Best()
	if !ok || k.bestVersionPlusOne == best.Version+1 {
		return nil
	}
	k.bestVersionPlusOne = best.Version + 1
	k.copier.forgetBestLocked()
	held := slices.Concat(k.nextBestModelCandidates, k.laterBestModelCandidates, []*ledger.Version[T]{s.Model.Newest()})
	i := slices.IndexFunc(held, func(v *ledger.Version[T]) bool { return v.Number == best.Version })
	switch kept := rec.Best(); {
	case kept != nil && (kept.Version > best.Version || kept.Version == best.Version && i < 0): // the node is replaying its log
		return nil
	case i < 0:
		k.copier.requireLocked(record.SavedModel{Version: best.Version, IsBest: true})
		return rec.Forget()
	}
	x := held[i].X
	if x == nil { // the version is in a file
		if x, err = versions.readParameters(held[i]); err != nil {
			return err
		}
	}
	return rec.Keep(s.Saved(x), best)
}

// saveEarlierBests keeps the models that were the best on other data, or asks the other nodes for them.
func (k *modelCheckpointer[T]) saveEarlierBests(rec *record.Run, versions []uint64) error {
	for _, version := range versions[k.earlierBestCount:] {
		if err := rec.CopyBest(version); err != nil {
			return err
		}
		m := record.SavedModel{Version: version}
		if _, err := os.Stat(m.Path(rec.Dir)); err != nil {
			k.copier.requireLocked(m)
		}
	}
	k.earlierBestCount = len(versions)
	return nil
}

// saveCheckpoints saves the checkpoints that an applied entry makes due. The argument keepBest says
// whether the run keeps its best model, and versions reads a retained version.
func (k *modelCheckpointer[T]) saveCheckpoints(
	rec *record.Run, s *replica.State[T], e *replica.Effect, keepBest bool, versions versionStore[T],
) error {
	if rec == nil {
		return nil
	}
	if e.Version != nil && s.KeepsVersion(e.Version.Version) {
		if err := rec.Keep(s.Final(), record.Kept{Version: e.Version.Version}); err != nil {
			return err
		}
	}
	if !keepBest {
		return nil
	}
	if e.Version != nil && s.Journal.AwaitsNewest() || e.Opened {
		k.retainCandidate(s.Model, s.Model.Newest())
	}
	if e.Kind != replica.EvaluationEntry {
		return nil
	}
	err := k.saveBest(rec, s, versions)
	k.releaseCandidates(s.Model, e.Evaluated)
	return err
}

// retainCandidate retains a version whose evaluation is due.
func (k *modelCheckpointer[T]) retainCandidate(m *ledger.Model[T], v *ledger.Version[T]) {
	m.Hold(v)
	if len(k.nextBestModelCandidates) == 0 {
		k.nextBestModelCandidates = append(k.nextBestModelCandidates, v)
		return
	}
	k.laterBestModelCandidates = append(k.laterBestModelCandidates, v)
	if len(k.laterBestModelCandidates) > maxLaterBestModelCandidates {
		m.Release(k.laterBestModelCandidates[0])
		k.laterBestModelCandidates = slices.Delete(k.laterBestModelCandidates, 0, 1)
	}
}

// releaseCandidates releases the retained versions up to and including version, which will not be
// evaluated any more.
func (k *modelCheckpointer[T]) releaseCandidates(m *ledger.Model[T], version uint64) {
	held := slices.Concat(k.nextBestModelCandidates, k.laterBestModelCandidates)
	k.nextBestModelCandidates, k.laterBestModelCandidates = nil, nil
	for _, v := range held {
		if v.Number > version {
			k.nextBestModelCandidates = append(k.nextBestModelCandidates, v)
		} else {
			m.Release(v)
		}
	}
}

// adoptCandidate takes ownership of a version from the leader's evaluation queue, while its
// evaluation is being replicated.
func (k *modelCheckpointer[T]) adoptCandidate(v *ledger.Version[T]) {
	k.nextBestModelCandidates = append(k.nextBestModelCandidates, v)
}

// releaseEvaluatedLocked releases a version whose evaluation is being proposed, unless the version may
// turn out to be the best.
func (n *node[T]) releaseEvaluatedLocked(v *ledger.Version[T]) {
	if n.runRecord != nil && n.cfg.Run.KeepsBestModel() {
		n.checkpointer.adoptCandidate(v)
	} else {
		n.state.Model.Release(v)
	}
}
