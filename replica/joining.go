package replica

import (
	"math"
	"slices"

	"weir/internal/finding"
	"weir/internal/semantics"
	"weir/internal/words"
	"weir/ledger"
	"weir/record"
)

// With clients.maximum, further clients may join a running run. One Register command adds such a client.
// Until then it has no share, no row in the record, and no part in an evaluation.

// Membership records how the set of a run's clients has changed. JoinedAt stays empty without clients.maximum.
type Membership struct {
	JoinedAt  map[uint32]uint64 // by further client: the newest version when it joined
	Evaluated []bool            // by client: the newest evaluation was meant to cover it
	// EarlierBests are the versions that were the best when the evaluating clients changed.
	EarlierBests []uint64
}

// CountClients returns the number of clients that the run has so far.
func (r *Run[T]) CountClients() int { return max(r.config.Clients.Count, r.Ledger.Clients()) }

// recordJoin notes the first registration of a further client.
func (r *Run[T]) recordJoin(c *ledger.Command) {
	m := &r.Journal.Membership
	if c.Kind != ledger.Register || r.isMember(c.Client) || !r.Ledger.Standing(c.Client).Present {
		return
	}
	if m.JoinedAt == nil { // gob does not restore an empty map
		m.JoinedAt = map[uint32]uint64{}
	}
	m.JoinedAt[c.Client] = r.Ledger.Version()
}

func (r *Run[T]) isMember(client uint32) bool {
	_, hasJoined := r.Journal.Membership.JoinedAt[client]
	return hasJoined || int(client) < r.config.Clients.Count
}

// FindDueArrival returns the next client of clients.arrivals, if its version has been reached.
func (r *Run[T]) FindDueArrival() (client uint32, isDue bool) {
	k, next := &r.config.Clients, r.CountClients()
	return uint32(next), next < k.CountExpected() && r.Ledger.Version() >= uint64(k.Arrivals[next-k.Count])
}

// MayJoin reports whether a connected client may register now. With isExact, arrivals take the place
// that they have in a simulation: in order, and after the version's evaluation.
func (r *Run[T]) MayJoin(client uint32, isExact bool) bool {
	k := &r.config.Clients
	switch {
	case r.isMember(client):
		return true
	case int(client) >= k.CountExpected():
		return r.Ledger.Started()
	case isExact && !r.Ledger.Known(client):
		next, isDue := r.FindDueArrival()
		return isDue && next == client && !r.Journal.Awaits()
	}
	return r.Ledger.Version() >= uint64(k.Arrivals[int(client)-k.Count])
}

// IsEvaluator reports whether a client's data belongs in the evaluation of a version.
func (r *Run[T]) IsEvaluator(client uint32, version uint64) bool {
	if r.config.Clients.Maximum == 0 {
		return !r.Journal.Standings.Retired[client] || !semantics.Has(r.Ledger.Rules(), semantics.CompleteEvaluations)
	}
	joinedAt, hasJoined := r.Journal.Membership.JoinedAt[client]
	isRetired := r.Ledger.Samples(client) == 0 && r.Ledger.Standing(client).Seq > 0
	return !isRetired && (int(client) < r.config.Clients.Count || hasJoined && joinedAt < version)
}

// listEvaluators returns IsEvaluator for every client.
func (r *Run[T]) listEvaluators(version uint64) []bool {
	all := make([]bool, r.config.Clients.Capacity())
	for i := range all {
		all[i] = r.IsEvaluator(uint32(i), version)
	}
	return all
}

// haveEvaluatorsChanged records which clients should evaluate a version, and reports whether others should
// evaluate the one before.
func (r *Run[T]) haveEvaluatorsChanged(version uint64) bool {
	if r.config.Evaluate.By != "clients" || r.config.Clients.Maximum == 0 && !r.tracksCoverage() {
		return false
	}
	m := &r.Journal.Membership
	before := m.Evaluated
	m.Evaluated = r.listEvaluators(version)
	return before != nil && !slices.Equal(before, m.Evaluated)
}

// restartBest makes the best model and the stop conditions start again, for evaluations on other data. The
// best model so far may well be better than all later ones, so it is listed to be kept.
func (r *Run[T]) restartBest() {
	if best, exists := r.Best(); exists && best.Version > 0 {
		r.Journal.Membership.EarlierBests = append(r.Journal.Membership.EarlierBests, best.Version)
	}
	for _, series := range r.Journal.Metrics {
		series.Best, series.Since, series.LastPartial, series.HasInitial = math.NaN(), 0, series.N, false
	}
	r.Ledger.Measured(nil)
}

// checkEarlierBests names the models that were the best on other data.
func (m *Membership) checkEarlierBests() (none finding.Finding) {
	var files []string
	for _, version := range m.EarlierBests {
		files = append(files, record.SavedModel{Version: version}.Path(""))
	}
	if files == nil {
		return none
	}
	return finding.New(finding.RestartedBest, finding.Evidence{"files": words.ShortList(files)})
}
