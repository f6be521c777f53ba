package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/compress"
	"weir/internal/suite"
	"weir/protocol"
	"weir/transport"
	"weir/transport/transporttest"
)

// trafficMeter counts what the workers of a lab transfer.
type trafficMeter struct {
	mu             sync.Mutex
	uploadedFrames map[string]int // by the connection's node; "" for the routes
	servedBytes    map[string]int // by the connection's node; "" for the routes
	brokenNode     string         // the direct connection to this node loses all answers
}

// routedConn is a worker's connection with a direct connection to every node of a lab.
type routedConn struct {
	transport.Conn
	meter *trafficMeter
	nodes []string
	node  string // the end of a direct connection; empty for the routes
}

func (c routedConn) Nodes() []string      { return c.nodes }
func (routedConn) CloseOtherConns(string) {}

func (c routedConn) DirectConn(node string) transport.Conn {
	c.node = node
	return c
}

func (c routedConn) Publish(subject string, data []byte) error {
	if strings.Contains(subject, ".update.") {
		c.meter.mu.Lock()
		c.meter.uploadedFrames[c.node]++
		c.meter.mu.Unlock()
	}
	return c.Conn.Publish(subject, data)
}

func (c routedConn) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	isPart := strings.Contains(subject, ".part.")
	if isPart && c.node == c.meter.brokenNode {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	answer, err := c.Conn.Request(ctx, subject, data)
	if isPart || strings.Contains(subject, ".fetch.") {
		c.meter.mu.Lock()
		defer c.meter.mu.Unlock()
		c.meter.servedBytes[c.node] += len(answer)
	}
	return answer, err
}

// meterTraffic gives the lab's workers direct connections.
func (l *lab) meterTraffic() *trafficMeter {
	m := &trafficMeter{uploadedFrames: map[string]int{}, servedBytes: map[string]int{}, brokenNode: "none"}
	l.wire = func(_ string, c transport.Conn) transport.Conn { return routedConn{Conn: c, meter: m, nodes: l.ids} }
	return m
}

// Each byte of a version is downloaded once, over a direct connection, and the nodes share the load.
// Updates go to the leader. A silent node does not stop that.
func TestTransfersUseDirectConns_Long(t *testing.T) {
	suite.Long(t)
	const dim, versions, workers, framesPerUpdate = 200_000, 5, 2, 4
	for name, c := range map[string]struct {
		set, brokenNode string
		spills          bool
		bytesPerVersion int
	}{
		"dense":       {set: "compress.kind=identity", bytesPerVersion: 4 * dim},
		"spilling":    {set: "compress.kind=identity", bytesPerVersion: 4 * dim, spills: true},
		"deltas":      {set: "compress.down={kind: quant}", bytesPerVersion: (4*dim + (versions-1)*dim) / versions},
		"rounded":     {set: "compress.down.format=int8", bytesPerVersion: (versions + 1) * dim * 33 / 32 / versions}, // version 0 too
		"silent node": {set: "compress.kind=identity", bytesPerVersion: 4 * dim, brokenNode: "node-2"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := loadConfig(t, fmt.Sprintf(`
problem: {kind: none, dim: %d}
clients: {count: %d, concurrency: 0, speed: {kind: fixed, median: 100ms}}
aggregate: {kind: fedavg}
stop: {versions: %d}`, dim, workers, versions+1), c.set)
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, cfg, 3)
				l.net.SetFaults(transporttest.Faults{Latency: 10 * time.Millisecond})
				l.tune = func(cfg *Config) { cfg.RecordFrames, cfg.alwaysSpill = false, c.spills }
				m := l.meterTraffic()
				if c.brokenNode != "" {
					m.brokenNode = c.brokenNode
				}
				l.begin(map[string][]uint32{"worker-1": {0}, "worker-2": {1}})
				leader := l.leader()
				l.end()
				if len(m.uploadedFrames) != 1 || m.uploadedFrames[leader] != (versions+1)*workers*framesPerUpdate {
					t.Errorf("%s leads, and the frames went to %v", leader, m.uploadedFrames)
				}
				total := 0
				for _, n := range m.servedBytes {
					total += n
				}
				if want := workers * versions * c.bytesPerVersion; total > want*13/10 || m.servedBytes[""] > total/20 {
					t.Errorf("the workers need about %d bytes, and have downloaded %v", want, m.servedBytes)
				}
				for _, id := range l.ids {
					if id != c.brokenNode && m.servedBytes[id] < total/5 {
						t.Errorf("%s has served too little: %v", id, m.servedBytes)
					}
				}
			})
		})
	}
}

