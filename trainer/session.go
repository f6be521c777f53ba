package trainer

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/finding"
	"weir/problem"
)

// slotsPerProcess is the number of vectors per process: one in use, and one for the next request.
const slotsPerProcess = 2

// SlotCount returns how many of a process's slots are used for vectors of the given size. The second
// slot hides the time of one copy, which does not justify the memory of a large model. A program that
// takes changes needs it, and saves a copy of its own.
func SlotCount(vectorBytes int64, takesChanges bool) int {
	const minLargeVectorBytes = 64 << 20
	if vectorBytes >= minLargeVectorBytes && !takesChanges {
		return 1
	}
	return slotsPerProcess
}

// helloTimeout is how long a program usually takes at most to send hello. Large libraries load for a minute.
const helloTimeout = 5 * time.Minute

// processExitGracePeriod is how long a program gets to exit by itself, and again after SIGTERM.
// Tests shorten it.
var processExitGracePeriod = 5 * time.Second

// session is the protocol state of one trainer process.
type session struct {
	timer serviceTimer

	*program
	pool   *pool
	number int // the process number, which is the client ID if clients are isolated

	sendsStateWithValidation bool   // client states are also sent with validate requests
	streamsVectors           bool   // vectors are sent over the socket, and slots are private memory
	slotMemory               []byte // the slots' shared memory; nil if vectors are streamed
	updateMemory             []byte // the shared memory after the slots, for the inputs of combine and select
	slots                    [slotsPerProcess]slot
	slotCount                int // the number of slots that have memory

	takesChanges    bool // see slots.go
	wantsStatistics bool // the updates to aggregate include statistics

	sendsFindings bool // its warnings have kinds; only its reader uses this

	progress       scriptProgress
	endLoadingTurn func() // see takeLoadingTurn

	hasFinalModel atomic.Bool // the process is not restarted after its exit

	writer          messageWriter
	activeSlotUsers sync.WaitGroup // the callers that may be using the slots

	ended            chan struct{} // closed when no more responses can arrive
	exitErr          *Error        // valid once ended is closed
	requestSeqAtExit uint64        // the request in progress at the exit; valid once ended is closed

	// Guarded by the pool's lock:
	helloReceived bool      // the process has sent hello
	ready         bool      // the process has described its model
	readyAt       time.Time // set once, before any request
	busySlots     int       // number of slots in use
	requestsSent  uint64
	killReason    *Error // why weir is terminating the process; nil if it exits by itself
}

// canary follows each slot in shared memory, to detect a program that writes past the slot.
const canary = "weir end"

// slot is the buffer for one vector, with the state of the request that uses it.
type slot struct {
	bytes      []byte
	canary     []byte         // nil if vectors are streamed
	cancelFlag []byte         // a one-byte flag, non-zero if the request is cancelled; nil if vectors are streamed
	steps      []byte         // see stepCountBytes; nil if vectors are streamed
	response   chan *response // capacity 1

	// Guarded by the pool's lock:
	inUse          bool
	isReserved     bool // for a sent model, and then for its change
	holdsSentModel bool
	pendingOp      string // op of the unanswered request; empty if there is none
	abandoned      bool   // no caller is waiting for the response
	requestSeq     uint64 // sequence number of the request within its process
	startedAt      time.Time
	watchdog       *time.Timer // terminates the process if it does not respond, even to an abandoned request
}

func (s *slot) raiseCancelFlag() {
	for i := range s.cancelFlag {
		s.cancelFlag[i] = 1
	}
}

// cancelOverlapLocked makes an idle process read its next message. With local.overlap the process
// is training, and watches only its cancel flags. The caller holds the pool's lock.
func (s *session) cancelOverlapLocked() {
	for i := range s.slots {
		s.slots[i].raiseCancelFlag()
	}
}

