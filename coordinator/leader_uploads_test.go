package coordinator

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/compress"
	"weir/internal/suite"
	"weir/protocol"
	"weir/transport"
	"weir/transport/transporttest"
)

// 256 workers announce 4 MiB each, and the first ones never send a frame. The others finish within the budget
// and the quota. They wait for a timeout only if the dead workers have got all of the quota.
func TestUploadSchedulerBoundsFramesInFlight(t *testing.T) {
	const workers, frames = 256, 16
	for dead, wantTime := range map[int]time.Duration{0: 0, 40: 0, 100: grantTimeout} {
		var granted, received [workers]int
		var hosts [workers]workerSession
		var updates [workers]update
		s := &uploadScheduler{quota: newBufferQuota(0), byClient: map[uint32]*upload{}, workerCount: workers}
		inFlight, left := 0, workers-dead
		s.notify = func(_ *workerSession, notes protocol.Notes) {
			g := notes.Grants[0]
			if int(g.Client) >= dead {
				inFlight += (g.Frames - granted[g.Client]) * compress.MaxFrame
			}
			if granted[g.Client] = g.Frames; inFlight > uploadBudgetBytes {
				t.Fatalf("%d dead: %d bytes are in flight", dead, inFlight)
			}
		}
		for i := range uint32(workers) {
			hosts[i].name = fmt.Sprint(i)
			s.requestGrant(&hosts[i], i, protocol.UploadRequest{Seq: 1, Bytes: frames * compress.MaxFrame}, 0, frames)
		}
		for left > 0 && s.now <= wantTime {
			for i := uint32(dead); i < workers; i++ {
				if received[i] == granted[i] {
					continue
				}
				if received[i]++; received[i] == 1 {
					updates[i] = update{worker: hosts[i].name, reservedBytes: s.takeReservation(&hosts[i], i, 1)}
				}
				inFlight -= compress.MaxFrame
				if !s.recordFrames(i, 1, received[i]) || updates[i].reservedBytes < frames*compress.MaxFrame {
					t.Fatalf("%d dead: update %d is unknown, or has no quota", dead, i)
				}
				if received[i] == frames {
					s.quota.release(&updates[i])
					left--
				}
			}
			if s.reviewGrants(s.now, workers); inFlight == 0 && left > 0 {
				s.reviewGrants(s.now+grantTimeout, workers)
			}
		}
		if s.reviewGrants(s.now+grantTimeout, workers); left > 0 || s.quota.reservedBytes != 0 {
			t.Errorf("%d dead: after %v, %d updates are left, and %d bytes reserved", dead, wantTime, left, s.quota.reservedBytes)
		}
	}
}

// With more workers than frames in the budget, each frame that arrives or is cancelled lets one more begin.
func TestUploadSchedulerQueuesWorkersBeyondTheBudget(t *testing.T) {
	const fitting = uploadBudgetBytes / compress.MaxFrame
	s, granted := &uploadScheduler{quota: newBufferQuota(0), byClient: map[uint32]*upload{}}, 0
	s.notify = func(_ *workerSession, notes protocol.Notes) { granted += notes.Grants[0].Frames }
	for i := range uint32(1000) {
		s.requestGrant(&workerSession{name: fmt.Sprint(i)}, i, protocol.UploadRequest{Seq: 1, Bytes: compress.MaxFrame}, 0, 1)
	}
	s.cancelUpload(0, 1)
	if s.recordFrames(1, 1, 1); granted != fitting+2 {
		t.Errorf("%d frames are granted, want %d", granted, fitting+2)
	}
}

func TestOnlyLargeUpdatesOfManyClientsNeedGrants(t *testing.T) {
	for clients, want := range map[int]int{8: 0, 64: 512 << 10, 5000: smallUpdateBytes} {
		cfg := loadConfig(t, uploadingRun, fmt.Sprint("clients.count=", clients), fmt.Sprint("clients.concurrency=", clients))
		if got := findMaxUngrantedBytes(&cfg); got != want {
			t.Errorf("%d clients: %d bytes, want %d", clients, got, want)
		}
	}
}

const uploadingRun = `
problem: {kind: none, dim: 150000}
clients: {count: 4, concurrency: 4, speed: {kind: fixed, median: 1s}}
aggregate: {kind: fedavg}
stop: {versions: 2}
`

