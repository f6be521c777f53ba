package replay_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/coordinator/raftlog"
	"weir/coordinator/replay"
	"weir/ledger"
	"weir/replica"
)

// writeChangedLog records the entries as change returns them.
func writeChangedLog(t *testing.T, entries [][]byte, change func([][]byte) [][]byte) (dir string) {
	t.Helper()
	dir = t.TempDir()
	r, err := replay.OpenRecorder(dir)
	if err != nil {
		t.Fatal(err)
	}
	for i, e := range change(slices.Clone(entries)) {
		if err := r.Append(uint64(i)+1, replica.Logged{Bytes: e}); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	return dir
}

// first is the first entry of a kind from one on.
func first(entries [][]byte, k replica.Kind, from int) int {
	return from + slices.IndexFunc(entries[from:], func(e []byte) bool { return replica.Kind(e[0]) == k })
}

// A log is replayed from one folder or several, as far as it goes, and fails with the entry that
// does not fit.
func TestReplayNamesEachInconsistency(t *testing.T) {
	cfg, err := config.Load("testdata/run.yaml", nil)
	if err != nil {
		t.Fatal(err)
	}
	var entries [][]byte
	err = replay.Read([]string{"../testdata/ledger"}, func(_ uint64, e []byte) error {
		entries = append(entries, slices.Clone(e))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	same := func(e [][]byte) [][]byte { return e }
	half := func(e [][]byte) [][]byte { return e[:len(e)/2] }
	damaged := func(dir string) string {
		path := filepath.Join(dir, "0000000001.log")
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 1
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	whole := writeChangedLog(t, entries, same)
	for _, c := range []struct {
		name    string
		folders []string
		says    string // empty where the log is sound
		is      error
		ends    bool // the run's end is in it
	}{
		{"whole", []string{whole}, "", nil, true},
		{"half", []string{writeChangedLog(t, entries, half)}, "", nil, false},
		{"half and whole", []string{writeChangedLog(t, entries, half), whole}, "", nil, true},
		{"damaged", []string{damaged(writeChangedLog(t, entries, same))}, "0000000001.log: record ", raftlog.ErrDamaged, false},
		{"damaged and whole", []string{damaged(writeChangedLog(t, entries, same)), whole}, "", nil, true},
		{"a digest of another model", []string{writeChangedLog(t, entries, func(e [][]byte) [][]byte {
			i := first(e, replica.DigestEntry, 0)
			e[i] = replica.Digest{Version: 1, Digest: "abc"}.Append(nil)
			return e
		})}, "but abc in the log", replay.ErrInconsistentLog, false},
		{"a digest of no model", []string{writeChangedLog(t, entries, func(e [][]byte) [][]byte {
			return slices.Insert(e, len(e)/2, replica.Digest{Version: 1 << 40, Digest: "abc"}.Append(nil))
		})}, "a digest of version 1099511627776", replay.ErrInconsistentLog, false},
		{"time that falls", []string{writeChangedLog(t, entries, func(e [][]byte) [][]byte {
			return slices.Insert(e, len(e)/2, replica.Command{Kind: ledger.Tick, Time: 1}.Append(nil))
		})}, "the timestamp decreases by", replay.ErrInconsistentLog, false},
		{"two histories", []string{whole, writeChangedLog(t, entries, func(e [][]byte) [][]byte {
			i := first(e, replica.DigestEntry, len(e)/2)
			e[i] = bytes.Repeat([]byte{byte(replica.DigestEntry)}, 9)
			return e
		})}, "the logs are from different runs", replay.ErrInconsistentLog, false},
		{"a gap", []string{writeChangedLog(t, entries, half), writeChangedLog(t, entries, same) + "/none"}, "no such file", nil, false},
	} {
		r, err := replay.Run(t.Context(), cfg, c.folders, nil)
		if c.says == "" {
			if err != nil || (r.Stopped != "") != c.ends || r.Versions == 0 {
				t.Errorf("%s: %+v, %v", c.name, r, err)
			}
			continue
		}
		if err == nil || !strings.Contains(err.Error(), c.says) || c.is != nil && !errors.Is(err, c.is) {
			t.Errorf("%s: %v, want %q", c.name, err, c.says)
		}
	}
}
