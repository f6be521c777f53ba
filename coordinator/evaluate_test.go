package coordinator

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"weir/compress"
	"weir/protocol"
)

// A leader whose term has ended applies entries of the next one before it has noticed. Versions
// that somebody reads meanwhile, or later, do not change.
func TestLostTermLeavesVersionsAlone(t *testing.T) {
	l := newTestLeader(t, loadConfig(t, fuzzedRun, "evaluate.every=1", "compress.feedback=none"))
	model := l.n.state.Model
	over, end := context.WithCancel(t.Context())
	end()
	applyUpdates(t, l.n)
	<-l.n.evalQueue.versionQueued // the term ends before the version is evaluated
	l.evaluator.runLoop(over)
	for i := range 10 {
		if i == 5 {
			l.close()
		}
		read := model.Hold(model.Newest())
		was := slices.Clone(read.X)
		applyUpdates(t, l.n)
		if !slices.Equal(read.X, was) {
			t.Fatalf("version %d changed while it was read", read.Number)
		}
		model.Release(read)
	}
}

// A worker that no longer has the version it is to evaluate gets it from the leader, however many
// versions were committed since.
func TestServesTheVersionToEvaluate(t *testing.T) {
	l := newTestLeader(t, loadConfig(t, fuzzedRun, "evaluate.every=1", "compress.feedback=none"))
	applyUpdates(t, l.n)
	l.n.mu.Lock()
	v := l.n.evalQueue.takeVersionLocked()
	l.n.mu.Unlock()
	for range 5 {
		applyUpdates(t, l.n)
	}
	want, err := compress.EncodeWhole(v.Number, v.X)
	if err != nil {
		t.Fatal(err)
	}
	got, _ := l.n.downloads.handlePartRequest("worker", protocol.Encode(protocol.Part{Whole: true, Version: v.Number}))
	if !bytes.Equal(got, want) {
		t.Errorf("version %d: %d bytes, want %d", v.Number, len(got), len(want))
	}
}
