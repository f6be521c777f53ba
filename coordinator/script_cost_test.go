package coordinator

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/problem"
	"weir/protocol"
	"weir/transport"
	"weir/worker"
)

// seededScript is a prepared script whose initial weights all have one value.
type seededScript struct {
	unrepeatable
	weight    float32
	firstBase *atomic.Value // the weight from which its round of version 0 started
}

func (s seededScript) Operator() problem.Operator[float32] { return s }

func (seededScript) Describe() *problem.Description {
	return &problem.Description{Dim: 1000, Samples: []int{1, 1}, Timeline: &problem.Timeline{Steps: 8, Samples: 8}}
}

func (s seededScript) Start(x []float32) error {
	for i := range x {
		x[i] = s.weight
	}
	return nil
}

func (s seededScript) Work(_ context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	if time.Sleep(time.Second); r.Version == 0 {
		s.firstBase.Store(x[len(x)-1])
	}
	delta[0] = 1
	return problem.Report{Steps: r.Steps, Samples: r.Steps}, nil
}

func (seededScript) EvaluateClient(context.Context, int, []float32) (problem.Metrics, int, error) {
	return nil, 0, nil
}

// initialOfferCounter counts the downloads of version 0.
type initialOfferCounter struct {
	transport.Conn
	count *atomic.Int64
}

func (c initialOfferCounter) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	answer, err := c.Conn.Request(ctx, subject, data)
	if o, _, bad := protocol.DecodeOffer(answer); bad == nil && o.Whole && o.Version == 0 {
		c.count.Add(1)
	}
	return answer, err
}

func TestAPreparedScriptSkipsNeedlessTransfersAndWrites(t *testing.T) {
	cfg := loadConfig(t, "problem: {kind: program, command: [script], prepared: true, asynchronous: false}\nclients: {count: 2}\n"+
		"aggregate: {kind: fedavg, memory: none, weights: steps}\ncompress: {kind: topk, min_parameters: 1001}\nstop: {versions: 2}")
	for secondWeight, wantDownloads := range map[float32]int64{1: 0, 2: 1} {
		synctest.Test(t, func(t *testing.T) {
			l, downloads := newLab(t, cfg, 1), new(atomic.Int64)
			scripts := []seededScript{{weight: 1, firstBase: new(atomic.Value)}, {weight: secondWeight, firstBase: new(atomic.Value)}}
			l.wire = func(_ string, c transport.Conn) transport.Conn { return initialOfferCounter{c, downloads} }
			l.serve = func(ctx context.Context, c worker.Config) error {
				c.Emulate = false
				return worker.Serve[float32](ctx, c, scripts[c.Clients[0]])
			}
			l.startNode("node-1")
			l.startWorker("worker-1", 0)
			l.startWorker("worker-2", 1)
			l.end()
			first, second := scripts[0].firstBase.Load(), scripts[1].firstBase.Load()
			if downloads.Load() != wantDownloads || first == nil || first != second {
				t.Errorf("%d downloads of version 0, want %d; the scripts began with %v and %v", downloads.Load(), wantDownloads, first, second)
			}
			if s := l.summary("node-1"); s.StoppedBy != "versions" || s.Feedback != nil || s.DownloadLag != nil {
				t.Errorf("stopped by %s, with the feedback %+v and the lag %+v", s.StoppedBy, s.Feedback, s.DownloadLag)
			}
			snapshots, _ := filepath.Glob(filepath.Join(l.dir, "node-1", "*", "snapshots", "*"))
			if len(snapshots) > 0 {
				t.Errorf("the node has written %v", snapshots)
			}
		})
	}
}

func TestACommitLeavesCoresToTheDataLoader(t *testing.T) {
	script := loadConfig(t, "problem: {kind: program, command: [script], prepared: true, asynchronous: false}\naggregate: {kind: fedavg}")
	other := loadConfig(t, "problem: {kind: wards}")
	for available, want := range map[int]int{1: 1, 4: 2, 64: 16} {
		if got := countCommitCores(&script, available); got != want || countCommitCores(&other, available) != available {
			t.Errorf("%d of %d cores, want %d, and all for other runs", got, available, want)
		}
	}
}