// readMessages performs the handshake, and then reads the process's responses until it exits.
func (s *session) readMessages() {
	in := bufio.NewReaderSize(s.conn, 64<<10)
	err := s.handshake(in)
	if err == nil {
		err = s.dispatchResponses(in)
	}
	if programErr := new(Error); errors.As(err, &programErr) {
		s.setKillReason(programErr)
	} else if (s.hasFinalModel.Load() || s.pool.run.IsDDP) && s.cmd != nil { // Finish limits the wait; a job has other ranks
		<-s.exited
	} else if s.cmd != nil {
		select {
		case <-s.exited:
		case <-time.After(processExitGracePeriod):
			s.setKillReason(&Error{What: "has closed its connection, but is still running", retryable: true})
		}
	}
	s.terminate(0)
}

// setKillReason records why the process is being terminated. Only the first reason is kept.
func (s *session) setKillReason(e *Error) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if s.killReason == nil {
		s.killReason = e
	}
}

// startWatchdog terminates the process after limit, unless the timer is stopped. 0 is no limit.
func (s *session) startWatchdog(limit time.Duration, what string) *time.Timer {
	if limit == 0 {
		return nil
	}
	return time.AfterFunc(limit, func() {
		s.setKillReason(&Error{What: what + " " + limit.String(), retryable: true})
		s.terminateHung()
	})
}

// slowRoundMedianMultiplier is how many times the median a round may take before the user is
// warned, if there is no timeout.
const slowRoundMedianMultiplier = 20

// minSlowRoundTime is the least duration that causes a warning, since any machine may pause. Tests
// shorten it.
var minSlowRoundTime = 10 * time.Second

// startSlowRoundWarning returns a timer that warns that a client's round seems to hang.
func (p *pool) startSlowRoundWarning(client int, after time.Duration) *time.Timer {
	if p.config.Timeout > 0 || p.config.Warn == nil || p.run.IsPrepared { // watchSteps sees each step of a prepared script
		return nil
	}
	return time.AfterFunc(after, func() {
		evidence := finding.Evidence{"duration": after.Round(time.Millisecond), "ratio": slowRoundMedianMultiplier}
		p.config.Warn(finding.New(finding.SlowRound, evidence).Of(uint32(client)))
	})
}

