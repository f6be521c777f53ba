package coordinator

import (
	"bytes"
	"sync"
	"testing"

	"weir/compress"
	"weir/ledger"
	"weir/protocol"
)

// newTestDownloadServer returns a server of the newest version of a state.
func newTestDownloadServer(t *testing.T, spills bool) *downloadServer[float32] {
	t.Helper()
	cfg := &Config{Node: "node-1", Run: loadConfig(t, fuzzedRun), Dir: t.TempDir()}
	stateLocked := newTestState(t, cfg.Run)
	limiter, _ := newTestRateLimiter()
	d := &downloadServer[float32]{
		cfg: cfg, rateLimiter: limiter, spiller: &spiller{cfg: cfg}, vectorReaders: new(vectorReaders),
		source: &versionSource[float32]{
			mu: new(sync.Mutex), stateLocked: stateLocked,
			findVersionLocked: func(uint64) *ledger.Version[float32] { return stateLocked().Model.Newest() },
		},
	}
	d.spiller.isEnabled.Store(spills)
	d.resetVersionsLocked(stateLocked())
	return d
}

// Every store serves the same bytes, and a request for a version that the node lacks has a cost.
func TestDownloadServerOffersTheNewestVersion(t *testing.T) {
	for _, spills := range []bool{false, true} {
		d := newTestDownloadServer(t, spills)
		want, err := compress.EncodeWhole(0, d.source.stateLocked().Model.Newest().X)
		if err != nil {
			t.Fatal(err)
		}
		offer, cost := d.handleDownloadRequest("worker", protocol.Encode(protocol.Want{Most: 10}))
		rest, _ := d.handlePartRequest("worker", protocol.Encode(protocol.Part{Whole: true, From: 10, Most: 1000}))
		if !bytes.HasSuffix(offer, want[:10]) || !bytes.Equal(rest, want[10:]) || cost != 0 {
			t.Errorf("spills %v: got %x and %x for %v tokens, want %x", spills, offer, rest, cost, want)
		}
		if _, cost := d.handleDownloadRequest("worker", protocol.Encode(protocol.Want{AtLeast: 1})); cost != uselessMessageCost {
			t.Errorf("spills %v: a request for a future version costs %v", spills, cost)
		}
		if answer, _ := d.handleDownloadRequest("worker", protocol.Encode(protocol.Want{Most: -1})); answer != nil {
			t.Errorf("spills %v: a malformed request is answered with %q", spills, answer)
		}
	}
}
