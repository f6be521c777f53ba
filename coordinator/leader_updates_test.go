package coordinator

import (
	"context"
	"maps"
	"testing"

	"weir/ledger"
	"weir/replica"
)

// answeringLoop is an updateLoop that counts the states that it sends to clients.
type answeringLoop struct {
	recordingLoop
	sentStates int
}

func (*answeringLoop) nextTimestampFrom(earliest int64) int64     { return earliest }
func (*answeringLoop) notifyWorkers()                             {}
func (l *answeringLoop) sendClientState(uint32)                   { l.sentStates++ }
func (*answeringLoop) serveUntilLogHasRoom(context.Context) error { return nil }

// Only an awaited update from the client's current process is proposed, and only once.
func TestUpdateQueueProposesEachAwaitedUpdateOnce(t *testing.T) {
	cfg := &Config{Run: loadConfig(t, fuzzedRun)}
	limiter, _ := newTestRateLimiter()
	loop := &answeringLoop{recordingLoop: recordingLoop{state: newStartedState(t, cfg.Run)}}
	q := &updateQueue[float32]{
		attendance: new(attendance), phases: phaseMeter{cfg: cfg},
		cfg: cfg, rateLimiter: limiter, sessions: newTestSessions(cfg), proposer: newBatchProposer(nil), loop: loop,
		bufferQuota: newBufferQuota(0), earlyUpdates: map[clientRound]*update{}, proposedRoundByClient: map[uint32]uint64{},
	}
	for _, u := range []*update{
		{client: 0, seq: 1, process: "first"},
		{client: 0, seq: 1, process: "first"}, // a duplicate
		{client: 1, seq: 1, process: "fenced"},
		{client: 1, seq: 2, process: "first"}, // early
		{client: 2, seq: 1, process: "first"},
	} {
		u.rejectionReason = ledger.NotFinite // such an update needs no frames
		if err := q.handleUpdate(t.Context(), u); err != nil {
			t.Fatal(err)
		}
	}
	entries, batch := 0, q.proposer.raftEntry()
	if err := forEachBatchEntry(&batch, true, func(replica.Logged) error { entries++; return nil }); err != nil {
		t.Fatal(err)
	}
	if entries != 2 || !maps.Equal(q.proposedRoundByClient, map[uint32]uint64{0: 1, 2: 1}) || q.lastUpdateTimestamp != 2*minUpdateSpacing {
		t.Errorf("%d entries propose the rounds %v, the last at %d", entries, q.proposedRoundByClient, q.lastUpdateTimestamp)
	}
	if len(q.earlyUpdates) != 1 || loop.sentStates != 0 {
		t.Errorf("%d updates wait, and %d were answered", len(q.earlyUpdates), loop.sentStates)
	}
	if q.dropEarlyUpdatesOf(q.sessions.workers["w1"]); len(q.earlyUpdates) != 0 {
		t.Error("an early update outlives its process")
	}
	const deadline = 300 * minUpdateSpacing
	q.recordTick(deadline)
	err := q.handleUpdate(t.Context(), &update{client: 1, seq: 1, process: "first", rejectionReason: ledger.NotFinite})
	if err != nil || q.lastUpdateTimestamp <= deadline {
		t.Errorf("an update that follows the tick at %d has the time %d: %v", deadline, q.lastUpdateTimestamp, err)
	}
}
