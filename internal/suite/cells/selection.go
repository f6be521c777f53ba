package cells

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"weir/kind"
	"weir/selection"
)

// LoggedSelection takes the path of selection.kind program through the ledger and the log, without another
// process, which a test's virtual clock could not wait for. It prefers large losses and long rests, and its
// state makes every third call prefer the opposite.
type LoggedSelection struct {
	Delay     time.Duration
	FailsFrom *atomic.Uint64 // the version from which calls fail; nil or 0 for never
	Hangs     *atomic.Bool   // calls do not return while it is set; may be nil
}

func init() {
	selection.Rules.Add(kind.Kind[selection.Rule]{Name: "logged", Doc: "a selection program in this process", Default: LoggedSelection{}})
}

// New implements selection.Rule.
func (LoggedSelection) New() selection.Selector { return nil }

// Select implements selection.Program.
func (s LoggedSelection) Select(r *selection.Request) (picks []selection.Pick, state []byte, err error) {
	time.Sleep(s.Delay)
	for s.Hangs != nil && s.Hangs.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	if s.FailsFrom != nil && s.FailsFrom.Load()-1 < r.Version {
		return nil, nil, errors.New("typo")
	}
	for id, isIdle := range r.Column(selection.IdleColumn) {
		score := float64(r.Version) - r.Column(selection.VersionColumn)[id]
		if loss := r.Column(selection.LossColumn)[id]; !math.IsNaN(loss) {
			score += loss
		}
		if isIdle != 0 {
			picks = append(picks, selection.Pick{Client: uint32(id), Score: score, Probability: 1})
		}
	}
	slices.SortStableFunc(picks, func(a, b selection.Pick) int { return cmp.Compare(b.Score, a.Score) })
	if len(r.State) == 2 {
		slices.Reverse(picks)
		return picks[:r.Count], nil, nil
	}
	return picks[:r.Count], make([]byte, len(r.State)+1), nil
}
