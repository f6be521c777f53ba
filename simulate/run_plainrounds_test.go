package simulate

import (
	"slices"
	"testing"

	"weir/ledger"
	"weir/selection"
)

// An assigned round arrives after its duration, and a cancelled round never does.
func TestPlainRoundsDeliverWhatIsNotCancelled(t *testing.T) {
	parts, l := newTestRoundParts(t)
	r := newPlainRounds(parts, new(selection.Direction[float32]))
	r.assignRound(ledger.Assignment{Client: 0, Seq: 1})
	r.assignRound(ledger.Assignment{Client: 1, Seq: 1})
	if r.cancelRound(0); !r.hasRoundAssignedBefore(1) {
		t.Error("the other client's round is gone too")
	}
	if handleAllEvents(t, r, l.clock); !slices.Equal(l.arrivals, []int64{5}) || r.hasRoundAssignedBefore(1) {
		t.Errorf("updates arrived after %v s, want [5] and no round left", l.arrivals)
	}
}
