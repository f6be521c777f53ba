package trainer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/finding"
	"weir/internal/phase"
	"weir/problem"
)

// pool is a Pool without its type parameter.
type pool struct {
	config    Config
	run       RunInfo
	floatBits int // bits per number: 32 or 64

	kept   keptFiles
	phases *scriptPhases

	goroutines sync.WaitGroup
	done       chan struct{} // closed when fatalErr is set
	findings   finding.Inbox // those that were already shown

	firstReportedDatasetSizes sync.Map    // by client: the size that its first report stated
	usesEvaluateForValidation atomic.Bool // the program has no validate, so evaluate measures a client's own data

	hasOpenMetrics atomic.Bool // a process evaluates, although it may declare no metric

	lostTraining atomic.Pointer[error] // what a script has answered to finish; Close returns it

	mu                  sync.Mutex
	stateChanged        *sync.Cond   // signalled when a slot is freed, a process is ready, or the pool ends
	sessions            []*session   // one for each running process
	isProcessSupervised []bool       // by process number: superviseProcess is running
	failingStarts       map[int]bool // the processes that are being restarted for up to a minute
	endedJobs           []int        // the processes of a script for torchrun that have come to their end
	description         *problem.Description
	medianRoundTime     time.Duration  // a running estimate; see updateMedianRoundTime
	crashesByOp         map[string]int // by op: crashes before the first response to that op; -1 afterwards
	fatalErr            error          // why the pool accepts no more requests, or nil
}

// shutDown makes the pool refuse further requests. Only the first reason is kept.
func (p *pool) shutDown(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fatalErr == nil {
		p.fatalErr = why
		close(p.done)
		p.stateChanged.Broadcast()
	}
}

// shutdownReason returns why the pool accepts no more requests, or nil.
func (p *pool) shutdownReason() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.fatalErr
}

// isUndescribed reports whether no process has described its model yet.
func (p *pool) isUndescribed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.description == nil
}

// addSession adds a new process, and reports whether the pool still needs it.
func (p *pool) addSession(s *session) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sessions = append(p.sessions, s)
	return p.fatalErr == nil
}

// removeSession removes a process that has exited.
func (p *pool) removeSession(s *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sessions = slices.DeleteFunc(p.sessions, func(other *session) bool { return other == s })
	s.requestSeqAtExit = s.oldestRequestLocked()
}

// oldestRequestLocked returns the sequence number of the oldest unanswered request, which the
// process is working on. The caller holds the pool's lock.
func (s *session) oldestRequestLocked() uint64 {
	oldest := s.requestsSent
	for i := range s.slots {
		if s.slots[i].pendingOp != "" {
			oldest = min(oldest, s.slots[i].requestSeq)
		}
	}
	return oldest
}

// registerDescription stores the first description, and checks that later processes agree with it.
func (p *pool) registerDescription(floatBits int, d *problem.Description) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if floatBits != p.floatBits {
		return newProtocolError("trains with %d-bit floats, but the config does not: set problem.dtype: float%d", floatBits, floatBits)
	}
	if p.description == nil {
		d.Rounds = slotsPerProcess * p.config.processCount()
		if p.config.Isolate { // a client has one round at a time
			d.Rounds = cmp.Or(len(p.config.Hosted), p.run.Clients)
		}
		p.description = d
		return nil
	}
	if why := d.Difference(p.description); why != "" && p.run.IsPrepared {
		return newProtocolError("differs between its processes: %s", why)
	} else if why != "" {
		return newProtocolError("describes a different problem than its previous process: %s", why)
	}
	if why := d.DataSample.Difference(p.description.DataSample); why != "" {
		return newProtocolError("cannot train: %s", why)
	}
	return nil
}

// recordClientSamples records the data size of an isolated client.
func (p *pool) recordClientSamples(client, samples int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.description.Private || samples == 0 {
		return nil
	}
	if !p.config.Isolate {
		return newProtocolError("reports the samples of only one client, but trains all clients: set problem.isolate, or report the samples of all")
	}
	switch own := &p.description.Samples[client]; *own {
	case 0:
		*own = samples
	case samples:
	default:
		return newProtocolError("reports %d samples for client %d, but reported %d before: a client's data must not change during a run",
			samples, client, *own)
	}
	return nil
}

// markReady makes a process available for requests.
func (p *pool) markReady(s *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.ready, s.readyAt = true, time.Now()
	p.phases.enter(s.number, phase.Training, "")
	delete(p.failingStarts, s.number)
	p.stateChanged.Broadcast()
}

// launchLocked starts the process with the given number unless it is already supervised.
func (p *pool) launchLocked(number int) {
	if !p.isProcessSupervised[number] {
		p.isProcessSupervised[number] = true
		p.goroutines.Go(func() { p.superviseProcess(number) })
	}
}

// acquireSlot waits for a free slot, and takes it from the least loaded process that may serve the
// request.
func (p *pool) acquireSlot(ctx context.Context, r *request) (*session, int, error) {
	needsOwnProcess := p.config.Isolate && (r.Op == "work" || r.Op == "validate" || r.isForClient)
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		if err := ctx.Err(); err != nil {
			return nil, 0, err
		}
		if p.fatalErr != nil {
			return nil, 0, p.fatalErr
		}
		if needsOwnProcess && slices.Contains(p.endedJobs, r.Client) {
			return nil, 0, problem.ErrClientFinished
		}
		if needsOwnProcess {
			p.launchLocked(r.Client)
		}
		var best *session
		for _, s := range p.sessions {
			canServe := s.ready && s.findFreeSlotLocked() >= 0 && (!needsOwnProcess || s.number == r.Client)
			if canServe && (best == nil || s.busySlots < best.busySlots) {
				best = s
			}
		}
		if best != nil {
			i := best.findFreeSlotLocked()
			best.slots[i].inUse = true
			best.busySlots++
			best.activeSlotUsers.Add(1)
			return best, i, nil
		}
		p.waitLocked(ctx)
	}
}

