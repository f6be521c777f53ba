package quorum

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"weir/coordinator/raftlog"
	"weir/internal/atomicfile"
)

// logSegmentBytes is the default size of a log file.
const logSegmentBytes = 64 << 20

// storage holds raft's log store, stable store and snapshot store.
type storage struct {
	log       raft.LogStore
	stable    raft.StableStore
	snapshots raft.SnapshotStore
	disk      *diskStore // nil if the storage is in memory
}

// logCacheEntryCount is the number of recent entries that are cached in memory, so that replicating
// and applying them reads no file: a follower applies entries a few requests after storing them.
// The cache holds 12 MiB of large frames, or 24 MiB of full batches.
const logCacheEntryCount = 48

// resyncHint is the advice for a node whose folder is unusable.
const resyncHint = "move the folder away and restart the node; it will copy the log from the other nodes"

// openStorage opens the storage in dir, or in memory if dir is empty. Log files have segmentSize
// bytes, and are deleted after snapshots. onError is called when the log cannot be written.
func openStorage(
	dir string, formats raftlog.Formats, segmentSize int, beforeWrite func() error, onError func(error), log *zap.Logger,
) (storage, error) {
	if dir == "" {
		m := raft.NewInmemStore()
		return storage{log: m, stable: m, snapshots: raft.NewInmemSnapshotStore()}, nil
	}
	folder := filepath.Join(dir, "raft")
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return storage{}, fmt.Errorf("coordinator: opening the log: %w", err)
	}
	if _, err := os.Stat(filepath.Join(folder, "wal-meta.db")); err == nil {
		return storage{}, fmt.Errorf(
			"coordinator: %s holds a log in the raft-wal format of an older weir, which this build cannot read: finish the run with the build that started it, or start a new run in an empty folder", folder)
	}
	if err := removeTempFiles(dir); err != nil {
		return storage{}, fmt.Errorf("coordinator: removing temporary files left by a crash: %w", err)
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, newRaftLogger(log))
	if err != nil {
		return storage{}, fmt.Errorf("coordinator: opening snapshots: %w", err)
	}
	d := &diskStore{snapshots: snapshots, beforeWrite: beforeWrite, onError: onError, log: log, voteSynced: make(chan struct{})}
	d.Log, err = raftlog.OpenLog(folder, formats, int64(segmentSize), func(path string, bytes int64) {
		log.Info("truncated an incomplete write at the end of the log", zap.String("file", path), zap.Int64("bytes", bytes))
	})
	if err == nil {
		d.Votes, err = d.reconcileAndOpenVotes(folder)
	}
	if err == nil {
		err = d.probeLatency()
	}
	if err != nil {
		if !errors.Is(err, raftlog.ErrFormat) { // a copy would not help: the other nodes have the same format
			err = fmt.Errorf("%w: %s", err, resyncHint)
		}
		return storage{}, errors.Join(fmt.Errorf("coordinator: opening the log: %w", err), d.Close())
	}
	cached, err := raft.NewLogCache(logCacheEntryCount, d)
	if err != nil {
		return storage{}, errors.Join(err, d.Close())
	}
	return storage{log: cached, stable: d, snapshots: snapshots, disk: d}, nil
}

// checkNewestSnapshot returns an error if the newest snapshot cannot be read. Raft would fall back
// to the previous snapshot, and then fail because the log does not reach back that far.
func (s storage) checkNewestSnapshot(dir string) error {
	all, err := s.snapshots.List()
	if err != nil || len(all) == 0 {
		return nil //nolint:nilerr // only damage to an existing snapshot is reported here
	}
	_, content, err := s.snapshots.Open(all[0].ID)
	if err != nil {
		return fmt.Errorf("%w: %s: %w: %s", raftlog.ErrDamaged, filepath.Join(dir, "snapshots", all[0].ID), err, resyncHint)
	}
	return content.Close()
}

// removeTempFiles removes the temporary files that a killed process has left.
func removeTempFiles(dir string) error {
	var err error
	for _, folder := range []string{".", "raft", "run", "ledger"} {
		if e := atomicfile.RemoveTempFiles(filepath.Join(dir, folder)); !errors.Is(e, fs.ErrNotExist) {
			err = errors.Join(err, e)
		}
	}
	snapshots, _ := os.ReadDir(filepath.Join(dir, "snapshots")) //nolint:errcheck // raft reports an unreadable folder
	for _, s := range snapshots {
		if strings.HasSuffix(s.Name(), ".tmp") {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, "snapshots", s.Name())))
		}
	}
	return err
}

// Close closes what openStorage opened.
func (s storage) Close() error {
	if s.disk == nil {
		return nil
	}
	return s.disk.Close()
}

// newRaftLogger returns a logger for raft that writes to zap. Raft's info level becomes debug.
func newRaftLogger(log *zap.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Info, Output: io.Discard})
	l.RegisterSink(zapSink{log.Named("raft")})
	return l
}

type zapSink struct{ log *zap.Logger }

// Accept writes one of raft's log messages to zap.
func (s zapSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	zapLevel := zapcore.DebugLevel
	switch level {
	case hclog.Warn:
		zapLevel = zapcore.DebugLevel // elections and unreachable peers: the node logs the important cases itself
	case hclog.Error:
		zapLevel = zapcore.WarnLevel
		if slices.Contains(args, any("peer")) || slices.Contains(args, any("target")) {
			zapLevel = zapcore.DebugLevel // a failed RPC: logUnreachablePeers and leaderlessReason report these
		}
	}
	entry := s.log.Check(zapLevel, msg)
	if entry == nil {
		return
	}
	var fields []zap.Field
	for i := 0; i+1 < len(args); i += 2 {
		if key, ok := args[i].(string); ok {
			fields = append(fields, zap.Any(key, args[i+1]))
		}
	}
	entry.Write(fields...)
}
