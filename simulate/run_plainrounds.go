package simulate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"weir/aggregate"
	"weir/client"
	"weir/fleet"
	"weir/internal/prefetch"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/selection"
	"weir/vec"
)

// plainRounds simulates clients that do one thing at a time: they download a version, train, upload
// the update, and wait for their next assignment. They may drop out at any step.
type plainRounds[T vec.Float] struct {
	roundParts[T]
	modelDirection *selection.Direction[T] // of the newest version
	flights        []*flight[T]            // current round per client; nil for an idle client
	freeFlights    []*flight[T]
}

func newPlainRounds[T vec.Float](parts roundParts[T], direction *selection.Direction[T]) *plainRounds[T] {
	return &plainRounds[T]{roundParts: parts, modelDirection: direction, flights: make([]*flight[T], parts.config.Clients.Capacity())}
}

// assignRound creates the flight for an assignment and schedules the client's model download.
func (r *plainRounds[T]) assignRound(a ledger.Assignment) {
	var f *flight[T]
	if n := len(r.freeFlights); n > 0 {
		f, r.freeFlights = r.freeFlights[n-1], r.freeFlights[:n-1]
	} else {
		f = &flight[T]{}
	}
	model := r.replica.Model
	*f = flight[T]{
		Plan:   r.newPlan(a.Client, a.Seq, model.Newest(), a.Budget),
		client: a.Client, seq: a.Seq, update: f.update, assignTime: r.timeline.now,
		feedbackMemory: r.clients.feedbackMemories.Take(a.Client),
	}
	r.flights[a.Client], f.Density = f, a.Choice.Density
	r.clients.clearFeedbackIfMemoryReset(f)
	f.startTime, f.finishTime, f.dropoutTime = aggregate.Never, aggregate.Never, r.fleet.Expires(a.Client, r.timeline.now, protocol.Lease)
	if aggregate.WaitsForAll(r.config.Aggregate.Policy) { // its transfers wait for the end of an outage
		f.dropoutTime = aggregate.Never
	}
	if after := r.fleet.Ask(a.Client, a.Seq) + r.links.replicationDelay(); after > 0 {
		at, kind := r.fleet.Through(a.Client, r.timeline.now, r.timeline.now+after), uint8(eventModelRequested)
		if f.dropoutTime < at {
			at, kind = f.dropoutTime, eventDropout
		}
		r.timeline.events.push(event{at, kind, a.Client})
		return
	}
	r.sendModel(f)
}

func (r *plainRounds[T]) handleEvent(e event) error {
	r.prefetchNextClient()
	switch e.Kind {
	case eventDropout:
		return r.dropOut(r.flights[e.Client])
	case eventExhausted:
		return r.ledger.removeExhaustedClient(e.Client)
	case eventWorkReported:
		return r.scheduleReportedEnd(r.flights[e.Client])
	case eventReconnect:
		return r.ledger.registerClient(e.Client)
	case eventModelRequested:
		r.sendModel(r.flights[e.Client])
		return nil
	case eventTransferDone:
		r.finishTransfer()
		return nil
	case eventTrainingDone:
		f := r.flights[e.Client]
		r.reencodeAfterReset(f)
		if err := r.collectResult(f); err != nil {
			return err
		}
		if r.links.network != nil {
			r.links.startTransfer(fleet.Flow{Client: f.client, IsUpload: true, Bits: 8 * float64(f.update.Size())})
		} else {
			r.scheduleArrival(f, f.update.Size())
		}
		return nil
	default:
		if r.fleet.FreeUp() { // training ends at the same moment
			r.reencodeAfterReset(r.flights[e.Client])
		}
		return r.handleArrival(r.flights[e.Client])
	}
}

// prefetchNextClient starts to load what the next event will look up by its client.
func (r *plainRounds[T]) prefetchNextClient() {
	if len(r.timeline.events) > 0 {
		next := int(r.timeline.events[0].Client)
		prefetch.LoadElement(r.flights, next)
		prefetch.LoadElement(r.replica.Journal.Work, next)
		r.replica.Ledger.PrefetchClient(uint32(next))
	}
}