// waitLocked waits for a change of the pool's state, or until ctx is done. The caller holds p.mu.
func (p *pool) waitLocked(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() {
		p.mu.Lock() // ensures that Wait has begun before the broadcast
		defer p.mu.Unlock()
		p.stateChanged.Broadcast()
	})
	defer stop()
	p.stateChanged.Wait()
}

// beginRequest records a request and starts its timeout. It returns the median time of a round.
func (p *pool) beginRequest(s *session, slot *slot, op string) (median time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	slot.pendingOp, slot.requestSeq, slot.startedAt = op, s.requestsSent, time.Now()
	if op != "finish" { // Config.ExitTimeout limits that
		slot.watchdog = s.startWatchdog(p.config.Timeout*time.Duration(s.busySlots), "has not answered for")
	}
	clear(slot.steps)
	p.phases.track(s.number, (*phase.Tracker).RecordRequest)
	s.requestsSent++
	return p.medianRoundTime
}

// updateMedianRoundTime nudges the estimate towards a round's duration, and so converges to the
// median.
func (p *pool) updateMedianRoundTime(took time.Duration) {
	switch {
	case p.medianRoundTime == 0:
		p.medianRoundTime = took
	case took > p.medianRoundTime:
		p.medianRoundTime += p.medianRoundTime / 16
	default:
		p.medianRoundTime -= p.medianRoundTime / 16
	}
}

// deliverResponse passes a response to the waiting caller, or frees the slot if the caller gave up.
func (p *pool) deliverResponse(s *session, a *response) {
	p.mu.Lock()
	defer p.mu.Unlock()
	slot := &s.slots[a.Slot]
	stopTimer(slot.watchdog)
	p.crashesByOp[slot.pendingOp] = -1
	if slot.pendingOp == "work" {
		p.updateMedianRoundTime(time.Since(slot.startedAt))
		s.freeChangeLocked()
	}
	if a.Op == "done" && !s.progress.hasTrained {
		p.noteStuck(s.number, nil)
	}
	s.progress.recordResponse(a)
	p.phases.track(s.number, func(t *phase.Tracker, now time.Time) { t.RecordAnswer(a.Steps, now) })
	a.wait = s.timer.recordAnswer(slot)
	slot.pendingOp = ""
	if slot.abandoned {
		p.releaseSlotLocked(s, slot)
		return
	}
	slot.response <- a
}

// abandonRequest gives up a request. Its slot is freed when the response arrives.
func (p *pool) abandonRequest(s *session, slot *slot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slot.pendingOp != "" {
		slot.abandoned = true
		return
	}
	<-slot.response
	p.releaseSlotLocked(s, slot)
}

// releaseSlot frees a slot.
func (p *pool) releaseSlot(s *session, slot *slot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.releaseSlotLocked(s, slot)
}

func (p *pool) releaseSlotLocked(s *session, slot *slot) {
	slot.inUse, slot.abandoned = false, false
	s.busySlots--
	p.stateChanged.Broadcast()
}

// callWithRetry runs a request, and retries it if the process crashes or hangs.
func (p *pool) callWithRetry(
	ctx context.Context, r request, state []byte, fill func(slot, sent []byte), consume func([]byte, *response) error,
) error {
	for failures, firstAskedAt, hasCrashed := 0, time.Now(), false; ; hasCrashed = true {
		askedAt := time.Now()
		s, i, err := p.acquireSlot(ctx, &r)
		if err != nil {
			return err
		}
		wait := WaitMeter{Waited: time.Since(askedAt), Starting: max(0, s.readyAt.Sub(askedAt))}
		if hasCrashed {
			wait.Failed = askedAt.Sub(firstAskedAt)
		}
		err = s.call(ctx, i, r, state, fill, func(slot []byte, a *response) error {
			reportWait(ctx, wait, a.wait)
			return consume(slot, a)
		})
		s.activeSlotUsers.Done()
		exitErr, ok := err.(*Error) //nolint:errorlint // it is not wrapped
		if !ok || !exitErr.retryable {
			return err
		}
		if reason := p.shutdownReason(); reason != nil {
			return reason
		}
		// Programs handle requests in order, so only the oldest request counts as the crash's
		// cause.
		if s.slots[i].requestSeq != s.requestSeqAtExit || p.run.IsDDP {
			continue
		}
		failures++
		if failures > p.config.Retries || p.recordCrash(r.Op) {
			if failures > 1 {
				return fmt.Errorf("after %d attempts: %w", failures, err)
			}
			return err
		}
		f := finding.New(finding.Retrying, finding.Evidence{"request": r.describeWork()}).About(r.Op)
		p.warnOnce(f.Quoting(problem.Brief(exitErr.Error())))
	}
}

// recordCrash counts a crash during an op, and reports whether to give up: no request with this op
// has ever been answered, and together they have used up the retries.
func (p *pool) recordCrash(op string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.crashesByOp[op] < 0 {
		return false
	}
	p.crashesByOp[op]++
	return p.crashesByOp[op] > p.config.Retries
}
