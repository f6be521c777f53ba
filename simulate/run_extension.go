package simulate

import (
	"maps"
	"slices"

	"weir/internal/roster"
)

// readmitFinishedScripts lets the scripts that had reached their last steps train again, since the
// user has lengthened them.
func (r *run[T]) readmitFinishedScripts() error {
	ids := slices.Sorted(maps.Keys(r.counters.LastRounds))
	exhausted := slices.DeleteFunc(slices.Clone(ids), func(id uint32) bool { return !r.isExhausted(id) })
	for _, id := range ids {
		if !slices.Contains(exhausted, id) { // its last update is on its way
			delete(r.counters.LastRounds, id)
		}
	}
	for _, id := range exhausted {
		if r.replica.Ledger.Standing(id).Present { // it holds a round that has never begun
			if err := r.applyAndExecute(roster.NewDeparture(id, r.timeline.now)); err != nil {
				return err
			}
		}
	}
	events := r.timeline.events
	r.timeline.events, r.counters.LastRounds = nil, nil
	for _, e := range events {
		if e.Kind != eventExhausted || !slices.Contains(exhausted, e.Client) {
			r.timeline.events.push(e)
		}
	}
	for _, id := range exhausted {
		r.rounds.resetClient(id)
		if err := r.registerClient(id); err != nil {
			return err
		}
	}
	return nil
}
