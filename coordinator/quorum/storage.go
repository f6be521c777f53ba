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

// logSegment is the size of a log file.
const logSegment = 64 << 20

// storage has raft's log, votes and snapshots.
type storage struct {
	log       raft.LogStore
	stable    raft.StableStore
	snapshots raft.SnapshotStore
	disk      *disk // nil in memory
}

// cachedEntries is the number of newest entries in memory, so that replicating and applying them
// reads no file: a follower applies what it has stored some requests ago. That is 12 MiB of large
// frames, and 24 MiB of full batches.
const cachedEntries = 48

// copyAgain is the hint for a node whose folder is unusable.
const copyAgain = "move the folder away and start the node again: it gets a copy from the others"

// openStorage opens the storage in dir; an empty dir keeps it in memory. Log files have segmentSize
// bytes, and are deleted after snapshots. Failed is called when the log cannot be written.
func openStorage(
	dir string, formats raftlog.Formats, segmentSize int, fault func() error, failed func(error), log *zap.Logger,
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
			"coordinator: %s holds the log of an older weir, in raft-wal's format, which this one cannot read: end the run with the weir that began it, or start it anew in an empty folder", folder)
	}
	if err := tidy(dir); err != nil {
		return storage{}, fmt.Errorf("coordinator: removing what a crash left: %w", err)
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, hclogTo(log))
	if err != nil {
		return storage{}, fmt.Errorf("coordinator: opening snapshots: %w", err)
	}
	d := &disk{snapshots: snapshots, fault: fault, failed: failed, log: log, voted: make(chan struct{})}
	d.Log, err = raftlog.OpenLog(folder, formats, int64(segmentSize), func(path string, bytes int64) {
		log.Info("cut off what a crash left at the end of the log", zap.String("file", path), zap.Int64("bytes", bytes))
	})
	if err == nil {
		d.Votes, err = d.open(folder)
	}
	if err == nil {
		err = d.probe()
	}
	if err != nil {
		if !errors.Is(err, raftlog.ErrFormat) { // the other nodes have the same
			err = fmt.Errorf("%w: %s", err, copyAgain)
		}
		return storage{}, errors.Join(fmt.Errorf("coordinator: opening the log: %w", err), d.Close())
	}
	cached, err := raft.NewLogCache(cachedEntries, d)
	if err != nil {
		return storage{}, errors.Join(err, d.Close())
	}
	return storage{log: cached, stable: d, snapshots: snapshots, disk: d}, nil
}

// damaged returns an error if the newest snapshot cannot be read. Raft then takes the one before
// it, and fails since the log does not go back so far.
func (s storage) damaged(dir string) error {
	all, err := s.snapshots.List()
	if err != nil || len(all) == 0 {
		return nil //nolint:nilerr // not what is asked here
	}
	_, content, err := s.snapshots.Open(all[0].ID)
	if err != nil {
		return fmt.Errorf("%w: %s: %w: %s", raftlog.ErrDamaged, filepath.Join(dir, "snapshots", all[0].ID), err, copyAgain)
	}
	return content.Close()
}

// tidy removes temporary files of a killed process.
func tidy(dir string) error {
	var err error
	for _, folder := range []string{".", "raft", "run", "ledger"} {
		if e := atomicfile.Clean(filepath.Join(dir, folder)); !errors.Is(e, fs.ErrNotExist) {
			err = errors.Join(err, e)
		}
	}
	snapshots, _ := os.ReadDir(filepath.Join(dir, "snapshots")) //nolint:errcheck // raft says what is wrong with it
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

// hclogTo adapts raft's logger to zap. Raft's info becomes debug.
func hclogTo(log *zap.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Info, Output: io.Discard})
	l.RegisterSink(zapSink{log.Named("raft")})
	return l
}

type zapSink struct{ log *zap.Logger }

// Accept logs one line of raft's log.
func (s zapSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	at := zapcore.DebugLevel
	switch level {
	case hclog.Warn:
		at = zapcore.DebugLevel // elections and lost peers: the node itself logs what matters
	case hclog.Error:
		at = zapcore.WarnLevel
		if slices.Contains(args, any("peer")) || slices.Contains(args, any("target")) {
			at = zapcore.DebugLevel // a call to another node: see watchAbsent and lacks
		}
	}
	entry := s.log.Check(at, msg)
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
