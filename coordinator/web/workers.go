package web

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// maxShownWorkers limits the rows of a table of workers.
const maxShownWorkers = 64

// SelectShownWorkers returns the workers for a table. Of many, it returns those that need attention, and a
// sentence that says so.
func (s *Status) SelectShownWorkers() (shown []WorkerStatus, note string) {
	if len(s.Workers) <= maxShownWorkers {
		return s.Workers, ""
	}
	findRoundSeconds := func(w WorkerStatus) float64 {
		switch {
		case w.Gone:
			return math.Inf(1)
		case w.Totals.Rounds == 0:
			return math.MaxFloat64
		}
		return (w.Totals.ComputeSeconds + w.Totals.TransferSeconds) / float64(w.Totals.Rounds)
	}
	shown = slices.Clone(s.Workers)
	slices.SortStableFunc(shown, func(a, b WorkerStatus) int { return cmp.Compare(findRoundSeconds(b), findRoundSeconds(a)) })
	return shown[:maxShownWorkers], fmt.Sprintf(
		"%d of %d workers are shown: first those that are gone, then the slowest. weir status --json lists all.", maxShownWorkers, len(shown))
}