// sendModel sends a client the newest version, which becomes the base of its round.
func (r *plainRounds[T]) sendModel(f *flight[T]) {
	model := r.replica.Model
	last := f.Base
	f.Base, f.Direction = model.Hold(model.Newest()), *r.modelDirection
	model.Release(last)
	f.Round.Version = f.Base.Number
	if r.config.Problem.IsDDP() { // its ranks may wait for each other within a round
		r.pool.submit(f)
	}
	if r.links.network != nil {
		r.awaitSharedDownload(f)
		return
	}
	f.downloadedBytes = r.links.recordDownload(f.client, f.Base.Number)
	r.replica.Journal.Downloaded(f.downloadedBytes)
	r.startTraining(f, r.fleet.Through(f.client, f.assignTime, f.assignTime+r.fleet.Down(f.client, f.seq, f.downloadedBytes)))
}

// awaitSharedDownload gets a round its base. As on a cluster, a worker downloads one version at a
// time, for all of its clients.
func (r *plainRounds[T]) awaitSharedDownload(f *flight[T]) {
	s, worker := &r.counters.Shared, r.links.network.WorkerOf(f.client)
	isWorkerDownload := func(o fleet.Flow) bool { return !o.IsUpload && r.links.network.WorkerOf(o.Client) == worker }
	if !slices.ContainsFunc(s.Traffic.Flows, isWorkerDownload) {
		if f.downloadedBytes = r.links.recordDownload(worker, f.Base.Number); f.downloadedBytes == 0 {
			r.startAfterSharedDownload(f)
			return
		}
		r.replica.Journal.Downloaded(f.downloadedBytes)
		r.links.startTransfer(fleet.Flow{Client: f.client, Version: f.Base.Number, Bits: 8 * float64(f.downloadedBytes)})
	}
	s.Downloading = append(s.Downloading, f.client)
}

// startAfterSharedDownload starts training after the delay that does not depend on the download's size.
func (r *plainRounds[T]) startAfterSharedDownload(f *flight[T]) {
	delay := r.fleet.Down(f.client, f.seq, 0) - r.fleet.Ask(f.client, f.seq)
	r.startTraining(f, r.fleet.Through(f.client, r.timeline.now, r.timeline.now+delay))
}

// finishTransfer ends the flow that is due now.
func (r *plainRounds[T]) finishTransfer() {
	s := &r.counters.Shared
	i, _ := s.Traffic.NextEnd()
	ended := s.Traffic.Flows[i]
	r.links.changeTraffic(func(flows []fleet.Flow) []fleet.Flow { return slices.Delete(flows, i, i+1) })
	if ended.IsUpload {
		f := r.flights[ended.Client]
		s.UnloggedBytes += f.update.Size()
		r.scheduleArrival(f, 0)
		return
	}
	waiting := s.Downloading
	s.Downloading = nil
	for _, client := range waiting {
		switch f := r.flights[client]; {
		case r.links.network.WorkerOf(client) != r.links.network.WorkerOf(ended.Client):
			s.Downloading = append(s.Downloading, client)
		case f.Base.Number == ended.Version:
			r.startAfterSharedDownload(f)
		default: // the client was assigned a newer version during the download
			r.sendModel(f)
		}
	}
}

// startTraining schedules the training of a round whose base arrives at the given time.
func (r *plainRounds[T]) startTraining(f *flight[T], baseArrivalTime int64) {
	f.startTime = baseArrivalTime
	if r.config.Problem.IsDDP() {
		r.timeline.events.push(event{r.timeline.now, eventWorkReported, f.client})
		return
	}
	if end, trained := r.counters.TrainingEnds[f.client]; trained { // the round counts as if it had no pause for the model
		if plan, isPlanned := r.replica.Journal.Plans.Find(f.client, f.seq); isPlanned {
			f.overlappedTime = r.fleet.OverlappedSteps(f.client, f.seq, plan.EarlySteps, f.startTime-end)
			f.startTime -= f.overlappedTime
		} else {
			f.startTime -= r.fleet.Overlapped(f.client, f.seq, f.startTime-end)
		}
	}
	f.finishTime = f.startTime + r.fleet.ComputeSteps(f.client, f.seq, f.Round.Steps)
	if r.fleet.FollowsReports() {
		r.trainAhead(f)
		return
	}
	f.dropoutTime = max(r.timeline.now, min(f.dropoutTime, r.dropoutTime(f)))
	r.scheduleTraining(f)
}

