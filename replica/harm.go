package replica

import (
	"fmt"
	"math"

	"weir/aggregate"
	"weir/config/advice"
	"weir/problem"
	"weir/record"
)

// minHarmFraction is the fraction of a metric's initial value by which its final value must be worse
// for a warning. Smaller differences are usual between two evaluations.
const minHarmFraction = 0.02

// worseThanInitialWarning returns a warning if the main metric ends clearly worse than at version 0.
func (r *Run[T]) worseThanInitialWarning(s *record.Summary) string {
	name := append(s.Headlines(), "")[0]
	series := r.Journal.Metrics[name]
	if series == nil || !series.HasInitial || series.Neutral || problem.Proves(name) {
		return ""
	}
	final := s.Metrics[name].Final
	loss := final - series.Initial
	if series.Larger {
		loss = -loss
	}
	if !(loss > minHarmFraction*math.Abs(series.Initial)) {
		return ""
	}
	return fmt.Sprintf("%s ends at %.3g, worse than the initial model's %.3g%s", name, final, series.Initial,
		advice.After("; ", advice.NameStepSizes(r.config)))
}

// minGainFraction is the fraction of a metric's initial value that counts as an improvement. Rounding
// and a single test sample change a metric by less.
const minGainFraction = 0.002

// noGainWarning returns a warning if the main metric has never been clearly better than at version 0.
func (r *Run[T]) noGainWarning(s *record.Summary) string {
	name := append(s.Headlines(), "")[0]
	series := r.Journal.Metrics[name]
	if series == nil || !series.HasInitial || series.Neutral || problem.Proves(name) || series.Initial == 0 ||
		s.Metrics[name].Evaluations < minEvaluationsForAccuracyCheck ||
		!(math.Abs(series.Best-series.Initial) <= minGainFraction*math.Abs(series.Initial)) {
		return ""
	}
	gain := "never improved"
	if series.BestAt > 0 {
		gain = fmt.Sprintf("never improved by more than %.2g", math.Abs(series.Best-series.Initial))
	}
	return fmt.Sprintf("%s %s on the initial model's %.3g: check the data%s", name, gain, series.Initial,
		advice.After(", or ", advice.NameStepSizes(r.config)))
}

// Among more than maxCrossSiloClients clients, a short run nearly always misses a few slow ones. They
// are worth a warning from minMissingShare of the data on.
const (
	maxCrossSiloClients = 10
	minMissingShare     = 0.1
)

// missingClientsWarning returns a warning that names the clients of which no update has arrived, in a
// run that lets all clients train at once. committed and shares are indexed by client.
func (r *Run[T]) missingClientsWarning(committed []uint64, shares []float64) string {
	j, c := r.Journal, r.config
	if c.InFlight() < c.Clients.Count && !c.Clients.OwnData || r.Ledger.Version() == 0 {
		return ""
	}
	var missing []uint32
	share := 0.0
	for i, n := range committed {
		id := uint32(i)
		_, hasFailed := j.Failed[id]
		isRefused := i < len(j.TooLarge) && j.TooLarge[i] > 0 // like failures, refusals have their own warning
		isRemembered := c.Compress.Mean() && r.Ledger.Standing(id).Admitted > 0 && !r.Ledger.Standing(id).Waiting
		isOftenLate := i < len(j.Late) && j.Late[i] >= minDroppedUpdatesForWarning
		if n == 0 && shares[i] > 0 && !hasFailed && !isRefused && !isRemembered && !isOftenLate {
			missing, share = append(missing, id), share+shares[i]
		}
	}
	if len(missing) == 0 || !c.Clients.OwnData && len(committed) > maxCrossSiloClients && share < minMissingShare {
		return ""
	}
	next := "train for longer"
	if aggregate.Rounds(c.Aggregate.Policy) {
		next = "check that every client is connected, and answers before its round closes"
	} else if c.Accepts("aggregate.kind=fedavg") {
		next += ", or wait for every client with aggregate.kind=fedavg"
	}
	return fmt.Sprintf("the model has no update of %s, with %.2g%% of the data: %s", listClients(missing), 100*share, next)
}
