package simulate

import (
	"slices"
	"testing"

	"weir/internal/roster"
	"weir/ledger"
)

// A pipelined client trains its next round unasked, but the ledger gets only the round that it awaits.
func TestPipelinedRoundsTrainAheadOfTheLedger(t *testing.T) {
	parts, l := newTestRoundParts(t, "local.pipeline=1")
	r := newPipelinedRounds(parts, new(roster.Roster))
	r.assignRound(ledger.Assignment{Client: 0, Seq: 1})
	if handleAllEvents(t, r, l.clock); !slices.Equal(l.arrivals, []int64{3}) || len(r.pipelines[0].outbox) != 1 {
		t.Fatalf("updates arrived after %v s and %d wait, want [3] and 1", l.arrivals, len(r.pipelines[0].outbox))
	}
	r.assignRound(ledger.Assignment{Client: 0, Seq: 2})
	if handleAllEvents(t, r, l.clock); !slices.Equal(l.arrivals, []int64{3, 6}) {
		t.Errorf("updates arrived after %v s, want [3 6]", l.arrivals)
	}
}
