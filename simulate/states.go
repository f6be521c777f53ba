package simulate

import (
	"slices"

	"weir/record"
)

// setClientState replaces a client's state. The state with which the newest version was evaluated
// is preserved in r.clientStatesAtEvaluation, because the run may end before the next version.
func (r *run[T]) setClientState(client uint32, state []byte) {
	if _, saved := r.clientStatesAtEvaluation[client]; r.clientStatesAtEvaluation != nil && !saved {
		r.clientStatesAtEvaluation[client] = r.clientStates[client]
	}
	r.clientStates[client] = state
}

// finalClientStates returns the states that belong to the newest version, by client.
// A private run saves none, because they are not protected.
func (r *run[T]) finalClientStates() [][]byte {
	if r.config.Privacy.Enabled() {
		return nil
	}
	states := slices.Clone(r.clientStates)
	for client, state := range r.clientStatesAtEvaluation {
		if int(client) < len(states) {
			states[client] = nil
			if len(state) > 0 {
				states[client] = state
			}
		}
	}
	return states
}

// modelWithClientStates returns the newest model together with the clients' current states.
func (r *run[T]) modelWithClientStates() record.Model {
	m := r.replica.Final()
	if r.clientStates == nil || r.config.Privacy.Enabled() {
		return m
	}
	m.States = record.States{}
	for client, state := range r.clientStates {
		if state != nil {
			m.States[uint32(client)] = state
		}
	}
	return m
}