// startSlowRequestWarning returns a timer that warns if the request in a slot, or setup if slot is
// nil, takes long. It is for work whose usual duration is unknown. An attached trainer gets no
// warning, since the user may be debugging it.
func (s *session) startSlowRequestWarning(what string, slot *slot) *time.Timer {
	p := s.pool
	if p.config.Timeout > 0 || p.config.Attached != nil || p.run.IsPrepared {
		return nil
	}
	who, key := "the trainer", "problem.timeout"
	if p.run.OnlySelects {
		who, key = "the program", "selection.timeout"
	} else if p.run.Model != nil {
		who, key = "the program", "aggregate.timeout"
	}
	kind, after := "setup", 3*minSlowRoundTime
	warn := func() {
		evidence := finding.Evidence{"request": what, "duration": after, "who": who, "key": key}
		p.warnOnce(finding.New(finding.SlowRequest, evidence).About(kind))
	}
	if slot == nil {
		return time.AfterFunc(after, warn)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	order := slot.requestSeq
	kind = slot.pendingOp
	var t *time.Timer
	t = time.AfterFunc(after, func() {
		p.mu.Lock()
		pending, begun := slot.pendingOp != "" && slot.requestSeq == order, s.oldestRequestLocked() == order
		if pending && !begun { // the program is still busy with an earlier request
			t.Reset(after)
		}
		p.mu.Unlock()
		if pending && begun {
			warn()
		}
	})
	return t
}

func stopTimer(t *time.Timer) {
	if t != nil {
		t.Stop()
	}
}

// handshake runs the protocol up to the first request: hello, welcome, describe and memory.
func (s *session) handshake(in *bufio.Reader) error {
	if err := s.readHello(in); err != nil {
		return err
	}
	s.noteHello()
	s.endLoadingTurn()
	welcome := s.pool.welcome(s.number)
	if welcome.Model != nil && !s.wantsStatistics {
		welcome.Model = welcome.Model.withoutStatistics()
	}
	if err := s.send(context.Background(), welcome); err != nil {
		return err
	}
	var d describeMessage
	limit := s.startWatchdog(s.pool.config.Timeout, "has not described its model for")
	slow := s.startSlowRequestWarning("setup", nil)
	err := readMessage(in, &d)
	stopTimer(limit)
	stopTimer(slow)
	switch {
	case err != nil:
		return err
	case d.Error != "":
		return d.toError()
	case d.Op != "describe":
		return newProtocolError("sent %q, but the protocol expects describe", d.Op)
	case s.pool.run.IsPrepared && d.Timeline == nil:
		return newProtocolError("calls weir.join or weir.serve, so it needs a config of its own, and weir sim or weir launch. %s", prepareAdvice)
	case s.pool.run.MustOverlap && !d.Overlaps:
		return newProtocolError("does not support local.overlap: that needs a script that calls weir.join")
	}
	if err := s.pool.checkPrivateDescription(&d.modelDescription); err != nil {
		return err
	}
	p, err := d.toProblemDescription(s.pool.run.Clients, s.pool.run.Hosted...)
	if err != nil {
		return newProtocolError("sent an invalid model description: %w", err)
	}
	p.Warnings, p.CanOverlap = s.pool.run.listUnusedFunctions(d.Functions), s.pool.run.MayOverlap && d.FollowsOverlap
	var data map[string][]float64
	if d.Timeline != nil {
		data = d.Timeline.DataSample
	}
	p.DataSample = problem.NewDataSample(uint32(s.number), data, d.FrozenSample)
	if err := s.pool.registerDescription(d.Float, p); err != nil {
		return err
	}
	validates := s.pool.run.MustValidate
	if d.Validates != nil {
		validates = *d.Validates
	}
	if p.OpenMetrics && validates {
		s.pool.hasOpenMetrics.Store(true)
	}
	s.pool.usesEvaluateForValidation.Store(s.pool.run.OwnData && !validates)
	if err := s.pool.recordClientSamples(s.number, d.Own); err != nil {
		return err
	}
	s.takesChanges = d.TakesChanges && !s.streamsVectors && s.pool.config.Isolate
	if err := s.allocateSlots(d.Dim * d.Float / 8); err != nil {
		return err
	}
	s.progress.startsOver = d.StartsOver
	s.pool.markReady(s)
	return nil
}

// prepareAdvice tells the user of a script what problem.prepared expects of it.
const prepareAdvice = "weir run needs two lines: loader = weir.prepare(model, optimizer, loader, scheduler), and " +
	"for epoch in loader.epochs(N). A Trainer needs weir.hf.prepare(trainer) or weir.lightning.prepare(trainer)"

// startHelloTimer limits the time before hello only with problem.timeout: a program may prepare its data
// for hours, and would begin that again after a restart.
func (s *session) startHelloTimer() *time.Timer {
	if timeout := s.pool.config.Timeout; timeout > 0 {
		return s.startWatchdog(max(helloTimeout, timeout), "has not sent hello for")
	}
	if s.pool.run.IsDDP { // it says hello after its first steps
		return nil
	}
	if s.pool.run.IsPrepared { // without the call, the script would train to its end
		after := 3 * minSlowRoundTime
		return time.AfterFunc(after, func() {
			if !s.hasImportedWeir() {
				s.pool.warnOnce(finding.New(finding.NoPrepare, finding.Evidence{"duration": after, "advice": prepareAdvice}))
			}
		})
	}
	return time.AfterFunc(helloTimeout, func() {
		s.pool.warnOnce(finding.New(finding.NoHello, finding.Evidence{"duration": helloTimeout}))
	})
}

// importedFile is in the folder of WEIR_KEEP from a prepared script's import of weir until its hello.
const importedFile = "imported"

func (s *session) hasImportedWeir() bool {
	_, err := os.Stat(filepath.Join(s.pool.kept.clientFolder(s.number), importedFile))
	return err == nil
}

// readHello reads and validates the program's first message.
func (s *session) readHello(in *bufio.Reader) error {
	var h helloMessage
	limit := s.startHelloTimer()
	err := readMessage(in, &h)
	stopTimer(limit)
	switch {
	case err != nil:
		return err
	case h.Error != "":
		return h.toError()
	case h.Op != "hello" || h.Protocol < 1:
		return newProtocolError("sent %q first, but the protocol expects hello with a protocol version", h.Op)
	case h.Protocol != protocolVersion:
		return newProtocolError("uses protocol version %d, but this weir uses version %d: install the same version of both",
			h.Protocol, protocolVersion)
	case h.Vectors != "shared" && h.Vectors != "stream":
		return newProtocolError("requested vectors as %q: must be shared or stream", h.Vectors)
	}
	if err := h.checkPackageRelease(); err != nil {
		return err
	}
	s.streamsVectors, s.sendsStateWithValidation, s.wantsStatistics = h.Vectors == "stream", h.Personal, h.Statistics
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	s.helloReceived = true
	return nil
}

// allocateSlots creates the slots for vectors of the given size, and tells the program about them.
func (s *session) allocateSlots(vectorBytes int) error {
	page := max(4096, os.Getpagesize()) // page-aligned, since the region after the slots is mapped separately
	stride := (vectorBytes + len(canary) + 1 + 2*stepCountBytes + page - 1) / page * page
	s.slotCount = SlotCount(int64(vectorBytes), s.takesChanges)
	m := memoryMessage{Op: "memory", Slots: make([]int, s.slotCount)}
	if !s.streamsVectors {
		var err error
		m.Bytes = s.slotCount * stride
		if s.slotMemory, err = s.memory.mapRegion(0, m.Bytes); err != nil {
			return &Error{What: "could not be given shared memory: " + err.Error()}
		}
	}
	for i := range s.slotCount {
		s.slots[i].response = make(chan *response, 1)
		if s.streamsVectors {
			s.slots[i].bytes = make([]byte, vectorBytes)
		} else {
			m.Slots[i] = i * stride
			s.slots[i].bytes = s.slotMemory[i*stride:][:vectorBytes:vectorBytes]
			s.slots[i].canary = s.slotMemory[i*stride+vectorBytes:][:len(canary)]
			copy(s.slots[i].canary, canary)
			m.Cancel = append(m.Cancel, i*stride+vectorBytes+len(canary))
			s.slots[i].cancelFlag = s.slotMemory[m.Cancel[i]:][:1]
			m.Steps = append(m.Steps, (m.Cancel[i]+stepCountBytes)/stepCountBytes*stepCountBytes)
			s.slots[i].steps = s.slotMemory[m.Steps[i]:][:stepCountBytes]
		}
	}
	return s.send(context.Background(), m)
}

// dispatchResponses reads responses and passes them to the waiting callers.
func (s *session) dispatchResponses(in *bufio.Reader) error {
	for {
		a := &response{Loss: unmeasuredLoss}
		if err := readMessage(in, a); err != nil {
			return err
		}
		if a.Op == "notice" {
			s.relayFindings(a)
			s.recordPhase(a.Phase)
			continue
		}
		op, err := s.matchRequest(a)
		if err != nil {
			return err
		}
		if s.streamsVectors && (op == "start" || op == "work") && a.Op != "failed" {
			if _, err := io.ReadFull(in, s.slots[a.Slot].bytes); err != nil {
				return err
			}
		}
		if a.State < 0 || a.State > maxStateBytes {
			return newProtocolError("sent a client state of %d bytes: must be at most %d", a.State, maxStateBytes)
		}
		if a.State > 0 {
			a.state = make([]byte, a.State)
			if _, err := io.ReadFull(in, a.state); err != nil {
				return err
			}
		}
		if a.IsExplainedInLog && s.log != nil {
			a.Traceback = s.log.tail()
		}
		s.relayFindings(a)
		s.pool.deliverResponse(s, a)
	}
}

// matchRequest returns the op of the request that a response answers, or a protocol error.
func (s *session) matchRequest(a *response) (op string, err error) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if a.Slot >= 0 && a.Slot < slotsPerProcess {
		op = s.slots[a.Slot].pendingOp
	}
	switch {
	case a.Op == "failed" && op == "":
		return "", a.toError()
	case op == "":
		return "", newProtocolError("sent %q for slot %d, which has no pending request", a.Op, a.Slot)
	case a.Op != "failed" && a.Op != responseOps[op]:
		return "", newProtocolError("sent %q, but the protocol expects %s in response to %s", a.Op, responseOps[op], op)
	}
	return op, nil
}

