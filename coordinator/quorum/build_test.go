package quorum

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"weir/coordinator/raftlog"
	"weir/internal/build"
)

var testFormats = raftlog.Formats{Oldest: 6, Newest: 10}

// A node that cannot read its log names the build that can.
func TestAnotherBuildsLog(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "raft"), 0o700); err != nil {
		t.Fatal(err)
	}
	i := newIdentity("node-1", testFormats.Newest)
	f, err := raftlog.Create(filepath.Join(dir, "raft"), 1, testFormats.Newest+1)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(i.write(dir), f.Append([]byte("entry")), f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
	_, err = Open(Config{Node: "node-1", Dir: dir, Formats: testFormats, Log: zap.NewNop()})
	if !errors.Is(err, raftlog.ErrFormat) || !strings.Contains(err.Error(), build.Version()+" wrote it") {
		t.Error(err)
	}
}
