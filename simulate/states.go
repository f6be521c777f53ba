package simulate

import (
	"slices"

	"weir/record"
)

// setState replaces a client's state. The state with which the newest version was evaluated is
// preserved in r.statesAtEvaluation, because the run may end before the next version.
func (r *run[T]) setState(client uint32, state []byte) {
	if _, saved := r.statesAtEvaluation[client]; r.statesAtEvaluation != nil && !saved {
		r.statesAtEvaluation[client] = r.clientStates[client]
	}
	r.clientStates[client] = state
}

// finalStates returns the states that belong to the newest version, by client.
func (r *run[T]) finalStates() [][]byte {
	states := slices.Clone(r.clientStates)
	for client, state := range r.statesAtEvaluation {
		if int(client) < len(states) {
			states[client] = nil
			if len(state) > 0 {
				states[client] = state
			}
		}
	}
	return states
}

// modelWithStates returns the newest model together with the clients' current states.
func (r *run[T]) modelWithStates() record.Model {
	m := r.replica.Final()
	if r.clientStates != nil {
		m.States = record.States{}
	}
	for client, state := range r.clientStates {
		if state != nil {
			m.States[uint32(client)] = state
		}
	}
	return m
}
