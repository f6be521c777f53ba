package coordinator

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"weir/compress"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// forEachStorage runs a test on a node that keeps everything in memory, and on one that spills. Both
// are at version 0 of the model x, and send compressed versions.
func forEachStorage(t *testing.T, x []float32, test func(t *testing.T, n *node[float32], model []byte)) {
	t.Helper()
	for name, spills := range map[string]bool{"memory": false, "files": true} {
		t.Run(name, func(t *testing.T) {
			n := newTestNode(t, loadConfig(t, severalFrames, fmt.Sprint("problem.dim=", len(x)), "compress.down={kind: topk}"))
			n.cfg.Dir, n.cfg.alwaysSpill = t.TempDir(), spills
			applyEntries(t, n, withRandomIdentity(n.state.Identity()), &replica.Problem{Dim: len(x), Samples: []int{1, 1, 1}})
			model, err := compress.EncodeWhole(0, x)
			if err != nil {
				t.Fatal(err)
			}
			for rest := model; len(rest) > 0; rest = rest[compress.SizeOf(rest):] {
				applyEntries(t, n, replica.Start{Frame: rest[:compress.SizeOf(rest)]})
			}
			test(t, n, model)
		})
	}
}

func TestUpdateBufferReturnsItsFramesInOrder(t *testing.T) {
	forEachStorage(t, slices.Repeat([]float32{2}, 200_000), func(t *testing.T, n *node[float32], update []byte) {
		count := len(appendFrameEnds(nil, update))
		b, err := n.spiller.newUpdateBuffer(count)
		for rest := update; err == nil && len(rest) > 0; rest = rest[compress.SizeOf(rest):] {
			err = b.appendFrame(rest[:compress.SizeOf(rest)])
		}
		if err != nil || count < 3 || b.frameCount() != count || b.isWaitingForLog() != n.spiller.isEnabled.Load() {
			t.Fatalf("%d of %d frames: %v", b.frameCount(), count, err)
		}
		var early [][]byte
		last, err := b.takeFrames(func(frame []byte) error {
			early = append(early, frame)
			return nil
		})
		if err != nil || len(last) == 0 || !bytes.Equal(slices.Concat(append(early, last...)...), update) {
			t.Errorf("%d early and %d last frames are not the update: %v", len(early), len(last), err)
		}
		b.close()
		if b.close(); b.isWaitingForLog() {
			t.Error("a closed buffer waits for the log")
		}
	})
}

func TestVersionStoreServesRecentVersions(t *testing.T) {
	x := slices.Repeat([]float32{2}, 200_000)
	forEachStorage(t, x, func(t *testing.T, n *node[float32], encoded []byte) {
		store, model := n.downloads.versions, n.state.Model
		read := func(d *cachedDownload) []byte {
			if d == nil {
				return nil
			}
			return d.readRange(nil, 0, d.size())
		}
		if !bytes.Equal(read(store.openModel(0)), encoded) || store.openModel(1) != nil {
			t.Error("the store does not serve exactly version 0")
		}
		held := model.Hold(model.Newest())
		var deltas [][]byte
		for version := uint64(1); version <= 3; version++ {
			update, _, err := model.Codec().NewEncoder().Encode(nil, compress.ID{}, nil, slices.Repeat([]float32{float32(version)}, len(x)))
			if err != nil {
				t.Fatal(err)
			}
			frames, _ := model.Check(ledger.Command{}, update)
			model.Decode(frames, 1, 1)
			model.Commit(1, 1, 1)
			deltas = append(deltas, slices.Clone(model.Delta()))
			if err := store.addDelta(model, version); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := store.readParameters(held); err != nil || !slices.Equal(got, x) {
			t.Errorf("a held version has changed: %v", err)
		}
		for have := range 3 {
			got := read(store.openDeltas(protocol.Part{Have: uint64(have) + 1, Version: 3}, 100, model.Dense()))
			if len(got) == 0 || !bytes.Equal(got, slices.Concat(deltas[have:]...)) {
				t.Errorf("the %d bytes from version %d are not its deltas", len(got), have)
			}
		}
		if store.reset(model, 3); store.openDeltas(protocol.Part{Have: 3, Version: 3}, 100, model.Dense()) != nil {
			t.Error("a delta has survived a reset")
		}
	})
}
