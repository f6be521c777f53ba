package simulate

import (
	"slices"

	"weir/record"
)

// setState replaces a client's state. The one with which the newest version was evaluated stays in
// r.measured, since the run may end before the next version.
func (r *run[T]) setState(client uint32, state []byte) {
	if _, saved := r.measured[client]; r.measured != nil && !saved {
		r.measured[client] = r.states[client]
	}
	r.states[client] = state
}

// finalStates returns the states that belong to the newest version, by client.
func (r *run[T]) finalStates() [][]byte {
	states := slices.Clone(r.states)
	for client, state := range r.measured {
		if int(client) < len(states) {
			states[client] = nil
			if len(state) > 0 {
				states[client] = state
			}
		}
	}
	return states
}

// keptModel returns the newest model with the clients' present states.
func (r *run[T]) keptModel() record.Model {
	m := r.replica.Final()
	if r.states != nil {
		m.States = record.States{}
	}
	for client, state := range r.states {
		if state != nil {
			m.States[uint32(client)] = state
		}
	}
	return m
}
