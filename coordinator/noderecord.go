package coordinator

import (
	"errors"
	"os"
	"path/filepath"

	"weir/internal/atomicfile"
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
