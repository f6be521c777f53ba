package measure

import (
	"testing"

	"weir/fleet"
)

// Small transfers fit into the burst of a rate limiter, and say nothing about its rate.
func TestBandwidthIsBoundedByLargeTransfers(t *testing.T) {
	h := make([]clientHistory, 1)
	for range 10 {
		h[0].rounds = append(h[0].rounds, roundTiming{bytesUp: 6000, postComputeNanos: 1e6},
			roundTiming{bytesUp: 200_000, postComputeNanos: 777e6})
	}
	estimateBandwidths(h, func(r roundTiming) (int, int64) { return r.bytesUp, r.postComputeNanos },
		func(h *clientHistory) *fleet.Rate { return &h.uplinkRate })
	if rate := h[0].uplinkRate; rate < 1.9e6 || rate > 2.1e6 {
		t.Errorf("got %v, want 2Mbit", rate)
	}
}

// The wait for other transfers is not a property of the machine; the latency of a free link is.
func TestWaitingForAFullLinkIsNotCalibrated(t *testing.T) {
	h := clientHistory{rounds: []roundTiming{
		{roundNumber: 1, computeNanos: 1e9, bytesUp: 1e6, postComputeNanos: 9e9, crossedFullLink: true},
		{roundNumber: 2, computeNanos: 1e9, bytesUp: 1e4, postComputeNanos: 30e6},
	}}
	h.removeSharedLinkTime(&fleet.Machines{Nodes: fleet.NodeLinks{Count: 3, Link: 8e6}})
	m := h.buildTimingModel()
	if want := (fleet.Times{0, 1, 0.02}); m.Rounds[0] != want || m.Rounds[1] != want || m.Outages != nil {
		t.Errorf("got %+v, want rounds of %v", m, want)
	}
}
