package coordinator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"

	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// recordingLoop is a leaderLoop that runs calls at once, and keeps its proposals and notifications.
type recordingLoop struct {
	state    *replica.State[float32]
	proposed []replica.Entry
	notified []string
}

func (l *recordingLoop) withLockedState(do func(*replica.State[float32])) { do(l.state) }
func (l *recordingLoop) processEventsLocked() *replica.State[float32]     { return l.state }
func (*recordingLoop) nextTimestamp() int64                               { return 7 }
func (*recordingLoop) runOnLoop(_ context.Context, do func())             { do() }

func (l *recordingLoop) proposeCommand(ctx context.Context, c ledger.Command) error {
	return l.proposeOrEndTerm(ctx, replica.Command(c))
}

func (l *recordingLoop) proposeOrEndTerm(_ context.Context, e replica.Entry) error {
	l.proposed = append(l.proposed, e)
	return nil
}

func (l *recordingLoop) sendNotifications(to *workerSession, _ protocol.Notes) {
	l.notified = append(l.notified, to.name)
}

// A task goes to one worker, and to another after a timeout. The first one's result is then refused.
func TestTaskSchedulerReassignsATaskThatTimesOut(t *testing.T) {
	cfg := &Config{Run: loadConfig(t, fuzzedRun)}
	s, err := replica.New[float32](cfg.Run, nil)
	if err != nil {
		t.Fatal(err)
	}
	loop := &recordingLoop{state: s}
	tasks := &taskScheduler[float32]{
		attendance: new(attendance),
		cfg:        cfg, log: zap.NewNop(), loop: loop, sessions: newTestSessions(cfg), mu: new(sync.Mutex), timeout: initialTaskTimeout,
		signedVersionLocked: func() protocol.Newest { return protocol.Newest{} }, revokedTasksByWorker: map[string]int{},
	}
	for _, now := range []time.Duration{0, initialTaskTimeout / 2, initialTaskTimeout + maxLeaseClockStep} {
		tasks.sessions.leaseClock.now = now
		for _, w := range tasks.sessions.workers {
			w.lastHeartbeat = now
		}
		if err := tasks.assignTask(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(loop.notified, []string{"w0", "w1"}) || !tasks.assignedTask(tasks.sessions.workers["w1"]).Describe {
		t.Errorf("the task went to %v", loop.notified)
	}
	late := &protocol.Result{Process: "first", Task: tasks.Task}
	if err := tasks.handleResult(t.Context(), "w0", late, new(protocol.Reply)); !errors.Is(err, errTaskNotAssigned) {
		t.Errorf("the late result gives %v", err)
	}
}