// trainAhead queues a round's training, and the event that reads its report. A round whose duration
// follows the samples that its trainer reports is trained as soon as its base version is known, and
// only then is its end scheduled. The pool can therefore train in parallel only the rounds that
// start together.
func (r *plainRounds[T]) trainAhead(f *flight[T]) {
	r.pool.submit(f)
	r.timeline.events.push(event{r.timeline.now, eventWorkReported, f.client})
}

// scheduleReportedEnd waits for a round's report, and schedules the round's end or its dropout.
// Other errors than a cancellation wait for the round's end, where every round's result is read.
func (r *plainRounds[T]) scheduleReportedEnd(f *flight[T]) error {
	r.pool.wait(f)
	if _, isVoid := client.IsVoid(f.err); !isVoid && errors.Is(f.err, context.Canceled) {
		return context.Canceled
	}
	if r.config.Problem.IsDDP() {
		r.timeReportedSteps(f)
	} else {
		f.finishTime = f.startTime + r.fleet.ComputeReportedSteps(f.client, f.seq, f.Round.Steps, f.report.Samples)
	}
	f.dropoutTime = max(r.timeline.now, min(f.dropoutTime, r.dropoutTime(f)))
	if f.dropoutTime < f.finishTime && f.rollbackMemory != nil { // the client never encodes this update
		f.feedbackMemory, f.rollbackMemory = f.rollbackMemory, nil
	}
	r.scheduleTraining(f)
	return nil
}

// timeReportedSteps times the round of a script for torchrun, which ends it early to validate or save.
func (r *plainRounds[T]) timeReportedSteps(f *flight[T]) {
	steps := max(1, f.report.Steps)
	if early, _ := f.report.Metrics.Get(problem.EarlyStepsMetric); early > 0 {
		f.overlappedTime = r.fleet.OverlappedSteps(f.client, f.seq, min(int(early), steps), f.startTime-r.counters.TrainingEnds[f.client])
		f.startTime -= f.overlappedTime
	}
	f.finishTime = max(r.timeline.now, f.startTime+r.fleet.ComputeSteps(f.client, f.seq, steps))
}

// dropoutTime returns the time at which the client drops out of this round, or aggregate.Never.
func (r *plainRounds[T]) dropoutTime(f *flight[T]) int64 {
	after, drops := r.fleet.Drops(r.config.Seed, f.client, f.seq)
	if !drops || aggregate.WaitsForAll(r.config.Aggregate.Policy) {
		return aggregate.Never
	}
	return f.assignTime + int64(after*float64(f.finishTime+r.fleet.Up(f.client, f.seq, 0)-f.assignTime))
}

// scheduleTraining queues a flight's training, and the event for its completion or dropout.
func (r *plainRounds[T]) scheduleTraining(f *flight[T]) {
	if f.dropoutTime < f.finishTime {
		r.timeline.events.push(event{f.dropoutTime, eventDropout, f.client})
		return
	}
	if r.config.Local.Overlap != 0 {
		r.counters.recordTrainingEnd(f.client, f.finishTime)
	}
	isSubmitted := r.fleet.FollowsReports() || r.config.Problem.IsDDP()
	if r.replica.Problem.Dim > 0 && !isSubmitted { // without a model, another core would gain nothing
		r.pool.submit(f)
	}
	kind := uint8(eventTrainingDone)
	if r.fleet.FreeUp() {
		kind = eventUpdateArrived
	}
	r.timeline.events.push(event{f.finishTime, kind, f.client})
}

