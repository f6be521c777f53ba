package quorum

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/coordinator/raftlog"
)

func openDisk(dir string) (storage, error) {
	return openStorage(dir, testFormats, 1<<10, nil, func(error) {}, zap.NewNop())
}

// written is the storage of a node that has entries 1 to n and a snapshot up to another one, 0 for
// none.
func written(t *testing.T, n, snapshot uint64) (dir string) {
	t.Helper()
	dir = t.TempDir()
	s, err := openDisk(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for i := uint64(1); i <= n; i++ {
		if err := s.log.StoreLog(&raft.Log{Index: i, Term: 2, Data: make([]byte, 200)}); err != nil {
			t.Fatal(err)
		}
	}
	if snapshot > 0 {
		sink, err := s.snapshots.Create(raft.SnapshotVersionMax, snapshot, 2, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(sink, "state"); err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// A snapshot from the leader replaces the log before it, also where a crash kept raft from removing
// it. Entries behind the snapshot stay although raft asks for the removal of all, since others may
// count on them.
func TestASnapshotReplacesTheLog(t *testing.T) {
	for _, c := range []struct{ entries, snapshot, first, last uint64 }{
		{20, 50, 0, 0},
		{20, 20, 0, 0},
		{20, 12, 13, 20}, // whole files go
	} {
		s, err := openDisk(written(t, c.entries, c.snapshot))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.log.DeleteRange(1, c.entries); err != nil {
			t.Error(err)
		}
		first, _ := s.log.FirstIndex()
		if last, _ := s.log.LastIndex(); first != c.first || last != c.last {
			t.Errorf("%+v: entries %d to %d are left", c, first, last)
		}
		if err := s.log.StoreLog(&raft.Log{Index: max(c.entries, c.snapshot) + 1, Term: 3}); err != nil {
			t.Error(err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// A node whose log cannot be used ends with what is wrong, where, and what to do.
func TestUnusableLogs(t *testing.T) {
	for _, c := range []struct {
		name   string
		damage func(folder string) error
		is     error
		says   string
	}{
		{"no votes", func(f string) error { return os.Remove(filepath.Join(f, "votes")) }, raftlog.ErrNoVotes, "votes is missing"},
		{"empty votes", func(f string) error { return os.Truncate(filepath.Join(f, "votes"), 0) }, raftlog.ErrNoVotes, "votes is damaged"},
		{
			"no first file", func(f string) error { return os.Remove(filepath.Join(f, "0000000001.log")) }, raftlog.ErrDamaged,
			"entries 1 to 4 are missing",
		},
		{
			"no file in the middle", func(f string) error { return os.Remove(filepath.Join(f, "0000000009.log")) }, raftlog.ErrDamaged,
			"0000000013.log begins with entry 13, and the file before it ends with entry 8",
		},
		{
			"a file of 0 bytes in the middle", func(f string) error { return os.Truncate(filepath.Join(f, "0000000009.log"), 0) },
			raftlog.ErrDamaged, "0000000013.log begins with entry 13, and the file before it ends with entry 8",
		},
		{
			"a short file in the middle", func(f string) error { return os.Truncate(filepath.Join(f, "0000000009.log"), 600) },
			raftlog.ErrDamaged, "0000000013.log begins with entry 13",
		},
		{
			"the log of raft-wal", func(f string) error { return os.WriteFile(filepath.Join(f, "wal-meta.db"), nil, 0o600) }, nil,
			"older weir",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := written(t, 20, 0)
			if err := c.damage(filepath.Join(dir, "raft")); err != nil {
				t.Fatal(err)
			}
			_, err := openDisk(dir)
			if err == nil || c.is != nil && !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.says) {
				t.Fatalf("%v, want %q", err, c.says)
			}
			if c.is != nil && !strings.Contains(err.Error(), resyncHint) {
				t.Errorf("%v: what is to be done?", err)
			}
		})
	}
}

// What a node was writing when it was killed is removed when it starts again, and nothing else.
func TestUnfinishedFilesAreRemoved(t *testing.T) {
	dir := written(t, 20, 12)
	unfinished := []string{".node.json.1.weir-new", "raft/.votes.2.weir-new", "snapshots/3-20-1.tmp/state.bin"}
	others := []string{".lock", "raft/notes", "snapshots/notes"}
	for _, name := range slices.Concat(unfinished, others) {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	s, err := openDisk(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, name := range unfinished {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is left: %v", name, err)
		}
	}
	for _, name := range others {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Error(err)
		}
	}
	if last, _ := s.log.LastIndex(); last != 20 {
		t.Errorf("%d is the last entry, want 20", last)
	}
}
