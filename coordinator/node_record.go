package coordinator

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"weir/internal/atomicfile"
	"weir/problem"
	"weir/record"
)

// openRecord opens the run record in the node's folder, and leaves its results unchanged: the log
// has not shown yet whether this process is configured for that run.
func (n *node[T]) openRecord() (*record.Run, error) {
	dir := filepath.Join(n.cfg.Dir, "run")
	if _, err := os.Stat(filepath.Join(dir, record.ConfigFile)); errors.Is(err, os.ErrNotExist) {
		return record.Create(dir, n.cfg.Run.Written())
	}
	if _, hasSummary, _ := record.ReadSummary(dir); !hasSummary && !hasRecordedVersions(dir) {
		// The stored config may be that of a start that was refused.
		if err := atomicfile.WriteBytes(filepath.Join(dir, record.ConfigFile), n.cfg.Run.Written()); err != nil {
			return nil, err
		}
	}
	return record.Reopen(dir)
}

// saveResumedConfigLocked gives the record this node's stop conditions and learning rates, once the log has them.
func (n *node[T]) saveResumedConfigLocked() error {
	if !n.cfg.Resume || n.runRecord == nil || !bytes.Equal(n.state.Genesis.Config, n.cfg.Run.Shared()) {
		return nil
	}
	n.runRecord.Config = n.cfg.Run.Written()
	return atomicfile.WriteBytes(filepath.Join(n.runRecord.Dir, record.ConfigFile), n.runRecord.Config)
}

// replaySink is the sink of a node that applies its log from the first entry, and so writes every
// row again. It truncates the record only before the first of those rows, which follows the check
// of the node's config against the log.
type replaySink struct {
	journalSink
	isTruncated bool
}

// Version appends a version's row.
func (r *replaySink) Version(v record.VersionRow) error {
	if err := r.truncateOnce(); err != nil {
		return err
	}
	return r.journalSink.Version(v)
}

// Update appends an update's row.
func (r *replaySink) Update(u record.UpdateRow) error {
	if err := r.truncateOnce(); err != nil {
		return err
	}
	return r.journalSink.Update(u)
}

func (r *replaySink) truncateOnce() error {
	if r.isTruncated || r.runRecord == nil {
		return nil
	}
	r.isTruncated = true
	return r.runRecord.Rewind(0, 0)
}

// journalSink writes the journal's rows to the live page's history and, if there is one, to the run
// record.
type journalSink struct {
	runRecord *record.Run // nil if the node runs in memory
	history   *record.History
}

// Version appends a version's row.
func (r journalSink) Version(v record.VersionRow) error {
	r.history.Add(v)
	if r.runRecord == nil {
		return nil
	}
	return r.runRecord.Version(v)
}

// Update appends an update's row.
func (r journalSink) Update(u record.UpdateRow) error {
	if r.runRecord == nil {
		return nil
	}
	return r.runRecord.Update(u)
}

// Clients stores the per-client metrics of a version.
func (r journalSink) Clients(version uint64, all []problem.Own) error {
	if r.runRecord == nil {
		return nil
	}
	return r.runRecord.Clients(version, all)
}

// Rewind truncates the rows to the counts stored in a snapshot. Without a record, the history
// restarts empty.
func (r journalSink) Rewind(versions, updates int) error {
	*r.history = *record.NewHistory()
	if r.runRecord == nil {
		return nil
	}
	err := r.runRecord.Rewind(versions, updates)
	h, readErr := record.ReadHistory(r.runRecord.Dir)
	if readErr == nil {
		*r.history = *h
	}
	return errors.Join(err, readErr)
}

// saveInterim saves the newest model of an unfinished run. It needs neither a quorum nor a worker,
// and training continues while the model is written.
func (n *node[T]) saveInterim() error {
	if n.cfg.Dir == "" {
		return nil
	}
	n.interimResultMu.Lock()
	defer n.interimResultMu.Unlock()
	_, saved := record.FindInterim(n.cfg.Dir)
	n.mu.Lock()
	s := n.state
	if n.fatalErr != nil || s.Finished || s.Ledger.Version() <= saved { // a restarted node passes through old versions
		n.mu.Unlock()
		return nil
	}
	newest := s.Model.Hold(s.Model.Newest())
	n.vectorReaders.count++
	interim, err := record.NewInterim(s.Summary(), s.Saved(newest.X))
	flushErr := n.runRecord.Flush()
	n.mu.Unlock()
	if err == nil {
		err = interim.Save(n.cfg.Dir)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.vectorReaders.count--
	s.Model.Release(newest)
	return errors.Join(err, flushErr)
}

// saveOrRemoveInterimResult runs when the node shuts down. It saves the newest model of an
// unfinished run, and removes the interim result of a run whose final result is on disk.
func (n *node[T]) saveOrRemoveInterimResult() {
	n.mu.Lock()
	isFinal := n.cfg.Dir != "" && n.state.Finished && n.fatalErr == nil
	n.mu.Unlock()
	var err error
	if isFinal {
		err = record.RemoveInterim(n.cfg.Dir)
	} else {
		err = n.saveInterim()
	}
	if err != nil {
		n.log.Warn("cannot update the interim model; the log still has every version", zap.Error(err))
	}
}
