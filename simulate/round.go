package simulate

import (
	"weir/aggregate"
	"weir/client"
	"weir/ledger"
	"weir/protocol"
)

// This file covers a round from its assignment to the start of training, and simulates dropouts.

// startRound creates the flight for an assignment and schedules the client's model download.
func (r *run[T]) startRound(a ledger.Assignment) {
	var f *flight[T]
	if n := len(r.freeFlights); n > 0 {
		f, r.freeFlights = r.freeFlights[n-1], r.freeFlights[:n-1]
	} else {
		f = &flight[T]{}
	}
	model := r.replica.Model
	*f = flight[T]{
		Plan:   r.newPlan(a.Client, a.Seq, model.Newest()),
		client: a.Client, seq: a.Seq, update: f.update, assignTime: r.timeline.now,
		feedbackMemory: r.clients.feedbackMemories.Take(a.Client),
	}
	r.flights[a.Client], f.Density = f, a.Choice.Density
	r.clients.clearFeedbackIfMemoryReset(f)
	f.startTime, f.finishTime, f.dropoutTime = aggregate.Never, aggregate.Never, r.fleet.Expires(a.Client, r.timeline.now, protocol.Lease)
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

// sendModel sends a client the newest version, which becomes the base of its round.
func (r *run[T]) sendModel(f *flight[T]) {
	model := r.replica.Model
	last := f.Base
	f.Base, f.Direction = model.Hold(model.Newest()), r.modelDirection
	model.Release(last)
	f.Round.Version = f.Base.Number
	if r.links.network != nil {
		r.awaitSharedDownload(f)
		return
	}
	f.downloadedBytes = r.links.recordDownload(f.client, f.Base.Number)
	r.replica.Journal.Downloaded(f.downloadedBytes)
	r.startTraining(f, r.fleet.Through(f.client, f.assignTime, f.assignTime+r.fleet.Down(f.client, f.seq, f.downloadedBytes)))
}

// startTraining schedules the training of a round whose base arrives at the given time.
func (r *run[T]) startTraining(f *flight[T], baseArrivalTime int64) {
	f.startTime = baseArrivalTime
	if end, trained := r.counters.TrainingEnds[f.client]; trained { // the round counts as if it had no pause for the model
		f.startTime -= r.fleet.Overlapped(f.client, f.seq, f.startTime-end)
	}
	f.finishTime = f.startTime + r.fleet.Compute(f.client, f.seq)
	if r.fleet.FollowsReports() {
		r.trainAhead(f)
		return
	}
	f.dropoutTime = max(r.timeline.now, min(f.dropoutTime, r.dropoutTime(f)))
	r.scheduleTraining(f)
}

// newPlan returns a client's next round, which holds its base.
func (r *run[T]) newPlan(id uint32, seq uint64, base *ledger.Version[T]) client.Plan[T] {
	round := r.roundRules.NewRound(id, seq, base.Number, r.clients.stateOf(id))
	round.Epochs, round.Steps = r.fleet.Epochs(id), r.fleet.Steps(id)
	return client.Plan[T]{Round: round, Base: r.replica.Model.Hold(base)}
}

// dropoutTime returns the time at which the client drops out of this round, or aggregate.Never.
func (r *run[T]) dropoutTime(f *flight[T]) int64 {
	after, drops := r.fleet.Drops(r.config.Seed, f.client, f.seq)
	if !drops {
		return aggregate.Never
	}
	return f.assignTime + int64(after*float64(f.finishTime+r.fleet.Up(f.client, f.seq, 0)-f.assignTime))
}

// scheduleTraining queues a flight's training, and the event for its completion or dropout.
func (r *run[T]) scheduleTraining(f *flight[T]) {
	if f.dropoutTime < f.finishTime {
		r.timeline.events.push(event{f.dropoutTime, eventDropout, f.client})
		return
	}
	if r.config.Local.Overlap > 0 {
		r.counters.recordTrainingEnd(f.client, f.finishTime)
	}
	if r.replica.Problem.Dim > 0 && !r.fleet.FollowsReports() { // without a model, another core would gain nothing
		r.pool.submit(f)
	}
	kind := uint8(eventTrainingDone)
	if r.fleet.FreeUp() {
		kind = eventUpdateArrived
	}
	r.timeline.events.push(event{f.finishTime, kind, f.client})
}