// send sends a message that has no vector and no client state.
func (s *session) send(ctx context.Context, message any) error {
	b, err := encodeMessage(message)
	if err != nil {
		return &Error{What: "could not be sent a message: " + err.Error()}
	}
	if err := s.writer.acquire(ctx); err != nil {
		return err
	}
	return s.writer.writeAndRelease(ctx, s.conn, b)
}

// call sends a request for slot i and waits for the response. It calls fill to write the slot
// before the request, and consume to read the slot after the response.
func (s *session) call(
	ctx context.Context, i int, r request, state []byte, fill func(slot, sent []byte), consume func([]byte, *response) error,
) error {
	slot := &s.slots[i]
	if r.Op == "work" && s.takesChanges {
		r.Change = s.takeSentModel()
	}
	if r.Change != nil {
		fill(slot.bytes, s.slots[*r.Change].bytes)
	} else if fill != nil {
		fill(slot.bytes, nil)
	}
	if err := s.writeInputs(&r); err != nil {
		s.pool.releaseSlot(s, slot)
		return err
	}
	clear(slot.cancelFlag)
	if r.Op == "validate" && !s.sendsStateWithValidation {
		state = nil
	}
	r.Slot, r.State = i, len(state)
	var vector []byte
	if s.streamsVectors && fill != nil {
		vector = slot.bytes
	}
	message, err := encodeMessage(r)
	if err != nil {
		err = &Error{What: "could not be sent a message: " + err.Error()}
	} else {
		err = s.writer.acquire(ctx)
	}
	if err != nil {
		s.pool.releaseSlot(s, slot)
		return err
	}
	median := s.pool.beginRequest(s, slot, r.Op) // in the order of sending, to attribute a crash to a request
	// A failed write closes the connection, which ends the session.
	_ = s.writer.writeAndRelease(ctx, s.conn, message, vector, state)
	if r.Op == "work" && median > 0 {
		defer stopTimer(s.pool.startSlowRoundWarning(r.Client, max(minSlowRoundTime, slowRoundMedianMultiplier*median)))
	} else if r.Op != "start" && r.Op != "finish" {
		defer stopTimer(s.startSlowRequestWarning(r.describeWork(), slot))
	}
	select {
	case a := <-slot.response:
		return s.consumeResponse(slot, a, consume)
	case <-ctx.Done():
		if r.Op == "work" { // after another request, the flag would end the overlap of a round
			slot.raiseCancelFlag()
		}
		s.pool.abandonRequest(s, slot)
		return ctx.Err()
	case <-s.ended:
	}
	select {
	case a := <-slot.response: // the response arrived just before the exit
		return s.consumeResponse(slot, a, consume)
	default:
		return s.exitErr
	}
}

func (s *session) consumeResponse(slot *slot, a *response, consume func([]byte, *response) error) error {
	defer s.pool.releaseSlot(s, slot)
	if a.Op == "failed" {
		return a.toError()
	}
	if slot.canary != nil && string(slot.canary) != canary {
		return newProtocolError("wrote past its slot: a vector has %d bytes there", len(slot.bytes))
	}
	err := consume(slot.bytes, a)
	if err == nil && a.Continues {
		s.reserveSentModel(slot)
	}
	return err
}
