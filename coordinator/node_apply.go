package coordinator

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/coordinator/quorum"
	"weir/ledger"
	"weir/replica"
	"weir/report"
)

// Apply implements raft.FSM. It applies one committed raft entry, which holds a batch of entries.
func (n *node[T]) Apply(l *raft.Log) any {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.awaitVectorReadersLocked()
	n.digester.isReplaying = l.Index <= n.startIndex
	before, began := n.snapshots.readProgressLocked(), time.Now()
	if replica.Failed(n.state.Ledger.Stopped()) == "" { // this entry may be the failure
		n.state.Interruption.Term = l.Term
	}
	if lead := n.leader.Load(); n.fatalErr == nil {
		if err := n.recoverPanic(func() error {
			return forEachBatchEntry(l, lead != nil && lead.proposer.consumeOwnBatch(l), n.applyEntryLocked)
		}); err != nil &&
			n.fatalErr == nil {
			n.failFatallyLocked(fmt.Errorf("node %s: applying entry %d of its log: %w", n.cfg.Node, l.Index, err))
		}
	}
	n.snapshots.applyTime += time.Since(began)
	n.snapshots.recordEntryLocked(len(l.Extensions)+len(l.Data), before, n.spiller.isEnabled.Load())
	n.publishStatusLocked()
	return nil
}

func (n *node[T]) applyEntryLocked(entry replica.Logged) error {
	if n.logRecorder != nil {
		if err := n.logRecorder.Append(n.state.Entries+1, entry); err != nil {
			return err
		}
	}
	before, wasStarted, now := n.state.Time, n.state.Ledger.Started(), n.runTimeLocked()
	hadGenesis := n.state.Genesis != nil
	err := n.state.ApplyLogged(entry, func(e *replica.Effect) error {
		if n.state.Time != before || !wasStarted {
			n.stateUpdatedAt = time.Now().Add(-time.Duration(max(0, now-n.state.Time))) // run time also advances during an election
		}
		if e.Command.Kind == ledger.Start { // the leader's clock has stood still until now
			n.stateUpdatedAt = time.Now()
		}
		return n.handleEffectLocked(e)
	})
	if hadGenesis {
		return err
	}
	return n.reconcileConfigLocked(n.state.Genesis, err)
}

// handleEffectLocked updates the node's caches, counters and record after an entry is applied, and
// passes the effect to the leader.
func (n *node[T]) handleEffectLocked(e *replica.Effect) error {
	if e.Kind == replica.GenesisEntry {
		if err := n.quorum.SetRunID(n.state.Genesis.Run); err != nil {
			return err
		}
		n.signalGenesisLocked()
	}
	if e.Kind == replica.ResumeEntry {
		if err := n.saveResumedConfigLocked(); err != nil {
			return err
		}
	}
	if e.Kind == replica.AdmissionEntry && e.Decision != nil {
		n.counters.countVerdict(e.Decision)
	}
	if e.Kind == replica.ProblemEntry {
		if err := n.planResourcesLocked(n.state.Dim()); err != nil {
			n.failFatallyLocked(err)
			return err
		}
	}
	if e.Opened {
		n.sizeForModelLocked()
	}
	if e.Version != nil {
		n.snapshots.versionsSinceSnapshot++
		if err := n.downloads.versions.addDelta(n.state.Model, e.Version.Version); err != nil {
			return err
		}
		n.log.Debug("committed", zap.Uint64("version", e.Version.Version), zap.Int("updates", e.Version.Updates),
			zap.Float64("loss", e.Version.TrainLoss))
		n.digester.scheduleLocked(e.Version.Version, n.logRecorder != nil)
	}
	n.requestNoiseLocked(e)
	if e.Digest != nil {
		if err := n.digester.checkLoggedLocked(*e.Digest); err != nil {
			return err
		}
	}
	if err := n.checkpointer.saveCheckpoints(n.runRecord, n.state, e, n.cfg.Run.KeepsBestModel(), n.downloads.versions); err != nil {
		return err
	}
	if e.Finished {
		if err := n.finishRunLocked(); err != nil {
			return err
		}
	}
	for _, f := range n.state.Journal.TakeNewFindings() {
		n.log.Warn(f.String())
	}
	if l := n.leader.Load(); l != nil {
		if e.Version != nil || e.Opened || e.Decision != nil && e.Decision.Stopped != "" {
			n.evalQueue.enqueueIfDueLocked(n.state)
		}
		l.queueEffectLocked(e)
	}
	return n.fatalErr
}

