package coordinator

import (
	"bytes"
	"flag"
	"io"
	"os"
	"strings"
	"testing"

	"weir/coordinator/replay"
	"weir/ledger"
	"weir/problem"
	"weir/replica"
)

var rewrite = flag.Bool("rewrite", false, "write testdata: the log and the snapshot that later builds must read")

// The files of a node that an earlier build wrote: a recorded log with the model's digests, and a
// snapshot from the middle of it.
const (
	writtenLog      = "testdata/ledger"
	writtenSnapshot = "testdata/snapshot"
)

// A node reads the log and the snapshots of earlier builds, and comes to the same state from both.
func TestReadsEarlierBuilds(t *testing.T) {
	cfg := loadConfig(t, fuzzedRun, "name=written").UnderRules(ledger.RulesV5)
	if *rewrite {
		write(t, newTestNode(t, cfg))
	}
	if r, err := replay.Run(t.Context(), cfg, []string{writtenLog}, nil); err != nil || r.Checked == 0 || r.Stopped == "" {
		t.Fatalf("replay: %+v, %v", r, err)
	}
	b, err := os.ReadFile(writtenSnapshot)
	if err != nil {
		t.Fatal(err)
	}
	whole, rest := newTestNode(t, cfg), newTestNode(t, cfg)
	if err := rest.Restore(io.NopCloser(bytes.NewReader(b))); err != nil {
		t.Fatal(err)
	}
	from := rest.state.Entries
	err = replay.Read([]string{writtenLog}, func(index uint64, entry []byte) error {
		if index > from {
			if err := rest.applyBytesLocked(entry); err != nil {
				return err
			}
		}
		return whole.applyBytesLocked(entry)
	})
	if err != nil || from == 0 {
		t.Fatalf("from entry %d: %v", from, err)
	}
	j := whole.state.Journal // a replay records these too, which the snapshot's build did not
	j.Discounts, j.Work = replica.DiscountTotals{}, nil
	if a, b := describeState(t, whole), describeState(t, rest); a != b {
		t.Errorf("the log and the snapshot lead to different states:\n%s\n%s", a, b)
	}
	if warnings := strings.Join(rest.state.Summary().Warnings, "\n"); !strings.Contains(warnings, "evaluated the final model") {
		t.Errorf("only version 1 was evaluated, and the warnings are %q", warnings)
	}
}

// write writes the files with this build.
func write(t *testing.T, n *node[float32]) {
	t.Helper()
	if err := os.RemoveAll(writtenLog); err != nil {
		t.Fatal(err)
	}
	var err error
	if n.logRecorder, err = replay.OpenRecorder(writtenLog); err != nil {
		t.Fatal(err)
	}
	applyEntries(t, n, withRandomIdentity(n.state.Identity()))
	applyRunStart(t, n)
	applyUpdates(t, n)
	applyUpdates(t, n)
	applyEntries(t, n, replica.Evaluation{Version: 1, Time: n.state.Time, Metrics: problem.Metrics{{Name: "loss", Value: 1}}},
		replica.Frame{Client: 1, Seq: 3, Bytes: someUpdate(t, n, 1, 3)})
	snapshot, err := n.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Release()
	var b bytes.Buffer
	if err := snapshot.(*fsmSnapshot[float32]).write(&b); err != nil { //nolint:forcetypeassert // it is ours
		t.Fatal(err)
	}
	if err := os.WriteFile(writtenSnapshot, b.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
	applyUpdates(t, n)
	applyEntries(t, n, replica.Digest{Version: n.state.Ledger.Version(), Digest: n.state.Model.Digest()},
		replica.Command{Kind: ledger.Stop, Time: n.state.Time, Why: "enough"}, replica.Finish{})
	if err := n.logRecorder.Close(); err != nil {
		t.Fatal(err)
	}
}
