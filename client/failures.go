package client

// MostFailed is the maximum number of consecutive failed rounds; the client is then excluded.
const MostFailed = 3

// minFailedClientsToAbort is how many clients must fail, while none succeeds, before the run is
// aborted.
const minFailedClientsToAbort = 10

// Failures tracks failed rounds, and decides when to exclude a client or abort the run. A round
// fails if the trainer raises an error, or if its loss or update is not finite. Simulations,
// workers and leaders all use Failures, so they exclude the same clients.
type Failures struct {
	Row   map[uint32]int // consecutive failed rounds, by client
	Total int            // failed rounds of all clients
	Sound bool           // at least one round has succeeded
}

// Note records whether a client's round failed or succeeded.
func (f *Failures) Note(client uint32, failed bool) {
	if !failed {
		f.Sound = true
		delete(f.Row, client)
		return
	}
	if f.Row == nil {
		f.Row = map[uint32]int{}
	}
	f.Row[client]++
	f.Total++
}

// Aside reports whether a client is excluded from the run because its rounds keep failing.
func (f *Failures) Aside(client uint32) bool { return f.Row[client] >= MostFailed }

// Hopeless reports whether a run with this many clients should be aborted. Either many clients have
// failed and none has succeeded, which points to a common cause such as a typo or missing data, or
// every client is excluded.
func (f *Failures) Hopeless(clients int) bool {
	if !f.Sound {
		return f.Total >= MostFailed && len(f.Row) >= min(minFailedClientsToAbort, clients)
	}
	if len(f.Row) < clients {
		return false
	}
	for _, n := range f.Row {
		if n < MostFailed {
			return false
		}
	}
	return true
}
