package coordinator

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/compress"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
	"weir/vec"
)

// partialUpdateTimeout is how long an incomplete update waits for its next frame before it is
// dropped.
const partialUpdateTimeout = time.Minute

// updateReceiver verifies frames from workers and reassembles them into updates. Only the
// subscription's goroutine uses it.
type updateReceiver[T vec.Float] struct {
	cfg                *Config
	log                *zap.Logger
	subjects           transport.Subjects
	rateLimiter        *rateLimiter
	spiller            *spiller
	clientHosts        clientHosts
	bufferQuota        *bufferQuota
	uploads            *uploadScheduler
	lastFrameUnixNanos *atomic.Int64 // see preAggregator
	loop               receiverLoop
	updates            chan<- *update // to the leader loop

	mu                  *sync.Mutex // node.mu
	stateLocked         func() *replica.State[T]
	signedVersionLocked func() protocol.Newest

	ctx                 context.Context //nolint:containedctx // the subscription's handler has no other way to get a context
	partialUpdates      map[uint32]*update
	spooledUpdates      map[uint32]*update // each client's newest complete update that has a spool
	lastExpiryCheckTime time.Time
}

// receiverLoop is what the receiver's goroutine may call of the leader.
type receiverLoop interface {
	sendClientState(client uint32)
	sendNotifications(to *workerSession, notes protocol.Notes)
	queueMaskedMessage(ctx context.Context, masked *maskedMessage)
}

func newUpdateReceiver[T vec.Float](ctx context.Context, l *leader[T]) *updateReceiver[T] {
	n, q := l.n, l.updateQueue
	return &updateReceiver[T]{
		cfg: &n.cfg, log: n.log, subjects: n.subjects, rateLimiter: n.rateLimiter, spiller: n.spiller, clientHosts: l.sessions.clientHosts,
		bufferQuota: q.bufferQuota, lastFrameUnixNanos: &q.preAggregator.lastFrameUnixNanos, loop: l, updates: l.updates,
		mu: &n.mu, stateLocked: n.stateLocked, signedVersionLocked: n.signedVersionLocked,
		uploads: l.uploads, ctx: ctx, partialUpdates: map[uint32]*update{}, spooledUpdates: map[uint32]*update{},
	}
}

// handleFrame validates one frame message and adds it to its update.
func (in *updateReceiver[T]) handleFrame(m transport.Message) {
	if in.cfg.Run.Aggregate.Secure {
		in.handleMaskedFrame(m)
		return
	}
	client, process, validSubject := in.subjects.ParseUpdate(m.Subject)
	in.mu.Lock()
	state := in.stateLocked()
	clientState := state.Ledger.Standing(client)
	codec := state.Model.Codec()
	rules := state.Ledger.Rules()
	in.mu.Unlock()
	host := in.clientHosts.get(client)
	in.dropExpiredUpdates()
	switch {
	case !validSubject || !clientState.Present:
		in.rateLimiter.rejectMessage(m.Sender(), ledger.UnknownClient.String(), frameTokenCost(len(m.Data)))
		return
	case host == nil || host.process != process || transport.Token(host.name) != m.Sender():
		// A worker's updates are rejected until the leader has accepted its heartbeat.
		in.rateLimiter.rejectMessage(m.Sender(), "another process's client", frameTokenCost(len(m.Data)))
		return
	}
	message, err := protocol.DecodeFrame(m.Data)
	if err != nil {
		in.rejectInvalidFrame(host, client, clientState, ledger.BadFrame, "malformed message")
		return
	}
	if message.IsUploadRequest() {
		in.rateLimiter.chargeSender(host.name, float64(len(m.Data))/uselessBytesPerToken)
		in.handleUploadRequest(host, client, clientState, message.Bytes, codec.Fragments())
		return
	}
	if r := message.Report; r != nil && r.Fault() != ledger.None {
		in.rejectInvalidFrame(host, client, clientState, r.Fault(), "impossible report")
		return
	}
	if message.Report != nil && !semantics.Has(rules, semantics.OptionalReports) {
		message.Report.Unmeasured, message.Report.Metrics = false, nil
	}
	if r := message.Report; r != nil && r.Void > 0 {
		in.handleFailedRound(host, client, clientState, r)
		return
	}
	frame, rest, err := codec.Parse(message.Bytes)
	switch {
	case errors.Is(err, compress.ErrNotFinite):
		in.rejectInvalidFrame(host, client, clientState, ledger.NotFinite, ledger.NotFinite.String())
	case err != nil || len(rest) > 0:
		in.rejectInvalidFrame(host, client, clientState, ledger.BadFrame, frameErrorLabel(err))
	case frame.Client != client:
		// a forged frame must not end another client's round
		in.rateLimiter.rejectMessage(host.name, "another client's update", frameTokenCost(len(m.Data)))
	case frame.Seq < clientState.Seq || frame.Seq == clientState.Seq && !clientState.Awaited:
		in.rateLimiter.rejectMessage(host.name, ledger.NotAssigned.String(), frameTokenCost(len(m.Data)))
		if frame.Fragment == 0 {
			in.loop.sendClientState(client)
		}
	case frame.Seq > clientState.Seq+uint64(in.cfg.Run.Local.Pipeline):
		in.rateLimiter.rejectMessage(host.name, ledger.NotAssigned.String(), frameTokenCost(len(m.Data)))
	default:
		in.appendFrame(host, &frame, message, len(m.Data))
	}
}

