package replay

import (
	"errors"
	"fmt"
	"os"

	"weir/coordinator/raftlog"
	"weir/replica"
)

// Recorder appends the run's entries to a recorded log, in the file format of package raftlog.
// Indices count the applied entries from 1. Restoring a snapshot leaves a gap, and the next file
// starts after that gap.
type Recorder struct {
	Format uint32 // the run's log format number

	dir       string
	lastIndex uint64        // newest entry that is recorded or covered by a snapshot; 0 if none
	file      *raftlog.File // nil until the first entry is appended
}

// logFormats is the range of log formats that this build can read.
var logFormats = raftlog.Formats{Oldest: replica.LogFormat, Newest: replica.NewestLogFormat}

const maxSegmentBytes = 1 << 30 // a new file is started beyond this size

// OpenRecorder opens the recorded log in dir for appending after its last complete entry. Raft reapplies
// any entries that a crash has truncated.
func OpenRecorder(dir string) (*Recorder, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("coordinator: recording frames: %w", err)
	}
	r := &Recorder{dir: dir, Format: replica.NewestLogFormat}
	files, err := raftlog.ListFiles(dir)
	if err != nil || len(files) == 0 {
		return r, err
	}
	newest := files[len(files)-1]
	f, tail, err := raftlog.Open(newest, logFormats, func(raftlog.Record) error { return nil })
	if err != nil {
		return nil, fmt.Errorf("coordinator: cannot append to the recorded log: %w: move %s elsewhere and restart; weir replay can read the missing entries from other nodes' logs", err, newest)
	}
	r.file, r.lastIndex = f, tail.Last
	return r, f.TruncateAndSync()
}

// Append appends an entry unless it is already recorded, because raft reapplies entries after a
// restart.
func (r *Recorder) Append(index uint64, entry replica.Logged) error {
	if index <= r.lastIndex {
		return nil
	}
	err := r.rotateIfNeeded(index)
	if err == nil {
		err = r.file.Append(entry.Bytes, entry.Frame)
	}
	if err == nil {
		err = r.file.Flush() // so that killing the process loses no applied entry
	}
	if err != nil {
		return fmt.Errorf("coordinator: recording frames: %w", err)
	}
	r.lastIndex = index
	return nil
}

// rotateIfNeeded starts a new file if the current file is full or index does not follow its last
// entry.
func (r *Recorder) rotateIfNeeded(index uint64) error {
	if r.file != nil && index == r.file.LastIndex()+1 && r.file.Size() <= maxSegmentBytes {
		return nil
	}
	if err := r.Close(); err != nil {
		return err
	}
	var err error
	r.file, err = raftlog.Create(r.dir, index, r.Format)
	return err
}

// PrepareSync returns a function that syncs all entries appended so far, and may run concurrently with
// Append. Afterwards raft may compact its own log.
func (r *Recorder) PrepareSync() (func() error, error) {
	if r.file == nil {
		return func() error { return nil }, nil
	}
	sync, err := r.file.PrepareSync()
	return func() error {
		if err := sync(); !errors.Is(err, os.ErrClosed) { // Close has already synced the file
			return err
		}
		return nil
	}, err
}

// SkipThrough marks the entries up to index as covered by a snapshot, so that they are not recorded.
func (r *Recorder) SkipThrough(index uint64) { r.lastIndex = max(r.lastIndex, index) }

// Close syncs and closes the current file. A later Append starts a new file.
func (r *Recorder) Close() error {
	if r.file == nil {
		return nil
	}
	err := errors.Join(r.file.Sync(), r.file.Close())
	r.file = nil
	return err
}
