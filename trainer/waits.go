package trainer

import (
	"context"
	"time"

	"weir/internal/busytime"
)

// WaitMeter measures how long a request waits until a process works on it.
type WaitMeter struct {
	Waited time.Duration
	// Starting is the part of Waited in which the process was starting. Failed is the time of earlier attempts,
	// whose processes have ended.
	Starting, Failed time.Duration

	servedAt    time.Time     // the end of the wait
	evaluations *busytime.Log // of the process that has answered; nil if none has
}

type waitMeterKey struct{}

// WithWaitMeter returns a context with which a Pool's Work fills in m.
func WithWaitMeter(ctx context.Context, m *WaitMeter) context.Context {
	return context.WithValue(ctx, waitMeterKey{}, m)
}

// MeasureEvaluations returns for how long the request's process evaluated, from a time until the request's turn.
func (m *WaitMeter) MeasureEvaluations(from time.Time) time.Duration {
	if m.evaluations == nil {
		return 0
	}
	return m.evaluations.MeasureOverlap(from, m.servedAt)
}

// serviceTimer infers when a process began each request. Programs handle requests in order, so one begins
// when it is sent, or else when the previous one is answered. The pool's lock guards it.
type serviceTimer struct {
	lastAnswerAt time.Time
	evaluations  busytime.Log
}

// recordAnswer returns the wait, since it was sent, of the request that has just been answered.
func (t *serviceTimer) recordAnswer(s *slot) WaitMeter {
	waited := max(0, t.lastAnswerAt.Sub(s.startedAt))
	m := WaitMeter{Waited: waited, servedAt: s.startedAt.Add(waited), evaluations: &t.evaluations}
	if s.pendingOp == "evaluate" || s.pendingOp == "validate" {
		t.evaluations.AddSince(m.servedAt)
	}
	t.lastAnswerAt = time.Now()
	return m
}

// recordValidation notes that a script has validated since a time, while its next request was open.
func (t *serviceTimer) recordValidation(since time.Time) {
	t.evaluations.AddSince(since)
	t.lastAnswerAt = time.Now()
}

// reportWait passes a request's wait to the context's meter, if there is one.
func reportWait(ctx context.Context, forSlot, inProcess WaitMeter) {
	if m, has := ctx.Value(waitMeterKey{}).(*WaitMeter); has {
		*m = inProcess
		m.Waited, m.Starting, m.Failed = m.Waited+forSlot.Waited, forSlot.Starting, forSlot.Failed
	}
}
