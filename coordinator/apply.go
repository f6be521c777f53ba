package coordinator

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/coordinator/quorum"
	"weir/replica"
	"weir/report"
)

// Apply applies a batch of committed entries. Raft calls it, one batch at a time.
func (n *node[T]) Apply(l *raft.Log) any {
	n.mu.Lock()
	defer n.mu.Unlock()
	if lead := n.lead.Load(); n.broken == nil {
		if err := n.unharmed(func() error { return unbatch(l, lead != nil && lead.proposals.made(l), n.takeLogged) }); err != nil &&
			n.broken == nil {
			n.breakDown(fmt.Errorf("node %s: applying entry %d of its log: %w", n.cfg.Node, l.Index, err))
		}
	}
	n.logged += int64(len(l.Extensions) + len(l.Data))
	if n.snapshotDue() {
		select {
		case n.snapshots <- struct{}{}:
		default:
		}
	}
	n.show()
	return nil
}

// take applies an entry. After an error the node cannot continue.
func (n *node[T]) take(entry []byte) error { return n.takeLogged(replica.Logged{Bytes: entry}) }

func (n *node[T]) takeLogged(entry replica.Logged) error {
	if n.recorder != nil {
		if err := n.recorder.Append(n.state.Entries+1, entry); err != nil {
			return err
		}
	}
	before, ran, now := n.state.Time, n.state.Ledger.Started(), n.now()
	begun := n.state.Genesis != nil
	err := n.state.ApplyLogged(entry, func(e *replica.Effect) error {
		if n.state.Time != before || !ran {
			n.at = time.Now().Add(-time.Duration(max(0, now-n.state.Time))) // it may have waited for a leader
		}
		return n.notice(e)
	})
	if begun {
		return err
	}
	return n.reconcileConfig(n.state.Genesis, err)
}

// notice handles an effect of an entry.
func (n *node[T]) notice(e *replica.Effect) error {
	if e.Kind == replica.GenesisEntry {
		if err := n.quorum.Began(n.state.Genesis.Run); err != nil {
			return err
		}
		n.begin()
	}
	if e.Kind == replica.AdmissionEntry && e.Decision != nil {
		n.counts.decide(e.Decision)
	}
	if e.Opened {
		n.opened()
	}
	if e.Version != nil {
		n.commits++
		n.frames.add(e.Version.Version, n.state.Model.Frames(n.frames.reuse()))
		n.log.Debug("committed", zap.Uint64("version", e.Version.Version), zap.Int("updates", e.Version.Updates),
			zap.Float64("loss", e.Version.TrainLoss))
		n.digest(e.Version.Version)
	}
	if e.Digest != nil {
		if err := n.checks.leader(e.Digest.Version, e.Digest.Digest); err != nil {
			return err
		}
	}
	if err := n.keeper.keep(n.rec, n.state, e, n.cfg.Run.Checkpoint.Best != ""); err != nil {
		return err
	}
	if e.Finished {
		if err := n.finish(); err != nil {
			return err
		}
	}
	if e.Warning != "" {
		n.log.Warn(e.Warning)
	}
	if l := n.lead.Load(); l != nil {
		if e.Version != nil || e.Opened || e.Decision != nil && e.Decision.Stopped != "" {
			n.evaluator.consider(n.state)
		}
		l.applied(e)
	}
	return n.broken
}

// finish completes the record, unless the run is to continue.
func (n *node[T]) finish() error {
	n.show()
	if n.state.ResumeIsDue() {
		return nil
	}
	defer n.once.Do(func() { close(n.done) })
	if n.rec == nil {
		return nil
	}
	_, err := report.Finish(n.rec, n.state.Summary(), n.state.Final())
	return err
}

// begin unblocks the goroutines that wait for the run's id. The caller holds the lock.
func (n *node[T]) begin() {
	select {
	case <-n.begun:
	default:
		n.show()
		close(n.begun)
	}
}

// unharmed converts a panic into an error, so that an unreadable entry stops the node with a
// message.
func (n *node[T]) unharmed(do func() error) (err error) {
	defer func() {
		if why := recover(); why != nil {
			n.log.Debug("panic", zap.Any("why", why), zap.Stack("stack"))
			err = fmt.Errorf("weir fails at an entry (%v): please report this with the node's folder", why)
		}
	}()
	return do()
}

// breakDown stops a node whose state or record can no longer follow the log. The caller holds the
// lock.
func (n *node[T]) breakDown(err error) {
	if errors.Is(err, syscall.ENOSPC) {
		err = fmt.Errorf("%w: make room in %s and start it again; the others go on", err, n.cfg.Dir)
	}
	if errors.Is(err, replica.ErrOtherRun) {
		err = &quorum.FolderError{
			Err: fmt.Errorf("%w: correct the config, or begin a new run with a name or --dir of its own (%s is the other run's)", err,
				n.cfg.Dir),
		}
	}
	n.broken = err
	n.show()
	n.fail(err)
}