// handleUploadRequest validates the announcement of an update, and passes it to the uploadScheduler.
func (in *updateReceiver[T]) handleUploadRequest(host *workerSession, client uint32, state ledger.Standing, request []byte, frames int) {
	var r protocol.UploadRequest
	if protocol.Decode(request, &r) != nil || r.Bytes <= smallUpdateBytes || r.Bytes > frames*compress.MaxFrame {
		in.rejectInvalidFrame(host, client, state, ledger.BadFrame, "malformed message")
		return
	}
	if r.Seq < state.Seq || r.Seq == state.Seq && !state.Awaited || r.Seq > state.Seq+uint64(in.cfg.Run.Local.Pipeline) {
		in.rateLimiter.rejectMessage(host.name, ledger.NotAssigned.String(), uselessMessageCost)
		in.loop.sendClientState(client)
		return
	}
	f, received := new(compress.Frame), 0
	f.Client, f.Seq = client, r.Seq
	if u := in.spooledUpdates[client]; u != nil && u.buffer.isWaitingForLog() && u.process == host.process && u.seq == r.Seq {
		in.acknowledgeFrames(host, f, u)
		return
	}
	if u := in.partialUpdates[client]; u != nil && u.process == host.process && u.seq == r.Seq {
		received = u.buffer.frameCount()
	} else {
		in.dropPartialUpdate(client)
	}
	if received != r.Acked {
		in.acknowledgeFrames(host, f, in.partialUpdates[client])
	}
	in.uploads.requestGrant(host, client, r, received, frames)
}

// frameErrorLabel returns the metric label for a frame's parse error.
func frameErrorLabel(err error) string {
	for _, known := range []struct {
		err  error
		name string
	}{
		{compress.ErrChecksum, "corrupt checksum"},
		{compress.ErrSize, "impossible size"},
		{compress.ErrLayout, "wrong shape"},
		{compress.ErrIndex, "index out of range"},
		{compress.ErrTruncated, "cut short"},
		{compress.ErrVersion, "unknown format"},
	} {
		if errors.Is(err, known.err) {
			return known.name
		}
	}
	return ledger.BadFrame.String()
}

// rejectInvalidFrame charges the worker for an invalid frame, and fails the client's current round.
func (in *updateReceiver[T]) rejectInvalidFrame(host *workerSession, id uint32, state ledger.Standing, why ledger.Reason, label string) {
	in.rateLimiter.rejectMessage(host.name, label, invalidMessageTokenCost)
	if state.Awaited {
		in.dropPartialUpdate(id)
		in.sendToLeaderLoop(&update{client: id, worker: host.name, process: host.process, seq: state.Seq, rejectionReason: why})
	}
}

// handleFailedRound handles a report that a round failed or produced non-finite values. A report
// for a future round is ignored; the worker will resend it.
func (in *updateReceiver[T]) handleFailedRound(host *workerSession, client uint32, clientState ledger.Standing, r *protocol.Report) {
	switch {
	case r.Void == clientState.Seq && clientState.Awaited && r.Failure != "":
		in.rateLimiter.rejectMessage(host.name, "failed", invalidMessageTokenCost)
		in.dropPartialUpdate(client)
		in.sendToLeaderLoop(&update{
			client: client, worker: host.name, process: host.process, seq: clientState.Seq,
			rejectionReason: ledger.NotFinite, trainerError: problem.Brief(r.Failure),
		})
	case r.Void == clientState.Seq && clientState.Awaited:
		in.rejectInvalidFrame(host, client, clientState, ledger.NotFinite, ledger.NotFinite.String())
	case r.Void <= clientState.Seq:
		in.loop.sendClientState(client)
	}
}

