package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/compress"
	"weir/internal/suite"
	"weir/problem"
	"weir/problem/none"
	"weir/protocol"
	"weir/transport"
	"weir/transport/transporttest"
	"weir/worker"
)

// observedProblem starts from noise, and records the vectors that a worker passes to it.
type observedProblem struct {
	*none.Problem
	seed           uint64
	roundTime      time.Duration
	evaluationTime time.Duration

	mu          sync.Mutex
	version0    []float32 // as the first round has got it, if keepsModel
	keepsModel  bool
	vectors     map[*float32]bool
	rounds      int
	evaluations int
}

func newObservedProblem(clients, dim int, seed uint64) *observedProblem {
	return &observedProblem{Problem: none.New(clients, dim), seed: seed, vectors: map[*float32]bool{}}
}

func (p *observedProblem) Start(x []float32) error {
	none.Noise(x, p.seed)
	return nil
}

func (p *observedProblem) Operator() problem.Operator[float32] { return p }

func (p *observedProblem) Work(_ context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	time.Sleep(p.roundTime)
	clear(delta)
	delta[r.Number] = 1
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.keepsModel && r.Version == 0 {
		p.version0 = slices.Clone(x)
	}
	p.vectors[&x[0]], p.vectors[&delta[0]] = true, true
	p.rounds++
	return problem.Report{Steps: 1, Samples: 1}, nil
}

func (p *observedProblem) Evaluate(_ context.Context, x []float32, _ problem.Each) (problem.Metrics, error) {
	time.Sleep(p.evaluationTime)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.vectors[&x[0]] = true
	p.evaluations++
	return nil, nil
}

// meteredConn counts a worker's transfers of models.
type meteredConn struct {
	transport.Conn
	*transferMeter
}

type transferMeter struct {
	loseFrame int64

	uploadedFrames, downloadedBytes atomic.Int64
	firstFrameAt, lastFrameAt       atomic.Int64
	downloadSubject                 atomic.Value
}

// countFrame counts a frame of the initial model, and reports whether the frame is to be lost.
func (c meteredConn) countFrame(subject string, data []byte) (lose bool) {
	if r, err := protocol.DecodeResult(data); !strings.Contains(subject, ".result.") || err != nil || len(r.Frames) == 0 {
		return false
	}
	c.firstFrameAt.CompareAndSwap(0, time.Now().UnixNano())
	c.lastFrameAt.Store(time.Now().UnixNano())
	return c.uploadedFrames.Add(1) == c.loseFrame
}

func (c meteredConn) Publish(subject string, data []byte) error {
	if c.countFrame(subject, data) {
		return nil
	}
	return c.Conn.Publish(subject, data)
}

func (c meteredConn) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	c.countFrame(subject, data)
	answer, err := c.Conn.Request(ctx, subject, data)
	if strings.Contains(subject, ".part.") {
		c.downloadSubject.Store(subject)
		c.downloadedBytes.Add(int64(len(answer)))
	}
	return answer, err
}

const (
	transferFrames    = 48
	transferDim       = transferFrames * 65_000
	transferRoundTrip = 100 * time.Millisecond
)

// transferLab is a run of one version and one client, whose worker is a long way from the nodes.
type transferLab struct {
	*lab
	meter transferMeter
}

func inTransferLab(t *testing.T, nodes int, test func(l *transferLab)) {
	t.Helper()
	cfg := loadConfig(t, fmt.Sprintf(`
problem: {kind: none, dim: %d}
clients: {count: 1, concurrency: 1}
compress: {kind: topk, k: 1, feedback: none}
aggregate: {kind: fedavg}
stop: {versions: 1}
`, transferDim))
	synctest.Test(t, func(t *testing.T) {
		l := &transferLab{lab: newLab(t, cfg, nodes)}
		l.net.SetFaults(transporttest.Faults{Latency: transferRoundTrip / 2})
		l.tune = func(c *Config) { c.RecordFrames = false }
		l.wire = func(_ string, c transport.Conn) transport.Conn { return meteredConn{c, &l.meter} }
		l.begin(nil)
		test(l)
	})
}

// startWorkerWithSeed starts a worker whose initial model depends on the seed.
func (l *transferLab) startWorkerWithSeed(seed uint64) *observedProblem {
	p := newObservedProblem(1, transferDim, seed)
	p.keepsModel = true
	l.serve = func(ctx context.Context, c worker.Config) error {
		c.Emulate = false
		return worker.Serve[float32](ctx, c, p)
	}
	l.startWorker("worker-1", 0)
	return p
}

// killNode kills a node for good.
func (l *transferLab) killNode(id string) {
	l.kill(id)
	delete(l.nodes, id)
}

func (l *transferLab) awaitCount(count *atomic.Int64, atLeast int64) {
	l.t.Helper()
	for deadline := time.Now().Add(time.Minute); count.Load() < atLeast; time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			l.t.Fatalf("the transfer has stalled at %d of %d", count.Load(), atLeast)
		}
	}
}

