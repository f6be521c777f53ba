package replica

import (
	"fmt"
	"math"

	"weir/aggregate"
	"weir/config/advice"
	"weir/record"
)

const (
	// A metric has fallen if each of its last fallEvaluations values has lost minFallOfGain of what the run
	// had gained, and minFallOfBest of the best value. Single dips are usual with non-IID data.
	fallEvaluations = 3
	minFallOfGain   = 0.25
	minFallOfBest   = 0.05

	// A client reports rarely if the others have minUsefulUpdates each, and rareReportRatio times as many
	// as that client, which will not reach minUsefulUpdates in the whole run.
	minUsefulUpdates = 10
	rareReportRatio  = 4
)

// Watch remembers which warnings a run has given that its remaining time may be wasted.
type Watch struct{ HasFallen, HasRareReporter bool }

// warnNow records a warning that must not wait for the end of the run.
func (r *Run[T]) warnNow(warning string) {
	if warning != "" {
		r.Journal.Warnings, r.urgentWarnings = append(r.Journal.Warnings, warning), append(r.urgentWarnings, warning)
	}
}

// TakeUrgentWarnings returns the warnings since the last call that a user should see at once.
func (r *Run[T]) TakeUrgentWarnings() (warnings []string) {
	warnings, r.urgentWarnings = r.urgentWarnings, nil
	return warnings
}

// checkFall warns once if the main metric has fallen far from its best value.
func (r *Run[T]) checkFall(version uint64) {
	name := r.earlyStoppingMetric()
	series := r.Journal.Metrics[name]
	if r.Journal.Watch.HasFallen || r.ownsBlocks() || !hasFallen(series) {
		return
	}
	r.Journal.Watch.HasFallen = true
	r.warnNow(fmt.Sprintf("by version %d %s has fallen back to %.3g from its best of %.3g at version %d%s", version, name,
		series.Mean(1), series.Best, series.BestAt, advice.After("; ", advice.NameStepSizes(r.config))))
}

func hasFallen(s *record.Series) bool {
	if s == nil || s.Neutral || !s.HasInitial || s.BestAt == 0 || s.Since < fallEvaluations || s.N-s.LastPartial < fallEvaluations {
		return false
	}
	minFall := max(minFallOfGain*math.Abs(s.Best-s.Initial), minFallOfBest*math.Abs(s.Best))
	for i := s.N - fallEvaluations; i < s.N; i++ {
		if !(math.Abs(s.Recent[i%len(s.Recent)]-s.Best) > minFall) {
			return false
		}
	}
	return true
}

// checkRareReporter warns once if the client with most of the data rarely reports, among a few sites
// that all train at once. done is the share of the run that is over, or 0 if its length is unknown.
func (r *Run[T]) checkRareReporter(done float64) {
	l, j := r.Ledger, r.Journal
	clients := l.Clients()
	if j.Watch.HasRareReporter || clients < 2 || clients > maxCrossSiloClients || r.config.InFlight() < clients ||
		j.HidesSizes || r.ownsBlocks() || r.config.Aggregate.Secure {
		return
	}
	for id := range uint32(clients) {
		own := l.Standing(id).Committed
		others := (l.Counts().Committed - own) / uint64(clients-1)
		isRare := others >= max(minUsefulUpdates, rareReportRatio*own) && (done == 0 || float64(own) < minUsefulUpdates*done)
		if l.Share(id) <= 0.5 || !isRare || !l.Standing(id).Present {
			continue
		}
		j.Watch.HasRareReporter = true
		r.warnNow(fmt.Sprintf("client %d has %.2g%% of the data, but only %d of the %d updates in version %d, "+
			"so the model mostly follows the other clients: see docs/few-machines.md", id, 100*l.Share(id), own, l.Counts().Committed, l.Version()))
	}
}

func (r *Run[T]) ownsBlocks() bool {
	_, isBlock := r.config.Aggregate.Weights.(aggregate.Block)
	return isBlock
}