func (in *updateReceiver[T]) dropPartialUpdate(client uint32) {
	if u := in.partialUpdates[client]; u != nil {
		in.bufferQuota.release(u)
		delete(in.partialUpdates, client)
	}
}

// dropExpiredUpdates drops, at most once a second, incomplete updates that have timed out or whose
// worker is gone.
func (in *updateReceiver[T]) dropExpiredUpdates() {
	now := time.Now()
	if now.Sub(in.lastExpiryCheckTime) < time.Second {
		return
	}
	in.lastExpiryCheckTime = now
	for client, u := range in.partialUpdates {
		host := in.clientHosts.get(client)
		if host == nil || host.process != u.process || now.Sub(u.lastFrameTime) > partialUpdateTimeout {
			in.dropPartialUpdate(client)
		}
	}
}

// appendFrame appends a verified frame to its update. Out-of-order frames are dropped, and the
// cumulative acknowledgement tells the client where to resume (go-back-N).
func (in *updateReceiver[T]) appendFrame(host *workerSession, f *compress.Frame, m protocol.Frame, size int) {
	if u := in.spooledUpdates[f.Client]; u != nil && u.buffer.isWaitingForLog() && u.process == host.process && u.seq == f.Seq {
		// The log is slower than the worker's retransmission timeout, but nothing was lost.
		in.rateLimiter.chargeSender(host.name, frameTokenCost(size))
		in.acknowledgeFrames(host, f, u)
		return
	}
	u := in.partialUpdates[f.Client]
	if u != nil && u.process != host.process {
		in.dropPartialUpdate(f.Client)
		u = nil
	}
	if f.Fragment == 0 && (u == nil || u.seq != f.Seq || u.baseVersion != f.Base) {
		if u = in.startUpdate(host, f, m.Report, size); u == nil {
			return
		}
	}
	if u == nil || u.seq != f.Seq || u.baseVersion != f.Base || int(f.Fragment) != u.buffer.frameCount() {
		in.rateLimiter.chargeSender(host.name, frameTokenCost(size))
		if u == nil || u.seq != f.Seq || u.baseVersion != f.Base || int(f.Fragment) > u.buffer.frameCount() {
			in.acknowledgeFrames(host, f, u)
			return
		}
	} else {
		if more := u.receivedBytes + size - u.reservedBytes; more > 0 {
			if !in.bufferQuota.reserve(host.name, more) {
				in.rejectOverQuota(host, f.Client, size)
				return
			}
			u.reservedBytes += more
		}
		u.receivedBytes += size
		u.lastFrameTime = time.Now()
		in.lastFrameUnixNanos.Store(u.lastFrameTime.UnixNano())
		if err := u.buffer.appendFrame(m.Bytes); err != nil {
			in.spiller.fail(err)
			in.dropPartialUpdate(f.Client)
			return
		}
	}
	received := u.buffer.frameCount()
	isAnnounced := in.uploads.recordFrames(f.Client, f.Seq, received) // its window may be a single frame
	if f.Fragments > 1 && (isAnnounced || received%(protocol.MaxInFlight/4) == 0 || received == int(f.Fragments)) {
		in.acknowledgeFrames(host, f, u)
	}
	if u.buffer.frameCount() == int(f.Fragments) {
		delete(in.partialUpdates, f.Client) // the leader loop releases the update's quota
		if u.buffer.isWaitingForLog() {
			in.spooledUpdates[f.Client] = &update{process: u.process, seq: u.seq, buffer: u.buffer}
		}
		in.sendToLeaderLoop(u)
	}
}