// A node serves stripes only in the offered encoding, and lets go of the version when the worker is done.
func TestStripesOfAVersion(t *testing.T) {
	x := make([]float32, 100_000)
	for i := range x {
		x[i] = float32(i + 1)
	}
	n := newSpillingNode(t, x)
	answer, _ := n.downloads.handlePartRequest("other", protocol.Encode(protocol.NodeRequest{Want: &protocol.Want{Most: 2000}}))
	offer, first, err := protocol.DecodeOffer(answer)
	if err != nil {
		t.Fatal(err)
	}
	part := protocol.Part{Whole: true, From: 1000, Most: 1000}
	ask := func(worker string, r protocol.NodeRequest) []byte {
		answer, _ := n.downloads.handlePartRequest(worker, protocol.Encode(r))
		return answer
	}
	if got := ask("worker", protocol.NodeRequest{Stripe: &protocol.Stripe{Part: part, Bytes: offer.Bytes - 1}}); len(got) > 0 {
		t.Error("the node serves a stripe of another encoding")
	}
	got := ask("worker", protocol.NodeRequest{Stripe: &protocol.Stripe{Part: part, Bytes: offer.Bytes}})
	if !bytes.Equal(got, first[1000:]) {
		t.Errorf("the stripe of %d bytes differs from the offer's", len(got))
	}
	ask("worker", protocol.NodeRequest{Done: &part})
	ask("other", protocol.NodeRequest{Done: &part})
	if commitChange(t, n.state.Model); countVersionFiles(n) > 0 {
		t.Error("the node has kept a version that nobody downloads")
	}
}

// The log holds the sum of a window's updates if that is smaller, with the same model as without.
func TestLogHoldsTheSmallerOfUpdatesAndSum_Long(t *testing.T) {
	suite.Long(t)
	for name, c := range map[string]struct {
		clients  int
		compress string
		spills   bool
		isSummed bool
	}{
		"two dense":        {2, "{kind: identity}", false, true},
		"dense, spilling":  {3, "{kind: identity}", true, true},
		"three int8":       {3, "{kind: quant}", false, false},
		"six int8":         {6, "{kind: quant}", false, true},
		"int8, spilling":   {6, "{kind: quant}", true, true},
		"little top-k":     {6, "{kind: topk, density: 0.03}", false, false},
		"much top-k":       {8, "{kind: topk, density: 0.2, values: fp32}", false, true},
		"top-k, no memory": {8, "{kind: topk, density: 0.2, values: fp32, feedback: ec}", true, true},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := loadConfig(t, `
problem: {kind: none, dim: 270000}
clients: {concurrency: 0, speed: {kind: lognormal, median: 300ms, sigma: 0.5}}
aggregate: {kind: fedavg}
stop: {versions: 2}`, fmt.Sprint("clients.count=", c.clients), "compress="+c.compress)
			var digests [2]string
			for i := range digests {
				synctest.Test(t, func(t *testing.T) {
					l, counts := newLab(t, cfg, 2), newCounters()
					l.tune = func(cfg *Config) { cfg.RecordFrames, cfg.counters, cfg.alwaysSpill = i == 0, counts, c.spills }
					l.begin(map[string][]uint32{"worker-1": []uint32{0, 1, 2, 3, 4, 5, 6, 7}[:c.clients]})
					l.end()
					if digests[i] = l.summary("node-1").ModelDigest; digests[i] != l.summary("node-2").ModelDigest {
						t.Error("the nodes' models differ")
					}
					if summed := int(counts.preAggregatedUpdates.Load()); (summed >= 2*c.clients-1) != (i == 1 && c.isSummed) {
						t.Errorf("run %d has summed %d of %d updates", i, summed, 2*c.clients)
					}
				})
			}
			if digests[0] != digests[1] {
				t.Error("pre-aggregation has changed the model")
			}
		})
	}
}

