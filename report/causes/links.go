package causes

import (
	"cmp"
	"slices"

	"weir/record"
)

// This file finds links that all workers wait for. A full link of a node shows as a plateau in the
// node's traffic, below which the workers' rates vary with their competitors. A worker's own full
// link shows as a ceiling, at which nearly all of its transfers run.

// Thresholds for full links: docs/record.md#causes.
const (
	minNetworkShare    = 0.5           // of the critical path
	minPlateauShare    = 0.5           // time for which a full link is at its peak, summed over both directions
	minBitsPerTransfer = 10 * 1460 * 8 // TCP's initial window: smaller transfers take one round trip at any bandwidth
	maxCeilingHeadroom = 1.15          // see measureRates
	minSharingHeadroom = 1.3
	minMeasuredBursts  = 12
)

// findFullLink returns a finding if the run waits for the network, and a node's link or every
// worker's is full.
func (r *Analysis) findFullLink(rounds []*record.UpdateRow, workers []WorkerShare, shares *Shares, diskSeconds float64) []Finding {
	if len(r.nodes) == 0 {
		return nil
	}
	busiest := slices.MaxFunc(r.nodes, func(a, b record.Node) int {
		return cmp.Compare(max(a.In.Bytes, a.Out.Bytes), max(b.In.Bytes, b.Out.Bytes))
	})
	transfers := shares.Phases[Download] + shares.Phases[Upload]
	f := Finding{Resource: AnyLink, Machine: busiest.Name, Share: transfers, Rate: max(busiest.In.Peak, busiest.Out.Peak)}
	replication := 0.0 // the time in the log that the disks do not explain
	if len(r.nodes) > 1 {
		replication = medianLogSeconds(rounds) - maxWritesPerCommit*diskSeconds
	}
	if replication > 0 {
		f.Share += shares.Phases[Log] + shares.Phases[Unexplained] // an update that has arrived waits for room in the log
	}
	phase, bits := chooseMeasuredPhase(rounds)
	if f.Share < minNetworkShare || f.Rate == 0 || bits < minBitsPerTransfer {
		return nil
	}
	rate, headroom := measureRates(workers, phase)
	isFull := measurePlateau(busiest) >= minPlateauShare && rate <= f.Rate // no transfer outruns a real limit
	switch {
	// Replication crosses no worker's link, so only a node's link can hold it to the plateau's rate.
	case isFull && (replication >= bits/f.Rate/2 || headroom >= minSharingHeadroom):
		f.Resource = NodeLink
	case isFull:
	case transfers >= minNetworkShare && headroom > 0 && headroom <= maxCeilingHeadroom:
		f.Resource, f.Machine, f.Rate, f.Share = WorkerLink, "", rate, transfers
	default:
		return nil
	}
	return []Finding{f}
}

// measurePlateau returns the share of the time in which a node's link was at its peak, summed over
// both directions.
func measurePlateau(n record.Node) (share float64) {
	for _, t := range []record.Traffic{n.In, n.Out} {
		if t.Peak >= max(n.In.Peak, n.Out.Peak)/4 { // less is the acknowledgements of the other direction
			share += t.AtPeak
		}
	}
	return share
}

// chooseMeasuredPhase returns the direction whose rates are measured, and its median transfer in
// bits. Uploads have the more exact times, so downloads are chosen only if they are much larger.
func chooseMeasuredPhase(rounds []*record.UpdateRow) (p Phase, bits float64) {
	medianBits := func(p Phase) float64 {
		var sizes []float64
		for _, t := range listTransfers(rounds, p) {
			sizes = append(sizes, t.bits)
		}
		return computeQuantile(sizes, 0.5)
	}
	up, down := medianBits(Upload), medianBits(Download)
	if down > 2*up {
		return Download, down
	}
	return Upload, up
}

// measureRates returns the median worker's rate, and the headroom: the factor by which the fastest
// tenth of the transfers exceed their own worker's median rate. It is 0 with too few transfers.
func measureRates(workers []WorkerShare, p Phase) (rate, headroom float64) {
	var medians, relative []float64
	for _, w := range workers {
		var rates []float64
		for _, t := range mergeOverlapping(listTransfers(w.rounds, p)) {
			rates = append(rates, t.bits/(t.to-t.from))
		}
		median := computeQuantile(rates, 0.5)
		for _, r := range rates {
			relative = append(relative, r/median)
		}
		medians = append(medians, median)
	}
	if len(relative) >= max(minMeasuredBursts, minRoundsPerWorker*len(workers)) {
		headroom = computeQuantile(relative, 0.9)
	}
	return computeQuantile(medians, 0.5), headroom
}

// mergeOverlapping joins transfers that overlap. They must be in the order of their starts.
func mergeOverlapping(all []transfer) (merged []transfer) {
	for _, t := range all {
		if last := len(merged) - 1; last >= 0 && t.from < merged[last].to {
			merged[last].to, merged[last].bits = max(merged[last].to, t.to), merged[last].bits+t.bits
		} else {
			merged = append(merged, t)
		}
	}
	return merged
}
