package coordinator

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"

	"weir/config"
	"weir/coordinator/raftlog"
	"weir/coordinator/replay"
	"weir/internal/json"
	"weir/ledger"
	"weir/problem"
	"weir/replica"
)

// describeState is a node's state as text, with the summary that it would write.
func describeState(t *testing.T, n *node[float32]) string {
	t.Helper()
	s := n.state
	summary, err := json.Marshal(s.Summary())
	if err != nil {
		t.Fatal(err)
	}
	machine := ledger.Machine[float32]{Ledger: s.Ledger, Model: s.Model}
	scalars, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	scalars.Journal, scalars.Genesis, scalars.Problem = nil, nil, nil // gob ranges over a map, and pointers are others
	return fmt.Sprintf("%s %+v %s", machine.Digest(), scalars, summary)
}

// entriesIn cuts a text into entries, whatever it is, and gives their frames checksums that are
// right.
func entriesIn(log []byte) (entries [][]byte) {
	for len(log) > entryHeaderBytes {
		n := int(min(uint64(binary.LittleEndian.Uint32(log)), uint64(len(log)-entryHeaderBytes)))
		entry := slices.Clone(log[entryHeaderBytes : entryHeaderBytes+n])
		log = log[entryHeaderBytes+n:]
		if k, b, err := replica.OpenEntry(entry); err == nil {
			if a, err := replica.DecodeAdmission(b); err == nil && k == replica.AdmissionEntry {
				copy(a.Frame, withValidChecksums(a.Frame))
			}
			if p, err := replica.DecodeFrame(b); err == nil && k == replica.FrameEntry {
				copy(p.Bytes, withValidChecksums(p.Bytes))
			}
		}
		entries = append(entries, entry)
	}
	return entries
}

// someLogs are logs of runs that went on for a while.
func someLogs(f *testing.F, cfg config.Config) (logs [][]byte) {
	n := newTestNode(f, cfg)
	log := applyRunStart(f, n)
	for range 4 {
		log = append(log, applyUpdates(f, n)...)
	}
	log = append(log, applyEntries(f, n,
		replica.Evaluation{Version: 1, Time: n.state.Time, Metrics: problem.Metrics{{Name: "loss", Value: 1}}},
		replica.Digest{Version: n.state.Ledger.Version(), Digest: n.state.Model.Digest()})...)
	ended := append(slices.Clone(log), applyEntries(f, n, replica.Command{Kind: ledger.Stop, Why: "enough"}, replica.Finish{})...)
	var cut batchProposer // by a change of leader
	cut.appendEntry(replica.Frame{Client: 1, Seq: 1, Bytes: someUpdate(f, n, 1, 1)})
	cut.appendEntry(&replica.Admission{Command: ledger.Command{Kind: ledger.Admit, Client: 1, Seq: 1}, Before: 1})
	cut.appendEntry(replica.Rescue{Secret: newSecret()})
	return [][]byte{log, ended, append(slices.Clone(log), cut.batch...)}
}

// FuzzEntries gives a node any log. Another one that begins with its snapshot, taken anywhere, has
// the same state in the end.
func FuzzEntries(f *testing.F) {
	cfg := loadConfig(f, fuzzedRun)
	for i, log := range someLogs(f, cfg) {
		f.Add(uint16(5*i), log)
	}
	f.Fuzz(func(t *testing.T, snapshotAfter uint16, log []byte) {
		one, two := newTestNode(t, cfg), (*node[float32])(nil)
		for i, entry := range entriesIn(log) {
			if i == int(snapshotAfter) {
				two = restored(t, one)
			}
			if one.applyBytesLocked(entry) != nil {
				return // the node ends
			}
			if two != nil {
				if err := two.applyBytesLocked(entry); err != nil {
					t.Fatal(err)
				}
			}
		}
		if two == nil {
			return
		}
		if a, b := describeState(t, one), describeState(t, two); a != b {
			t.Errorf("a node that began with a snapshot has another state:\n%s\n%s", a, b)
		}
	})
}

// restored is a node that begins with the snapshot of another one.
func restored(t *testing.T, n *node[float32]) *node[float32] {
	t.Helper()
	snapshot, err := n.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Release()
	var b bytes.Buffer
	if err := snapshot.(*fsmSnapshot[float32]).write(&b); err != nil { //nolint:forcetypeassert // it is ours
		t.Fatal(err)
	}
	other := newTestNode(t, n.cfg.Run)
	if err := other.Restore(io.NopCloser(&b)); err != nil {
		t.Fatal(err)
	}
	return other
}

// FuzzReplay replays a recorded log of any entries, with any byte of its file changed. It ends with
// an error, or makes what a node made of these entries.
func FuzzReplay(f *testing.F) {
	cfg := loadConfig(f, fuzzedRun)
	for i, log := range someLogs(f, cfg) {
		f.Add(uint32(200*i), byte(i), log)
	}
	memory := "/dev/shm" // syncs cost nothing there
	if _, err := os.Stat(memory); err != nil {
		memory = ""
	}
	f.Fuzz(func(t *testing.T, at uint32, change byte, log []byte) {
		dir, err := os.MkdirTemp(memory, "weir-fuzz-*")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		r, err := replay.OpenRecorder(dir)
		if err != nil {
			t.Fatal(err)
		}
		n := newTestNode(t, cfg)
		n.logRecorder = r
		digests := map[uint64]string{0: n.state.Model.Digest()}
		for _, entry := range entriesIn(log) {
			if n.applyBytesLocked(entry) != nil {
				break
			}
			digests[n.state.Entries] = n.state.Model.Digest()
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		flip(t, dir, at, change)
		got, err := replay.Run(t.Context(), cfg, []string{dir}, nil)
		if want := digests[got.Entries]; err == nil && got.Digest != want {
			t.Errorf("%d entries make the model %s, and made %s", got.Entries, got.Digest, want)
		}
	})
}

// flip changes a byte of the log in dir, if there is one.
func flip(t *testing.T, dir string, at uint32, change byte) {
	t.Helper()
	files, err := raftlog.ListFiles(dir)
	if err != nil || len(files) == 0 {
		return
	}
	b, err := os.ReadFile(files[0])
	if err == nil {
		b[int(at)%len(b)] ^= change
		err = os.WriteFile(files[0], b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// applyBytesLocked applies one encoded entry. Any error is fatal for the node.
func (n *node[T]) applyBytesLocked(entry []byte) error {
	return n.applyEntryLocked(replica.Logged{Bytes: entry})
}
