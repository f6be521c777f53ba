package simulate

import (
	"slices"

	"weir/aggregate"
	"weir/client"
	"weir/internal/roster"
	"weir/ledger"
	"weir/protocol"
	"weir/vec"
)

// pipeline is a client that overlaps training with communication: it starts its next round as soon
// as it has sent the last one, from the newest version that it holds. The ledger accepts one round
// per client at a time, so an update that arrives early waits at the coordinator.
//
// Downloads run in the background, one at a time. Updates are sent one after another.
type pipeline[T vec.Float] struct {
	client.Client[T]
	activeRound *flight[T]
	outbox      []*flight[T] // finished rounds whose updates the ledger has not received, oldest first

	currentVersion     *ledger.Version[T]
	previousVersion    *ledger.Version[T] // the previously held version, used if local.start is predicted
	downloadingVersion *ledger.Version[T] // the version that is being downloaded
	nextAssignment     *ledger.Assignment // assignment received during a download; its base is fetched next
	downloadedBytes    int                // bytes downloaded since the last round began

	idleSince      int64 // time when the client last finished computing, or got its first assignment
	blockedUntil   int64 // time until which the network keeps the client from computing
	uplinkFreeTime int64 // time when the last update has left the uplink
}

// pipelinedRounds simulates clients with local.pipeline.
type pipelinedRounds[T vec.Float] struct {
	roundParts[T]
	roster    *roster.Roster
	pipelines []*pipeline[T] // by client
}

func newPipelinedRounds[T vec.Float](parts roundParts[T], members *roster.Roster) *pipelinedRounds[T] {
	r := &pipelinedRounds[T]{roundParts: parts, roster: members}
	for i := range parts.config.Clients.Capacity() {
		r.pipelines = append(r.pipelines, &pipeline[T]{Client: r.newClient(uint32(i))})
	}
	return r
}

func (r *pipelinedRounds[T]) handleEvent(e event) error {
	if r.roster.IsExcluded(e.Client) {
		return nil // the client is excluded, so its pipelined work is discarded
	}
	switch e.Kind {
	case eventExhausted:
		return r.ledger.removeExhaustedClient(e.Client)
	case eventDownloadDone:
		r.finishDownload(e.Client)
		return nil
	case eventRoundAwaited:
		r.startPipelinedRound(e.Client)
		return r.deliverAwaitedUpdate(e.Client)
	case eventTrainingDone:
		return r.sendPipelinedUpdate(e.Client)
	default:
		return r.receivePipelinedUpdate(e.Client)
	}
}

// cancelRound does nothing: the ledger cancels no pipelined round, and handleEvent ignores the
// events of excluded clients.
func (*pipelinedRounds[T]) cancelRound(uint32) {}

func (r *pipelinedRounds[T]) resetClient(id uint32) {
	old := r.pipelines[id]
	if old.activeRound != nil {
		r.pool.cancelFlight(old.activeRound)
	}
	events := r.timeline.events
	r.timeline.events = nil
	for _, e := range events {
		if e.Client != id {
			r.timeline.events.push(e)
		}
	}
	r.pipelines[id] = &pipeline[T]{Client: client.Client[T]{
		Codec: old.Codec, Pipeline: old.Pipeline, Paced: old.Paced, Memory: old.Memory, Over: r.replica.Ledger.Standing(id).Seq,
	}}
}

// hasRoundAssignedBefore is false, because pipelined rounds do not begin with an assignment.
func (*pipelinedRounds[T]) hasRoundAssignedBefore(int64) bool { return false }

// retainStates names none, because an unfinished round is recomputed from its client's stored state.
func (*pipelinedRounds[T]) retainStates(func(int, []byte)) {}

func (r *pipelinedRounds[T]) dropEmptyRound(client uint32) uint64 {
	p := r.pipelines[client]
	f := p.activeRound
	p.activeRound, p.Working = nil, 0
	r.replica.Model.Release(f.Base)
	return f.seq
}

func (r *pipelinedRounds[T]) recordUnfinishedTime() {
	for _, p := range r.pipelines {
		if f := p.activeRound; f != nil {
			r.replica.Journal.Spent(max(0, min(r.timeline.now, f.finishTime)-f.startTime), 0)
		} else {
			r.replica.Journal.Spent(0, r.networkWaitTime(p))
		}
	}
}

func (r *pipelinedRounds[T]) newClient(id uint32) client.Client[T] {
	depth := r.config.Local.Pipeline
	return client.Client[T]{
		Codec: r.codec, Pipeline: depth, Memory: r.clients.feedbackMemories.Take(id),
		Paced: client.IsPaced(r.config.Aggregate.Policy, depth, len(r.config.Clients.Durations) > 0),
	}
}

func (r *pipelinedRounds[T]) startsFromPrediction() bool { return r.config.Local.Start == "predicted" }