// wantInitialModel ends the run, and wants the worker's own model to have come back as version 0.
func (l *transferLab) wantInitialModel(p *observedProblem, maxUploadedFrames int64) {
	l.t.Helper()
	l.end()
	want := make([]float32, transferDim)
	if none.Noise(want, p.seed); !slices.Equal(p.version0, want) {
		l.t.Error("version 0 is not the worker's initial model")
	}
	if got := l.meter.uploadedFrames.Load(); got > maxUploadedFrames {
		l.t.Errorf("%d frames were uploaded for a model of %d, want at most %d", got, transferFrames, maxUploadedFrames)
	}
}

func TestInitialModelIsPipelined(t *testing.T) {
	inTransferLab(t, 1, func(l *transferLab) {
		l.wantInitialModel(l.startWorkerWithSeed(1), transferFrames)
		if took := time.Duration(l.meter.lastFrameAt.Load() - l.meter.firstFrameAt.Load()); took > 5*transferRoundTrip {
			t.Errorf("%d frames took %v, with round trips of %v", transferFrames, took, transferRoundTrip)
		}
	})
}

func TestInitialModelResumesAfterALostFrame(t *testing.T) {
	inTransferLab(t, 1, func(l *transferLab) {
		l.meter.loseFrame = 30
		l.wantInitialModel(l.startWorkerWithSeed(1), transferFrames+protocol.MaxInFlight)
	})
}

func TestInitialModelResumesWithTheNextLeader(t *testing.T) {
	inTransferLab(t, 3, func(l *transferLab) {
		p := l.startWorkerWithSeed(1)
		l.awaitCount(&l.meter.uploadedFrames, 40)
		killedAt := time.Now()
		l.killNode(l.leader())
		l.wantInitialModel(p, transferFrames+protocol.MaxInFlight+maxInitialModelBatches)
		if took := time.Unix(0, l.meter.lastFrameAt.Load()).Sub(killedAt); took <= 0 || took > protocol.Lease {
			t.Errorf("the upload ended %v after the leader", took)
		}
	})
}

// The frames of two different models are never joined.
func TestAnotherInitialModelStartsAgain(t *testing.T) {
	inTransferLab(t, 1, func(l *transferLab) {
		l.startWorkerWithSeed(1)
		l.awaitCount(&l.meter.uploadedFrames, 20)
		l.stop("worker-1")
		l.wantInitialModel(l.startWorkerWithSeed(2), 2*transferFrames)
	})
}

func TestDownloadResumesAtAnotherNode(t *testing.T) {
	const modelBytes = 4*transferDim + transferFrames*compress.HeaderSize
	inTransferLab(t, 3, func(l *transferLab) {
		p := l.startWorkerWithSeed(1)
		l.awaitCount(&l.meter.downloadedBytes, modelBytes/2)
		subject := l.meter.downloadSubject.Load().(string)
		l.killNode(l.ids[slices.IndexFunc(l.ids, func(id string) bool { return strings.Contains(subject, id) })])
		for p.mu.Lock(); p.rounds == 0; p.mu.Lock() {
			p.mu.Unlock()
			time.Sleep(5 * time.Millisecond)
		}
		p.mu.Unlock()
		if got := l.meter.downloadedBytes.Load(); got > modelBytes*5/4 || l.meter.downloadSubject.Load() == subject {
			t.Errorf("downloaded %d bytes for a model of %d, the last from %s", got, modelBytes, l.meter.downloadSubject.Load())
		}
		l.wantInitialModel(p, transferFrames)
	})
}

// A worker with one client and a large model gets by with two vectors, although it evaluates
// versions other than the one that it trains from. Neither rounds nor evaluations starve.
func TestWorkerOfALargeModelHasTwoVectors_Long(t *testing.T) {
	suite.Long(t)
	const dim = 1 << 24
	cfg := loadConfig(t, fmt.Sprintf(`
problem: {kind: none, dim: %d}
clients: {count: 2, concurrency: 2}
compress: {kind: topk, k: 1, feedback: none}
aggregate: {kind: fedbuff, size: 1}
evaluate: {every: 1}
stop: {versions: 8}
`, dim))
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		l.tune = func(c *Config) { c.RecordFrames = false }
		problems := map[string]*observedProblem{"worker-1": newObservedProblem(2, dim, 1), "worker-2": newObservedProblem(2, dim, 1)}
		problems["worker-1"].roundTime, problems["worker-1"].evaluationTime = time.Second, 1500*time.Millisecond
		problems["worker-2"].roundTime, problems["worker-2"].evaluationTime = 2300*time.Millisecond, 700*time.Millisecond
		l.serve = func(ctx context.Context, c worker.Config) error {
			c.Emulate = false
			return worker.Serve[float32](ctx, c, problems[c.Name])
		}
		l.begin(map[string][]uint32{"worker-1": {0}, "worker-2": {1}})
		l.end()
		for name, p := range problems {
			if len(p.vectors) > 2 || p.rounds < 2 || p.evaluations < 2 {
				t.Errorf("%s had %d vectors for %d rounds and %d evaluations", name, len(p.vectors), p.rounds, p.evaluations)
			}
		}
	})
}
