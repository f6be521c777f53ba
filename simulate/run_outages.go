package simulate

import (
	"weir/aggregate"
	"weir/protocol"
)

// As on a cluster, a client leaves when its lease expires during an outage, also if it is idle. The
// expiries have their own queue, because they are no sign that the run can advance.

// scheduleExpiry queues the first expiry of a client's lease from a time on, if it has one.
func (r *run[T]) scheduleExpiry(client uint32, from int64) {
	if r.config.Local.Pipeline > 0 || aggregate.WaitsForAll(r.config.Aggregate.Policy) {
		return
	}
	if at := r.fleet.Expires(client, from, protocol.Lease); at != aggregate.Never {
		(*heap[event])(&r.counters.Expiries).push(event{at, eventDropout, client})
	}
}

// isExpiryNext reports whether a lease expires no later than the next event, and than the ledger's deadline.
func (r *run[T]) isExpiryNext(due int64) bool {
	if len(r.timeline.events) > 0 {
		due = min(due, r.timeline.events[0].Time)
	}
	return len(r.counters.Expiries) > 0 && r.counters.Expiries[0].Time <= due
}

// expireLease removes a client until its outage ends. A client with a round drops out by that round's event.
func (r *run[T]) expireLease() error {
	e := (*heap[event])(&r.counters.Expiries).pop()
	r.timeline.now = e.Time
	end := r.fleet.Through(e.Client, e.Time, e.Time+1)
	r.scheduleExpiry(e.Client, end)
	if state := r.replica.Ledger.Standing(e.Client); !state.Present || state.Awaited {
		return nil
	}
	r.timeline.events.push(event{end, eventReconnect, e.Client})
	return r.removeClient(e.Client)
}
