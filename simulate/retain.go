package simulate

// stateRetainer is a problem whose client states may name files, which it removes when they are
// outdated.
type stateRetainer interface {
	RetainStates(list func(retain func(client int, state []byte)))
}

// retainCheckpointStates protects the client states that a resumed run would begin with. It runs
// when a checkpoint has been written or read, before the next event starts another round.
func (r *run[T]) retainCheckpointStates() {
	p, ok := r.problem.(stateRetainer)
	if !ok {
		return
	}
	p.RetainStates(func(retain func(int, []byte)) {
		for client, state := range r.clients.clientStates {
			retain(client, state)
		}
		r.rounds.retainStates(retain)
	})
}