// While updates keep arriving, a window that lasts far longer than a worker's timeout has one sum, and
// no update is sent twice.
func TestLongWindowHasOneSum(t *testing.T) {
	const clients, framesPerUpdate = 8, 2
	cfg := loadConfig(t, fmt.Sprintf(`
problem: {kind: none, dim: 70000}
clients: {count: %d, concurrency: 0, speed: {kind: fixed, median: 1s}}
aggregate: {kind: fedavg}
stop: {versions: 1}`, clients))
	synctest.Test(t, func(t *testing.T) {
		l, counts := newLab(t, cfg, 3), newCounters()
		l.tune = func(c *Config) { c.RecordFrames, c.counters = false, counts }
		m, hosted := l.meterTraffic(), map[string][]uint32{}
		connect := l.wire
		l.wire = func(name string, c transport.Conn) transport.Conn {
			return &delayedConn{Conn: connect(name, c), delay: time.Duration(hosted[name][0]) * 4 * time.Second}
		}
		for id := range uint32(clients) {
			hosted[fmt.Sprint("worker-", id)] = []uint32{id}
		}
		l.begin(hosted)
		time.Sleep(26 * time.Second)
		if summed := counts.preAggregatedUpdates.Load(); summed > 0 {
			t.Errorf("%d updates were proposed before the window closed", summed)
		}
		l.end()
		if summed := counts.preAggregatedUpdates.Load(); summed != clients || m.uploadedFrames[""] != clients*framesPerUpdate {
			t.Errorf("%d updates were summed, of the frames %v", summed, m.uploadedFrames)
		}
	})
}

// delayedConn takes a long time to publish its first message.
type delayedConn struct {
	transport.Conn
	delay time.Duration
	once  sync.Once
}

func (c *delayedConn) Publish(subject string, data []byte) error {
	if strings.Contains(subject, ".update.") {
		c.once.Do(func() { time.Sleep(c.delay) })
	}
	return c.Conn.Publish(subject, data)
}

// A node that keeps a large model in memory serves it without an encoded copy, also after commits.
func TestLargeVersionIsServedFromItsVector(t *testing.T) {
	x := make([]float32, minSpilledModelBytes/4)
	for i := range x[:len(x)/2] { // dense frames, and frames of zeros
		x[i] = float32(i + 1)
	}
	n := newSpillingNode(t, x)
	n.spiller.isEnabled.Store(false)
	n.downloads.versions = n.downloads.newVersionStore()
	n.state.Model.StoreHeldVersions(nil)
	want, err := compress.EncodeWhole(0, x)
	if err != nil {
		t.Fatal(err)
	}
	var got []byte
	for i := range 1 + len(want)/200_001 {
		piece, _ := n.downloads.handlePartRequest("worker", protocol.Encode(protocol.Part{Whole: true, From: len(got), Most: 200_001}))
		if got = append(got, piece...); i < 2 {
			commitChange(t, n.state.Model)
		}
	}
	if !bytes.Equal(got, want) || n.downloads.source.cache.entries[0].frames != nil {
		t.Errorf("%d of %d bytes arrived; the node has a copy of %d", len(got), len(want), len(n.downloads.source.cache.entries[0].frames))
	}
}

// A leader that writes a large sum to a slow log answers meanwhile, and logs the result after the sum.
func TestStopDuringALargeSumFollowsIt(t *testing.T) {
	const frames = maxFrameBatchesInFlight + 8
	cfg := loadConfig(t, fmt.Sprintf(`
problem: {kind: none, dim: %d}
clients: {count: 2, concurrency: 0, speed: {kind: fixed, median: 2s}}
aggregate: {kind: fedavg}
stop: {versions: 5}`, frames*65_000))
	synctest.Test(t, func(t *testing.T) {
		l, counts := newLab(t, cfg, 2), newCounters()
		l.tune = func(c *Config) {
			c.RecordFrames, c.counters, c.alwaysSpill = false, counts, true
			c.diskWriteHook = func() error {
				time.Sleep(200 * time.Millisecond)
				return nil
			}
		}
		m := l.meterTraffic()
		l.begin(map[string][]uint32{"worker-1": {0, 1}})
		operator := l.net.Connect("operator")
		defer operator.Close()
		subject := l.subjects(operator).WithSender("operator").Control()
		for uploaded, deadline := 0, time.Now().Add(time.Minute); uploaded < 2*frames && time.Now().Before(deadline); {
			m.mu.Lock()
			uploaded = 0
			for _, n := range m.uploadedFrames {
				uploaded += n
			}
			m.mu.Unlock()
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(500 * time.Millisecond) // the sum begins once the log has written its earlier entries
		_, err := operator.Request(t.Context(), subject, protocol.Encode(protocol.Control{Name: cfg.Name, Stop: "enough"}))
		if err != nil || counts.preAggregatedUpdates.Load() > 0 {
			t.Errorf("the stop has missed the sum: %v", err)
		}
		l.end()
		if s := l.summary("node-1"); s.Versions != 1 || s.Updates.Committed != 2 || counts.preAggregatedUpdates.Load() != 2 {
			t.Errorf("%d versions from %+v, of which %d were summed", s.Versions, s.Updates, counts.preAggregatedUpdates.Load())
		}
	})
}