// uploadCounter counts a worker's messages of updates. It can replace the leader's MaxUngrantedBytes: a few
// clients then need grants, and with 0 the worker sends as those up to 0.6.0 do.
type uploadCounter struct {
	transport.Conn
	maxUngrantedBytes int // negative for the leader's own
	requests, bytes   *atomic.Int64
}

func (c uploadCounter) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	answer, err := c.Conn.Request(ctx, subject, data)
	if s := new(protocol.Sync); c.maxUngrantedBytes >= 0 && strings.Contains(subject, ".hello.") && protocol.Decode(answer, s) == nil {
		s.MaxUngrantedBytes = c.maxUngrantedBytes
		answer = protocol.Encode(s)
	}
	return answer, err
}

func (c uploadCounter) Publish(subject string, data []byte) error {
	if f, err := protocol.DecodeFrame(data); err == nil && f.IsUploadRequest() {
		c.requests.Add(1)
	}
	c.bytes.Add(int64(len(data)))
	return c.Conn.Publish(subject, data)
}

// runUploads runs workers with two clients each, of which the first is an old one. It calls disturb once an
// update has been announced, and returns the number of requests and the bytes sent for each useful one.
func runUploads(t *testing.T, nodes, workers, maxUngrantedBytes int, disturb func(*lab), sets ...string) (int64, float64) {
	sets = append(sets, fmt.Sprint("clients.count=", 2*workers), fmt.Sprint("clients.concurrency=", 2*workers))
	cfg := loadConfig(t, uploadingRun, sets...)
	var requests, bytes atomic.Int64
	var useful float64
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, nodes)
		l.tune = func(c *Config) { c.RecordFrames = false }
		for _, id := range l.ids {
			l.startNode(id)
		}
		for i := range uint32(workers) {
			l.wire = func(_ string, c transport.Conn) transport.Conn {
				return uploadCounter{c, maxUngrantedBytes * min(int(i), 1), &requests, &bytes}
			}
			l.startWorker(fmt.Sprint("worker-", i), 2*i, 2*i+1)
		}
		for began := time.Now(); disturb != nil && time.Since(began) < time.Minute; time.Sleep(time.Millisecond) {
			if requests.Load() > 0 {
				disturb(l)
				break
			}
		}
		l.end()
		s := l.summary(l.ids[0])
		if useful = 4 * float64(s.Parameters) * float64(s.Updates.Committed+1); s.StoppedBy != "versions" { // and the initial model
			t.Errorf("stopped by %q with the updates %+v", s.StoppedBy, s.Updates)
		}
	})
	return requests.Load(), float64(bytes.Load()) / useful
}

func TestGrantedUpdatesAreSentOnce(t *testing.T) {
	for limit, want := range map[int]int64{smallUpdateBytes: 4, 1 << 20: 0} {
		if requests, overhead := runUploads(t, 1, 2, limit, nil); requests != want || overhead > 1.01 {
			t.Errorf("above %d bytes: %d requests, want %d; %.2f times the useful bytes", limit, requests, want, overhead)
		}
	}
}

func loseMessagesAndLeader(l *lab) {
	l.net.SetFaults(transporttest.Faults{Latency: time.Millisecond, Jitter: 5 * time.Millisecond, Loss: .1, Duplicate: .1})
	for _, id := range l.ids {
		if l.ends.IsLeader(id) {
			l.kill(id)
			l.startNode(id)
			return
		}
	}
}

func TestGrantsSurviveLossesAndAFailover(t *testing.T) {
	runUploads(t, 3, 2, smallUpdateBytes, loseMessagesAndLeader)
}

func TestManySimultaneousUploads_Full(t *testing.T) {
	suite.Full(t)
	if requests, overhead := runUploads(t, 1, 128, -1, nil, "problem.dim=300000", "stop.versions=1"); requests < 254 || overhead > 1.15 {
		t.Errorf("%d requests, and %.2f times the useful bytes", requests, overhead)
	}
	runUploads(t, 3, 40, -1, loseMessagesAndLeader)
	for _, dim := range []string{"problem.dim=20000", "problem.dim=1200000"} {
		for _, set := range []string{"local.pipeline=1", "staleness.cutoff=1"} {
			runUploads(t, 3, 3, smallUpdateBytes, loseMessagesAndLeader, dim, set, "aggregate={kind: fedbuff, size: 2}", "stop.versions=8")
		}
	}
}
