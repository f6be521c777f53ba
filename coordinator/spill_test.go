package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/compress"
	"weir/internal/suite"
	"weir/ledger"
	"weir/protocol"
	"weir/record"
	"weir/replica"
	"weir/simulate"
)

// severalFrames is a run whose updates have several frames, even as int8.
const severalFrames = `
problem: {kind: none, dim: 270000}
clients: {count: 3, concurrency: 3, durations: [0.31, 0.5, 1.1]}
aggregate: {kind: fedbuff, size: 2}
outer: {kind: nesterov}
coordinator: {checkpoint_every: 2}
stop: {versions: 6}
`

// spillAndSnapshot makes a node spill, and take a snapshot after every version.
func spillAndSnapshot(c *Config) {
	c.alwaysSpill, c.RecordFrames, c.snapshotAfterBytes, c.trailingEntries, c.segmentBytes = true, false, 1, 1, 1<<16
}

// Nodes that spill make the simulator's models, also after a restart and after a snapshot from the
// leader.
func TestSpillingChangesNoResult_Long(t *testing.T) {
	suite.Long(t)
	for _, set := range []string{"compress.kind=identity", "compress={kind: quant, down: {kind: quant}}"} {
		t.Run(set, func(t *testing.T) {
			cfg, dir := loadConfig(t, severalFrames, set), filepath.Join(t.TempDir(), "sim")
			rec, err := record.Create(dir, cfg.YAML())
			if err != nil {
				t.Fatal(err)
			}
			result, err := simulate.Run(context.Background(), cfg, simulate.Options{Rows: rec})
			if err != nil || rec.Close() != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, cfg, 3)
				l.tune = spillAndSnapshot
				l.begin(map[string][]uint32{"worker-a": {0, 1}, "worker-b": {2}})
				for _, id := range l.ids {
					time.Sleep(700 * time.Millisecond)
					l.kill(id)
					time.Sleep(700 * time.Millisecond)
					l.startNode(id)
				}
				l.end()
				agree(t, l, dir, result.Summary)
			})
		})
	}
}

// Nodes that spill and nodes that do not work together, whichever leads, and keep the same best model.
func TestOnlySomeNodesSpill(t *testing.T) {
	cfg := loadConfig(t, small, "problem.model={kind: mlp, hidden: [1500]}", "stop.versions=8", "evaluate.every=1",
		"local={lr: 0.1, batch: 8, steps: 1}", "checkpoint.best=loss")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 3)
		l.tune = func(c *Config) {
			if c.Node != "node-3" {
				spillAndSnapshot(c)
			}
		}
		l.begin(map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}})
		time.Sleep(2 * time.Second)
		l.kill("node-3")
		time.Sleep(time.Second)
		l.startNode("node-3")
		l.end()
		want := l.summary("node-3")
		if want.Versions != 8 || want.Updates.Committed != 16 || want.Parameters < 1<<16 {
			t.Errorf("%d versions of %d parameters, from %+v", want.Versions, want.Parameters, want.Updates)
		}
		var bestModels []string
		for _, id := range l.ids {
			if got := l.summary(id); got.ModelDigest != want.ModelDigest || got.Updates != want.Updates {
				t.Errorf("%s ends with %v %+v, node-3 with %v %+v", id, got.ModelDigest, got.Updates, want.ModelDigest, want.Updates)
			} else if got.BestModel != nil {
				bestModels = append(bestModels, l.file(id, got.BestModel.File))
			}
		}
		if len(slices.Compact(bestModels)) != 1 {
			t.Error("the nodes have different best models, or none")
		}
	})
}

// Noise and clipping have state of their own, on which nodes that spill and a node that does not
// still agree after restarts from snapshots.
func TestSpillingWithNoiseAndClipping(t *testing.T) {
	for name, set := range map[string][]string{
		"noise":    {"privacy={kind: client, clip: 0.1}", "aggregate={size: 2, separation: 1}", "outer={kind: sgd}"},
		"clipping": {"aggregate.combine=clip"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := loadConfig(t, severalFrames, append(set, "problem.dim=70000")...)
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, cfg, 3)
				l.tune = func(c *Config) {
					if c.Node != "node-3" {
						spillAndSnapshot(c)
					}
				}
				l.begin(map[string][]uint32{"worker-a": {0, 1}, "worker-b": {2}})
				for _, id := range l.ids {
					time.Sleep(700 * time.Millisecond)
					l.kill(id)
					time.Sleep(700 * time.Millisecond)
					l.startNode(id)
				}
				l.end()
				want := l.summary("node-3")
				for _, id := range l.ids {
					if got := l.summary(id); got.Versions != 6 || got.ModelDigest != want.ModelDigest {
						t.Errorf("%s ends with version %d, %.12s, node-3 with %.12s", id, got.Versions, got.ModelDigest, want.ModelDigest)
					}
				}
			})
		})
	}
}