// assignRound records that the ledger expects a round from a pipelined client. It downloads the
// round's base, and schedules delivery of an update that has already arrived.
func (r *pipelinedRounds[T]) assignRound(a ledger.Assignment) {
	p := r.pipelines[a.Client]
	p.Learn(protocol.Note{Seq: a.Seq, Base: a.Base, Awaited: true, Budget: a.Budget})
	kind := uint8(eventRoundAwaited)
	if p.Paced { // as on a cluster, an update that has waited ranks with those that arrive now
		kind = eventUpdateArrived
	}
	r.timeline.events.push(event{r.timeline.now, kind, a.Client})
	if p.downloadingVersion != nil {
		p.nextAssignment = &a
		return
	}
	r.startDownload(a)
}

// startDownload starts downloading the newest version, unless the client already holds it.
func (r *pipelinedRounds[T]) startDownload(a ledger.Assignment) {
	p := r.pipelines[a.Client]
	p.nextAssignment = nil
	if a.Base = r.replica.Model.Newest().Number; p.currentVersion != nil && p.currentVersion.Number == a.Base {
		return
	}
	bytes := r.links.recordDownload(a.Client, a.Base)
	p.downloadingVersion = r.replica.Model.Hold(r.replica.Model.Newest())
	p.downloadedBytes += bytes
	r.replica.Journal.Downloaded(bytes)
	took := r.fleet.Through(a.Client, r.timeline.now, r.timeline.now+r.fleet.Down(a.Client, a.Seq, bytes)) - r.timeline.now
	r.replica.Journal.Communicated(took)
	if p.currentVersion == nil {
		p.idleSince, p.blockedUntil = r.timeline.now, r.timeline.now+took
	} else if p.Paced && p.activeRound == nil {
		p.blockedUntil = p.idleSince + r.networkWaitTime(p) + took
	}
	r.timeline.events.push(event{r.timeline.now + took, eventDownloadDone, a.Client})
}

// finishDownload makes the downloaded version the client's current one.
func (r *pipelinedRounds[T]) finishDownload(id uint32) {
	p := r.pipelines[id]
	old := p.currentVersion
	if r.startsFromPrediction() {
		old, p.previousVersion = p.previousVersion, p.currentVersion
	}
	if old != nil {
		r.replica.Model.Release(old)
	}
	p.currentVersion, p.downloadingVersion = p.downloadingVersion, nil
	if p.nextAssignment != nil {
		r.startDownload(*p.nextAssignment)
	}
	r.startPipelinedRound(id)
}

// startPipelinedRound starts the client's next round if it holds a version and its pipeline has space.
func (r *pipelinedRounds[T]) startPipelinedRound(id uint32) {
	p := r.pipelines[id]
	if p.currentVersion == nil || p.Paced && p.currentVersion.Number < p.MinBase(p.Newest()+1) {
		return
	}
	if last, isFinished := r.counters.LastRounds[id]; isFinished && p.Newest() >= last {
		return
	}
	seq, ok := p.Begin()
	if !ok {
		return
	}
	r.replica.Journal.Spent(0, r.networkWaitTime(p))
	plan := r.newPlan(id, seq, p.currentVersion, p.FindAssignment(seq).Budget)
	f := &flight[T]{
		Plan:   plan,
		client: id, seq: seq, rawUpdate: make([]T, r.replica.Problem.Dim),
		assignTime: p.idleSince, startTime: r.timeline.now, finishTime: r.timeline.now + r.fleet.ComputeSteps(id, seq, plan.Round.Steps),
		dropoutTime: aggregate.Never, downloadedBytes: p.downloadedBytes,
	}
	if r.startsFromPrediction() {
		f.startParams = make([]T, len(f.rawUpdate))
		p.PredictStart(r.roundRules, r.config.Outer.Optimiser, p.currentVersion, p.previousVersion)(f.startParams)
	}
	p.activeRound, p.downloadedBytes = f, 0
	r.timeline.events.push(event{f.finishTime, eventTrainingDone, id})
	if r.replica.Problem.Dim > 0 {
		r.pool.submit(f)
	}
}

// networkWaitTime returns how long the network has kept an idle client from computing.
func (r *pipelinedRounds[T]) networkWaitTime(p *pipeline[T]) int64 {
	return max(0, min(r.timeline.now, p.blockedUntil)-p.idleSince)
}