// reencodeAfterReset rescues a round that ends now and began before a reset. The pool has encoded
// the update ahead of time, against the old memory, so it must compute the round again.
func (r *plainRounds[T]) reencodeAfterReset(f *flight[T]) {
	if r.clients.memoryEpoch(f.client) == 0 {
		return
	}
	r.pool.wait(f)
	if f.err == nil && r.clients.clearFeedbackIfMemoryReset(f) {
		r.pool.releaseBuffer(f)
		f.rollbackMemory = nil
		r.pool.submit(f)
	}
}

// scheduleArrival schedules the end of an upload that has the given bytes left, or an earlier dropout.
func (r *plainRounds[T]) scheduleArrival(f *flight[T], bytes int) {
	at, kind := r.fleet.Through(f.client, r.timeline.now, r.timeline.now+r.fleet.Up(f.client, f.seq, bytes)), uint8(eventUpdateArrived)
	if at == r.timeline.now && aggregate.WaitsForAll(r.config.Aggregate.Policy) { // no lease expires, so even a free upload must wait
		at = r.fleet.Through(f.client, at, at+1) - 1
	}
	if f.dropoutTime < at {
		at, kind = max(r.timeline.now, f.dropoutTime), eventDropout
	}
	r.timeline.events.push(event{at, kind, f.client})
}

// handleArrival submits an arrived update to the ledger and ends its round.
func (r *plainRounds[T]) handleArrival(f *flight[T]) error {
	if err := r.collectResult(f); err != nil {
		return err
	}
	f.arrivalTime = r.timeline.now
	r.replica.Journal.Spent(f.finishTime-f.startTime, max(0, f.startTime-f.assignTime+r.timeline.now-f.finishTime))
	if r.config.Local.Overlap != 0 {
		r.replica.Journal.Communicated(r.fleet.Down(f.client, f.seq, f.downloadedBytes) + r.timeline.now - f.finishTime)
	}
	d, err := r.ledger.admit(f)
	if err == nil && d.Verdict != ledger.Admitted {
		err = r.returnUpdate(f, protocol.Outcome{Seq: f.seq, Verdict: d.Verdict, Reason: d.Reason})
	}
	if err == nil {
		err = r.ledger.recordOutcome(f, d)
	}
	if err != nil {
		return err
	}
	id := f.client
	r.releaseFlight(f)
	if err := r.ledger.executeDecision(d); err != nil {
		return err
	}
	return r.ledger.removeIfExcluded(id)
}

// returnUpdate puts a rejected update back into the error feedback memory of a client without a
// pipeline. The client.Client is temporary, because an idle client has no state but its memory.
func (r *plainRounds[T]) returnUpdate(f *flight[T], o protocol.Outcome) error {
	c := client.Client[T]{Codec: r.codec, Memory: f.feedbackMemory}
	c.Made(f.pendingUpdate(f.update.Append(nil)))
	err := r.clients.settleOutcome(f.client, &c, o)
	f.feedbackMemory = c.Memory
	return err
}

// releaseFlight frees a finished round and its base version, and stores the client's memory.
func (r *plainRounds[T]) releaseFlight(f *flight[T]) {
	if f.feedbackMemory != nil {
		r.clients.feedbackMemories.Set(f.client, f.feedbackMemory)
	}
	r.replica.Model.Release(f.Base)
	r.pool.releaseBuffer(f)
	r.flights[f.client] = nil
	r.freeFlights = append(r.freeFlights, f)
}

// dropOut aborts the round of a client that drops out now, and schedules its return.
func (r *plainRounds[T]) dropOut(f *flight[T]) error {
	id := f.client
	sent := f.dropoutTime >= f.finishTime // the upload had already started
	if sent {
		if err := r.collectResult(f); err != nil {
			return err
		}
	}
	r.recordAbortedTime(f)
	r.replica.Journal.AddDropout()
	if sent {
		if err := r.returnUpdate(f, protocol.Outcome{Seq: f.seq, Verdict: ledger.Refused}); err != nil {
			return err
		}
	}
	r.releaseFlight(f)
	random := fleet.Return(r.config.Seed, id, f.seq)
	away := random.ExpFloat64() * float64(r.config.Clients.Away)
	if r.fleet.Expires(id, r.timeline.now, protocol.Lease) == r.timeline.now {
		away = 0 // the client returns as soon as the outage ends
	}
	r.timeline.events.push(event{r.fleet.Through(id, r.timeline.now, r.timeline.now+max(1, int64(away))), eventReconnect, id})
	return r.ledger.removeClient(id)
}