// forwardDigestLocked queues a digest of this node for the log, if the node is the leader.
func (n *node[T]) forwardDigestLocked(x replica.Digest) {
	if l := n.leader.Load(); l != nil {
		l.pendingEvents.digests = append(l.pendingEvents.digests, x)
		l.wakeLoop()
	}
}

// forwardClockSamples passes the other nodes' clock readings to the leader loop, if there is one.
func (n *node[T]) forwardClockSamples(samples []quorum.PeerReply) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l := n.leader.Load(); l != nil {
		l.pendingEvents.clockSamples = append(l.pendingEvents.clockSamples, samples...)
	}
}

// finishRunLocked writes the final record and report, unless the run is about to be resumed.
func (n *node[T]) finishRunLocked() error {
	n.publishStatusLocked()
	if n.state.ResumeIsDue(n.startTerm) {
		return nil
	}
	defer n.finishOnce.Do(func() { close(n.runFinished) })
	if n.runRecord == nil {
		return nil
	}
	if err := n.saveResumedConfigLocked(); err != nil { // a snapshot may have brought the resume
		return err
	}
	summary := n.state.SummaryWithSites(n.cfg.Workers)
	summary.AddFindings(n.modelCopier.checkMissingLocked())
	_, err := report.Finish(n.runRecord, summary, n.state.Final())
	return err
}

// updateFinalRecordLocked writes the record of a finished run again, after it has gained models.
func (n *node[T]) updateFinalRecordLocked() {
	if !n.state.Finished || n.fatalErr != nil {
		return
	}
	if err := n.finishRunLocked(); err != nil {
		n.failFatallyLocked(err)
	}
}

// signalGenesisLocked unblocks the goroutines that are waiting for the run's id.
func (n *node[T]) signalGenesisLocked() {
	select {
	case <-n.genesisApplied:
	default:
		n.publishStatusLocked()
		close(n.genesisApplied)
	}
}

// recoverPanic calls do and converts a panic into an error, so that a corrupt entry stops the node
// with a message instead of a crash.
func (n *node[T]) recoverPanic(do func() error) (err error) {
	defer func() {
		if why := recover(); why != nil {
			n.log.Debug("panic", zap.Any("why", why), zap.Stack("stack"))
			err = fmt.Errorf("internal error while applying a log entry (%v): please report this bug and include the node's folder", why)
		}
	}()
	return do()
}

// failFatallyLocked shuts the node down because it can no longer apply the log or write its record.
func (n *node[T]) failFatallyLocked(err error) {
	if errors.Is(err, syscall.ENOSPC) {
		err = fmt.Errorf("%w: make room in %s and restart this node; the other nodes keep running", err, n.cfg.Dir)
	}
	if errors.Is(err, replica.ErrOtherRun) {
		err = &quorum.FolderError{
			Err: fmt.Errorf("%w: correct the config, or begin a new run with a name or --dir of its own (%s belongs to the other run)", err,
				n.cfg.Dir),
		}
	}
	n.fatalErr = err
	n.publishStatusLocked()
	n.cancelWithError(err)
}

// requestNoiseLocked wakes the noise loop if an entry has changed the next version's noise.
func (n *node[T]) requestNoiseLocked(e *replica.Effect) {
	if n.state.Model.Noise() != nil && (e.Version != nil || e.Opened || e.Kind == replica.NoiseKeyEntry) {
		select {
		case n.noiseRequests <- struct{}{}:
		default:
		}
	}
}

// runNoiseLoop draws the next version's noise without the node's lock, until ctx is done. A commit
// that comes first draws the rest itself.
func (n *node[T]) runNoiseLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.noiseRequests:
		}
		n.mu.Lock()
		draws := n.state.NextNoise()
		n.mu.Unlock()
		if draws != nil {
			draws.Fill(func() bool { return ctx.Err() != nil })
		}
	}
}