// startUpdate starts an update at its first frame. It reserves quota for the whole update, because
// incomplete updates could otherwise deadlock each other. It returns nil if the quota is exhausted
// or the report is missing. An earlier incomplete update of the client is dropped and charged to
// the worker's rate limit.
func (in *updateReceiver[T]) startUpdate(host *workerSession, f *compress.Frame, report *protocol.Report, size int) *update {
	if in.partialUpdates[f.Client] != nil || report == nil {
		in.rateLimiter.chargeSender(host.name, frameTokenCost(size))
	}
	if report == nil {
		return nil
	}
	in.dropPartialUpdate(f.Client)
	in.warnIfFeedbackLost(host, f)
	reserve := in.uploads.takeReservation(host, f.Client, f.Seq)
	if reserve == 0 {
		if reserve = size * int(f.Fragments); !in.bufferQuota.reserve(host.name, reserve) {
			in.rejectOverQuota(host, f.Client, size)
			return nil
		}
	}
	u := &update{
		client: f.Client, worker: host.name, process: host.process, seq: f.Seq, baseVersion: f.Base, report: *report,
		reservedBytes: reserve,
	}
	var err error
	if u.buffer, err = in.spiller.newUpdateBuffer(int(f.Fragments)); err != nil {
		in.spiller.fail(err)
		in.bufferQuota.release(u)
		return nil
	}
	in.partialUpdates[f.Client] = u
	return u
}

// warnIfFeedbackLost logs a warning if a client has lost its error-feedback state, which resets the
// server's update memory.
func (in *updateReceiver[T]) warnIfFeedbackLost(host *workerSession, f *compress.Frame) {
	in.mu.Lock()
	cursor, mean := in.stateLocked().Model.Cursor(f.Client), in.stateLocked().Model.Codec().Mean()
	in.mu.Unlock()
	if mean && cursor.Step > 0 && f.Epoch > cursor.Epoch {
		in.log.Warn("a client lost its feedback memory; resetting the update memory of all clients",
			zap.Uint32("client", f.Client), zap.String("worker", host.name))
	}
}

// rejectOverQuota drops an update because the buffer quota is exhausted. The worker will resend it.
func (in *updateReceiver[T]) rejectOverQuota(host *workerSession, client uint32, size int) {
	in.rateLimiter.rejectMessage(host.name, "busy", frameTokenCost(size))
	in.dropPartialUpdate(client)
}

// acknowledgeFrames tells a client how many frames of its update have arrived.
func (in *updateReceiver[T]) acknowledgeFrames(host *workerSession, f *compress.Frame, u *update) {
	in.mu.Lock()
	note, newest := in.stateLocked().Note(f.Client), in.signedVersionLocked()
	in.mu.Unlock()
	note.AckSeq = f.Seq
	if u != nil && u.seq == f.Seq {
		note.Received = uint32(u.buffer.frameCount())
	}
	in.loop.sendNotifications(host, protocol.Notes{Newest: newest, Clients: []protocol.Note{note}})
}

func (in *updateReceiver[T]) sendToLeaderLoop(u *update) {
	select {
	case in.updates <- u:
	case <-in.ctx.Done():
	}
}

// handleMaskedFrame is handleFrame with secure aggregation. It verifies a message, and passes it to
// the leader loop.
func (in *updateReceiver[T]) handleMaskedFrame(m transport.Message) {
	client, process, validSubject := in.subjects.ParseUpdate(m.Subject)
	host := in.clientHosts.get(client)
	if !validSubject || host == nil || host.process != process || transport.Token(host.name) != m.Sender() {
		in.rateLimiter.rejectMessage(m.Sender(), "another process's client", frameTokenCost(len(m.Data)))
		return
	}
	message, err := protocol.DecodeFrame(m.Data)
	if err != nil || message.Report != nil && message.Report.Fault() != ledger.None {
		in.rateLimiter.rejectMessage(host.name, "malformed message", invalidMessageTokenCost)
		return
	}
	masked := &maskedMessage{host: host, client: client, report: message.Report, bytes: len(m.Data)}
	if message.Report == nil || message.Report.Void == 0 {
		in.mu.Lock()
		codec := in.stateLocked().Model.Codec()
		in.mu.Unlock()
		var rest []byte
		if masked.frame, rest, err = codec.ParseMasked(message.Bytes); err != nil || len(rest) > 0 || masked.frame.Client != client {
			in.rateLimiter.rejectMessage(host.name, frameErrorLabel(err), invalidMessageTokenCost)
			return
		}
	}
	in.loop.queueMaskedMessage(in.ctx, masked)
}