// newSpillingNode returns a node without raft that spills, at version 0 of the model x.
func newSpillingNode(t *testing.T, x []float32) *node[float32] {
	t.Helper()
	n := newTestNode(t, loadConfig(t, severalFrames, fmt.Sprint("problem.dim=", len(x))))
	n.cfg.Dir, n.cfg.alwaysSpill = t.TempDir(), true
	applyEntries(t, n, withRandomIdentity(n.state.Identity()), &replica.Problem{Dim: len(x), Samples: []int{1, 1, 1}})
	frames, err := compress.EncodeWhole(0, x)
	if err != nil {
		t.Fatal(err)
	}
	for ; len(frames) > 0; frames = frames[compress.SizeOf(frames):] {
		applyEntries(t, n, replica.Start{Frame: frames[:compress.SizeOf(frames)]})
	}
	return n
}

func countVersionFiles(n *node[float32]) int {
	return len(n.downloads.versions.(*fileVersions[float32]).files)
}

// commitChange commits a version that differs from the last in every parameter.
func commitChange(t *testing.T, m *ledger.Model[float32]) {
	t.Helper()
	update, err := compress.EncodeWhole(0, slices.Repeat([]float32{1}, m.Codec().Dim()))
	if err != nil {
		t.Fatal(err)
	}
	frames, why := m.Check(ledger.Command{}, update)
	if why != ledger.None {
		t.Fatal(why)
	}
	m.Decode(frames, 1, 1)
	m.Commit(1, 1, 1)
}

// A download that is encoded piece by piece has the bytes of the whole encoding, also after a
// commit has replaced its version. The commit reuses the version's vector.
func TestPiecesOfAHeldVersion(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	x := make([]float32, 300_000)
	for i := range x { // dense frames, sparse frames and a frame of zeros
		if i < 100_000 || i < 180_000 && i%9 == 0 || i > 290_000 {
			x[i] = random.Float32() - .5
		}
	}
	x[150_001] = float32(math.Copysign(0, -1))
	n := newSpillingNode(t, x)
	vector := n.state.Model.Newest().X
	want, err := compress.EncodeWhole(0, vector)
	if err != nil {
		t.Fatal(err)
	}
	answer, _ := n.downloads.handleDownloadRequest("worker", protocol.Encode(protocol.Want{}))
	offer, got, err := protocol.DecodeOffer(answer)
	if err != nil || offer.Bytes != len(want) {
		t.Fatalf("%+v, %v; want %d bytes", offer, err, len(want))
	}
	for range 2 {
		commitChange(t, n.state.Model)
	}
	if &n.state.Model.Newest().X[0] != &vector[0] || countVersionFiles(n) != 1 {
		t.Errorf("the commits took a new vector, or wrote %d files instead of 1", countVersionFiles(n))
	}
	for from := len(got); from < offer.Bytes; from += maxDownloadPartBytes {
		part, _ := n.downloads.handlePartRequest("worker", protocol.Encode(protocol.Part{Whole: true, From: from}))
		got = append(got, part...)
	}
	if !bytes.Equal(got, want) {
		t.Error("the parts differ from the whole encoding")
	}
	for range 100 {
		from, most := random.IntN(len(want)), 1+random.IntN(1<<random.IntN(19))
		piece, _ := n.downloads.handlePartRequest("worker", protocol.Encode(protocol.Part{Whole: true, From: from, Most: most}))
		if !bytes.Equal(piece, want[from:min(len(want), from+most)]) {
			t.Fatalf("%d bytes from %d differ from the whole encoding", most, from)
		}
	}
	if n.downloads.source.cache.clear(); countVersionFiles(n) != 0 {
		t.Error("the version's file outlives its download")
	}
}

// A version that every worker has downloaded is overwritten without being written to a file.
func TestFinishedDownloadHoldsNoVersion(t *testing.T) {
	n := newSpillingNode(t, slices.Repeat([]float32{2}, 100_000))
	want, err := compress.EncodeWhole(0, n.state.Model.Newest().X)
	if err != nil {
		t.Fatal(err)
	}
	var got []byte
	for range 1 + len(want)/100_001 {
		piece, _ := n.downloads.handlePartRequest("worker", protocol.Encode(protocol.Part{Whole: true, From: len(got), Most: 100_001}))
		got = append(got, piece...)
	}
	if commitChange(t, n.state.Model); !bytes.Equal(got, want) || countVersionFiles(n) > 0 {
		t.Errorf("%d of %d bytes arrived, and %d versions are in files", len(got), len(want), countVersionFiles(n))
	}
	if piece, _ := n.downloads.handlePartRequest("worker", protocol.Encode(protocol.Part{Whole: true, Most: 100})); len(piece) > 0 {
		t.Error("the node serves a version that it has overwritten")
	}
}
