package measure

import (
	"testing"

	"weir/record"
)

// A slow log delays the beginning of a round, and does not cut its client off.
func TestSlowLogIsNoOutage(t *testing.T) {
	var h clientHistory
	for seq := range uint64(5) {
		h.rounds = append(h.rounds, roundTiming{
			roundNumber: seq + 1, preComputeNanos: 1e8, computeNanos: 1e8, postComputeNanos: 1e8,
			assignedAtNanos: int64(seq) * 1e9, arrivedAtNanos: int64(seq)*1e9 + 3e8,
		})
	}
	slow := &h.rounds[3]
	slow.preComputeNanos += 3e9
	if got := h.buildTimingModel().Outages; len(got) != 1 {
		t.Errorf("outages %v, want one", got)
	}
	slow.raftDelayNanos = 3e9
	if m := h.buildTimingModel(); len(m.Outages) != 0 || m.Rounds[3][0] != 3.1 {
		t.Errorf("outages %v, the round took %v", m.Outages, m.Rounds[3])
	}
}

// The base of a round is chosen while it is the newest version, and not at its very beginning or
// end: a simulation makes versions a little earlier or later.
func TestAskingKeepsAwayFromVersions(t *testing.T) {
	versions := []float64{0, 10, 10.010, 20}
	for _, u := range []record.UpdateRow{
		{Base: 1, Assigned: 10, Started: 10.030},      // the next version comes early
		{Base: 2, Assigned: 10.005, Started: 10.012},  // the base comes late
		{Base: 3, Assigned: 19.900, Started: 20.0001}, // the base comes just before the work
		{Base: 3, Assigned: 30, Started: 30.030},
	} {
		at := u.Assigned + nanosToSeconds(estimateBaseModelDelay(&u, versions))
		if from := max(u.Assigned, versions[u.Base]); at < from+1e-6 || at > u.Started+1e-6 {
			t.Errorf("%+v: at %v", u, at)
		}
		if next := u.Base + 1; int(next) < len(versions) && at > versions[next]-1e-3 {
			t.Errorf("%+v: at %v, when the next version is there", u, at)
		}
	}
}