// sendPipelinedUpdate encodes a finished round, sends it, and starts the next round. Encoding runs on
// the event loop, because rejected updates must return to the client's feedback memory first.
func (r *pipelinedRounds[T]) sendPipelinedUpdate(id uint32) error {
	p := r.pipelines[id]
	f := p.activeRound
	r.pool.wait(f)
	r.clearPipelineFeedbackIfReset(id)
	f.feedbackMemory = p.Memory
	r.pool.eventLoopWorkspace.validate(f, f.rawUpdate)
	if err := r.collectResult(f); err != nil {
		return err
	}
	if f.failureReason == "" && r.startsFromPrediction() {
		p.Remember(f.seq, slices.Clone(f.rawUpdate)) // encoding may modify the vector
	}
	if f.failureReason == "" {
		r.pool.eventLoopWorkspace.encode(f, f.rawUpdate)
	}
	if err := r.collectResult(f); err != nil {
		return err
	}
	f.rawUpdate, f.startParams = nil, nil
	p.Made(f.pendingUpdate(f.update.Seal()))
	r.replica.Journal.Spent(f.finishTime-f.startTime, 0)
	r.replica.Journal.Communicated(r.fleet.Up(id, f.seq, f.update.Size()))
	leaves := max(r.timeline.now, p.uplinkFreeTime)
	f.arrivalTime = r.fleet.Through(id, leaves, leaves+r.fleet.Up(id, f.seq, f.update.Size()))
	p.uplinkFreeTime = f.arrivalTime - r.fleet.Up(id, f.seq, 0)
	p.activeRound, p.outbox = nil, append(p.outbox, f)
	r.timeline.events.push(event{f.arrivalTime, eventUpdateArrived, id})
	p.idleSince, p.blockedUntil = r.timeline.now, r.timeline.now
	if first := p.outbox[0]; first.seq == p.Over+1 && !first.updateRecalled { // only this upload blocks the client
		p.blockedUntil = first.arrivalTime
	}
	if p.Paced && p.downloadingVersion != nil && len(p.Pending) <= p.Pipeline { // until the download ends
		p.blockedUntil = aggregate.Never
	}
	r.startPipelinedRound(id)
	return nil
}

// receivePipelinedUpdate records that the oldest update in transit has reached the coordinator, if
// it has, and submits the awaited update.
func (r *pipelinedRounds[T]) receivePipelinedUpdate(id uint32) error {
	p := r.pipelines[id]
	i := slices.IndexFunc(p.outbox, func(f *flight[T]) bool { return !f.hasArrived })
	if p.Paced {
		r.startPipelinedRound(id)
		if i < 0 || p.outbox[i].arrivalTime > r.timeline.now {
			return r.deliverAwaitedUpdate(id)
		}
	}
	f := p.outbox[i]
	f.hasArrived = true
	if f.updateRecalled {
		if !r.replica.Journal.HidesSizes {
			r.replica.Journal.BytesUp += uint64(f.update.Size())
		}
		r.replica.Model.Release(f.Base)
		p.outbox = slices.Delete(p.outbox, i, i+1)
	}
	return r.deliverAwaitedUpdate(id)
}

// deliverAwaitedUpdate submits the update that the ledger expects, if it has reached the coordinator.
func (r *pipelinedRounds[T]) deliverAwaitedUpdate(id uint32) error {
	p := r.pipelines[id]
	due := p.Due()
	if due == nil || !p.outbox[0].hasArrived {
		return nil
	}
	f := p.outbox[0]
	p.outbox = p.outbox[1:]
	d, err := r.ledger.admit(f)
	if err == nil {
		err = r.ledger.recordOutcome(f, d)
	}
	if err != nil {
		return err
	}
	if d.Verdict == ledger.Admitted {
		due.Frames = nil // an admitted update never returns to the client
	}
	err = r.clients.settleOutcome(f.client, &p.Client, protocol.Outcome{Seq: f.seq, Verdict: d.Verdict, Reason: d.Reason})
	if len(p.Pending) == 0 { // the client has dropped any later updates together with this one
		r.recallUpdates(p)
	}
	r.replica.Model.Release(f.Base)
	if err != nil {
		return err
	}
	if d.Verdict != ledger.Admitted && !r.roster.IsExcluded(id) {
		r.startPipelinedRound(id)
	}
	if err := r.ledger.executeDecision(d); err != nil {
		return err
	}
	return r.ledger.removeIfExcluded(id)
}

// recallUpdates invalidates all of a client's updates that are in transit or waiting at the
// coordinator. Their rounds are repeated.
func (r *pipelinedRounds[T]) recallUpdates(p *pipeline[T]) {
	p.outbox = slices.DeleteFunc(p.outbox, func(f *flight[T]) bool {
		f.updateRecalled = true
		if f.hasArrived {
			r.replica.Model.Release(f.Base)
		}
		return f.hasArrived
	})
}

// notifyCommitted tells pipelined clients which of their updates a version contains. The clients
// continue when the ledger asks for their next update.
func (r *pipelinedRounds[T]) notifyCommitted(c *ledger.Commit) error {
	for _, e := range c.Updates {
		o := protocol.Outcome{Seq: e.Seq, Verdict: ledger.Admitted, Version: c.Version}
		if err := r.clients.settleOutcome(e.Client, &r.pipelines[e.Client].Client, o); err != nil {
			return err
		}
	}
	return nil
}

// clearPipelineFeedbackIfReset is clearFeedbackIfMemoryReset for a pipelined client that is about
// to encode an update.
func (r *pipelinedRounds[T]) clearPipelineFeedbackIfReset(client uint32) {
	if epoch := r.clients.memoryEpoch(client); epoch > 0 {
		p := r.pipelines[client]
		p.Learn(protocol.Note{Epoch: epoch})
		r.clients.feedbackResetCount -= feedbackEpoch(p.Memory)
		p.Follow()
		r.clients.feedbackResetCount += feedbackEpoch(p.Memory)
	}
}
