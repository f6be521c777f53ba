package replica

import (
	"slices"

	"weir/aggregate"
)

// LocalWork holds the totals of a client's admitted rounds.
type LocalWork struct {
	Rounds, Steps, Samples uint64
	// AddedSteps is what the scaling of shortened rounds has added to the effect of Steps.
	AddedSteps float64
}

// findScale returns the mean factor by which the client's updates were scaled.
func (w LocalWork) findScale() float64 { return 1 + w.AddedSteps/float64(max(1, w.Steps)) }

// addLocalWork adds a round to its client's totals, growing the slice if necessary.
func addLocalWork(all []LocalWork, client uint32, steps int, samples uint64, scale float64) []LocalWork {
	all = append(all, make([]LocalWork, max(0, int(client)+1-len(all)))...)
	w := &all[client]
	w.Rounds, w.Steps, w.Samples = w.Rounds+1, w.Steps+uint64(max(0, steps)), w.Samples+samples
	w.AddedSteps += float64(float64(steps) * (scale - 1))
	return all
}

// fillInSamples lets steps stand for samples if no client has reported any.
func fillInSamples(all []LocalWork) []LocalWork {
	if slices.ContainsFunc(all, func(w LocalWork) bool { return w.Samples > 0 }) {
		return all
	}
	all = slices.Clone(all)
	for i := range all {
		all[i].Samples = all[i].Steps
	}
	return all
}

// minUnequalWork is the total variation by which local work must move the clients' shares to count.
// Rounding epochs to whole batches moves them by less.
const minUnequalWork = 0.01

// weighSharesByWork returns the clients' shares of the model, allowing for unequal local work: an
// update of a tenth of the steps moves the model a tenth as far (FedNova, Wang et al. 2020). dataShares
// are the clients' shares of the data. The result is nil if the work was equal, or is unknown.
//
// Equal steps and equal epochs both count as equal work, since the user has asked for one of them.
// The measure in which the clients are more alike is taken.
func weighSharesByWork(shares, dataShares []float64, work []LocalWork) []float64 {
	measures := []func(w LocalWork, dataShare float64) float64{
		func(w LocalWork, _ float64) float64 { return float64(w.Steps) },
		func(w LocalWork, _ float64) float64 { return float64(w.Samples) },
		func(w LocalWork, dataShare float64) float64 { return float64(w.Samples) / dataShare },
	}
	var closest []float64
	for _, measure := range measures {
		weighed, total := slices.Clone(shares), 0.0
		for i, share := range shares {
			if share > 0 && (i >= len(work) || work[i].Rounds == 0 || dataShares[i] == 0) {
				return nil
			} else if share > 0 {
				weighed[i] = share * measure(work[i], dataShares[i]) * work[i].findScale() / float64(work[i].Rounds)
				total += weighed[i]
			}
		}
		for i := range weighed {
			weighed[i] /= total
		}
		if total > 0 && (closest == nil || aggregate.TotalVariation(weighed, shares) < aggregate.TotalVariation(closest, shares)) {
			closest = weighed
		}
		if closest != nil && aggregate.TotalVariation(closest, shares) < minUnequalWork {
			return nil
		}
	}
	return closest
}
