package simulate

import (
	"math"
	"slices"

	"weir/fleet"
	"weir/ledger"
)

// This file simulates transfers over shared links (fleet.Network). The end of such a transfer depends
// on the transfers that begin later, so one event stands for whichever ends first.

// sharedTransfers is the state of the shared links. Checkpoints store the fields.
type sharedTransfers struct {
	Traffic       fleet.Traffic
	Downloading   []uint32 // clients that wait for a download of their worker
	UnloggedBytes int      // of the updates that the leader has not replicated yet
	LogFreeTime   int64    // when the followers have all other updates
}

// noClient is the client of an event that belongs to none.
const noClient = math.MaxUint32

// changeTraffic applies a change to the flows now, and reschedules the event of the first to end.
func (r *run[T]) changeTraffic(change func(flows []fleet.Flow) []fleet.Flow) {
	t := &r.counters.Shared.Traffic
	t.Advance(r.now)
	t.Flows = change(t.Flows)
	r.network.ShareLinks(t)
	if i := slices.IndexFunc(r.events, func(e event) bool { return e.Kind == eventTransferDone }); i >= 0 {
		r.events.remove(i)
	}
	if len(t.Flows) > 0 {
		_, at := t.NextEnd()
		r.events.push(event{at, eventTransferDone, noClient})
	}
}

func (r *run[T]) startTransfer(flow fleet.Flow) {
	r.changeTraffic(func(flows []fleet.Flow) []fleet.Flow { return append(flows, flow) })
}

// awaitSharedDownload gets a round its base. As on a cluster, a worker downloads one version at a
// time, for all of its clients.
func (r *run[T]) awaitSharedDownload(f *flight[T]) {
	s, worker := &r.counters.Shared, r.network.WorkerOf(f.client)
	if !slices.ContainsFunc(s.Traffic.Flows, func(o fleet.Flow) bool { return !o.IsUpload && r.network.WorkerOf(o.Client) == worker }) {
		if f.downloadedBytes = r.recordDownload(worker, f.Base.Number); f.downloadedBytes == 0 {
			r.startAfterSharedDownload(f)
			return
		}
		r.replica.Journal.Downloaded(f.downloadedBytes)
		r.startTransfer(fleet.Flow{Client: f.client, Version: f.Base.Number, Bits: 8 * float64(f.downloadedBytes)})
	}
	s.Downloading = append(s.Downloading, f.client)
}

// startAfterSharedDownload starts training after the delay that does not depend on the download's size.
func (r *run[T]) startAfterSharedDownload(f *flight[T]) {
	delay := r.fleet.Down(f.client, f.seq, 0) - r.fleet.Ask(f.client, f.seq)
	r.startTraining(f, r.fleet.Through(f.client, r.now, r.now+delay))
}

// finishTransfer ends the flow that is due now.
func (r *run[T]) finishTransfer() {
	s := &r.counters.Shared
	i, _ := s.Traffic.NextEnd()
	ended := s.Traffic.Flows[i]
	r.changeTraffic(func(flows []fleet.Flow) []fleet.Flow { return slices.Delete(flows, i, i+1) })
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
		case r.network.WorkerOf(client) != r.network.WorkerOf(ended.Client):
			s.Downloading = append(s.Downloading, client)
		case f.Base.Number == ended.Version:
			r.startAfterSharedDownload(f)
		default: // the client was assigned a newer version during the download
			r.sendModel(f)
		}
	}
}

// cancelTransfer ends a client's upload, or its wait for a download, which continues without it.
func (r *run[T]) cancelTransfer(client uint32) {
	s := &r.counters.Shared
	s.Downloading = slices.DeleteFunc(s.Downloading, func(waiting uint32) bool { return waiting == client })
	r.changeTraffic(func(flows []fleet.Flow) []fleet.Flow {
		return slices.DeleteFunc(flows, func(f fleet.Flow) bool { return f.IsUpload && f.Client == client })
	})
}

// replicateUpdates sends the updates that a decision depends on to the followers. The log holds the
// smaller of the updates and their sum.
func (r *run[T]) replicateUpdates(d *ledger.Decision) {
	if s := &r.counters.Shared; d.Commit != nil || len(d.Assign) > 0 {
		s.LogFreeTime = max(s.LogFreeTime, r.now) + r.network.ReplicationTime(min(s.UnloggedBytes, r.replica.Model.Dense()))
		s.UnloggedBytes = 0
	}
}

// replicationDelay returns how long an assignment that is made now waits for the log. It is 0
// without shared links.
func (r *run[T]) replicationDelay() int64 { return max(0, r.counters.Shared.LogFreeTime-r.now) }