// cancelRound cancels a client's round and rolls the client's state back to before the round.
func (r *plainRounds[T]) cancelRound(client uint32) {
	f := r.flights[client]
	if f == nil {
		return
	}
	// A client has at most one event.
	if i := slices.IndexFunc(r.timeline.events, func(e event) bool { return e.Client == client }); i >= 0 {
		r.timeline.events.remove(i)
	} else {
		r.links.cancelTransfer(client)
	}
	r.pool.cancelFlight(f)
	if f.rollbackMemory != nil {
		f.feedbackMemory = f.rollbackMemory
	}
	if r.clients.clientStates != nil {
		r.clients.setClientState(client, f.Round.State)
	}
	r.recordAbortedTime(f)
	r.releaseFlight(f)
}

// recordAbortedTime records the compute and waiting time of a round that ends before it arrives.
func (r *plainRounds[T]) recordAbortedTime(f *flight[T]) {
	worked := max(0, min(r.timeline.now, f.finishTime)-f.startTime)
	r.replica.Journal.Spent(worked, max(0, r.timeline.now-f.assignTime-worked))
}

func (r *plainRounds[T]) recordUnfinishedTime() {
	for _, f := range r.flights {
		if f == nil {
			continue
		}
		worked := max(0, min(r.timeline.now, f.finishTime)-f.startTime)
		r.replica.Journal.Spent(worked, r.timeline.now-f.assignTime-worked)
	}
}

func (r *plainRounds[T]) restore(c *checkpoint[T], from baseVersions[T]) error {
	if len(c.pipelines) > 0 {
		return fmt.Errorf("reading the checkpoint: it has %d pipelined clients, but the run has 0", len(c.pipelines))
	}
	for _, s := range c.flights {
		f, err := r.restoreFlight(s, from)
		if err != nil {
			return err
		}
		f.feedbackMemory = r.clients.feedbackMemories.Take(s.Client)
		r.flights[s.Client] = f
		hasBase := s.Finished > 0 && s.Finished != aggregate.Never // otherwise its download queues the training
		if !s.Done && hasBase && s.Drops >= s.Finished && r.replica.Problem.Dim > 0 {
			r.pool.submit(f)
		}
	}
	return nil
}

func (r *plainRounds[T]) save(c *checkpoint[T]) {
	for _, f := range r.flights {
		if f != nil {
			c.flights = append(c.flights, c.saveFlight(f, r.pool.isDone(f) && f.err == nil && f.rollbackMemory == nil))
			if f.rollbackMemory != nil { // the round is recomputed on resume, so save the earlier memory
				c.addActiveMemory(f.client, f.rollbackMemory)
			} else {
				c.addActiveMemory(f.client, f.feedbackMemory)
			}
		}
	}
}

func (r *plainRounds[T]) retainStates(retain func(client int, state []byte)) {
	for client, f := range r.flights {
		if f == nil {
			continue
		}
		retain(client, f.Round.State)
		if r.pool.isDone(f) {
			retain(client, f.report.State)
		}
	}
}

func (r *plainRounds[T]) dropEmptyRound(client uint32) uint64 {
	f := r.flights[client]
	r.releaseFlight(f)
	return f.seq
}

// resetClient does nothing, because cancelRound has ended the round of an excluded client.
func (*plainRounds[T]) resetClient(uint32) {}

// notifyCommitted does nothing, because a client without a pipeline keeps no admitted update.
func (*plainRounds[T]) notifyCommitted(*ledger.Commit) error { return nil }

func (r *plainRounds[T]) hasRoundAssignedBefore(at int64) bool {
	return slices.ContainsFunc(r.flights, func(f *flight[T]) bool { return f != nil && f.assignTime < at })
}
