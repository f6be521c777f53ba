package causes

import (
	"cmp"
	"math"
	"slices"

	"weir/record"
)

// Resource is the part of a machine that limits a run.
type Resource string

// The resources that a Finding can name.
const (
	WorkerCompute Resource = "compute"
	WorkerLink    Resource = "worker link"
	NodeLink      Resource = "node link"
	NodeDisk      Resource = "node disk"
	// AnyLink is a full link that may be a node's, or each worker's own: the record fits both.
	AnyLink Resource = "link"
)

// Finding names a machine of a cluster and the resource with which it slows the run down.
type Finding struct {
	Resource Resource `json:"resource"`
	Machine  string   `json:"machine,omitempty"` // a worker or a node; empty if all workers, or all nodes, are alike
	Share    float64  `json:"share"`             // fraction of the critical path
	// Seconds is the time of a worker's round in the resource, or of a write to a node's disk.
	// PeerSeconds is the same for the median machine.
	Seconds     float64 `json:"seconds,omitzero"`
	PeerSeconds float64 `json:"peer_seconds,omitzero"`
	Rate        float64 `json:"bits_per_second,omitzero"` // measured on the link
}

// Thresholds of the diagnosis: docs/record.md#causes.
const (
	minComputeRatio      = 2    // a slow worker's compute time, divided by the median worker's
	minTransferRatio     = 3    // the same for transfers, which vary more
	minDiskRatio         = 3    // the same for a node's writes
	minExcessPerRound    = 0.5  // a slow worker's extra time, as a fraction of the median worker's round
	minExcessSeconds     = 0.05 // smaller differences are within the noise of an operating system's scheduler
	minRoundsPerWorker   = 3
	minNetworkShare      = 0.5 // of the critical path, for a link that all workers wait for
	minDiskShare         = 0.3 // of the critical path
	minPlateauShare      = 0.5 // time for which a full link is at its peak, summed over both directions
	maxWritesPerCommit   = 4   // an entry waits for the previous write and its own, on the leader and on a follower
	maxReportedFindings  = 5
	minTransfersForModel = 12
)

// Diagnose returns a cluster's workers, sorted by name, and the machines that slow its run down, the
// most costly first. shares is the result of Shares. Both results are nil if the record has no workers.
func (r *Analysis) Diagnose(shares *Shares) ([]WorkerShare, []Finding) {
	workers := r.groupByWorker()
	findings := r.findSlowMachines(workers, shares)
	for i := range workers {
		workers[i].rounds = nil // a comparison keeps the results of many runs, but not their rows
	}
	return workers, findings
}

func (r *Analysis) findSlowMachines(workers []WorkerShare, shares *Shares) []Finding {
	if len(workers) == 0 || shares == nil {
		return nil
	}
	var rounds []*record.UpdateRow
	for _, w := range workers {
		rounds = append(rounds, w.rounds...)
	}
	all := findSlowWorkers(workers, WorkerCompute, r.pipelined)
	var slowLinks []Finding
	if !r.pipelined {
		slowLinks = findSlowWorkers(workers, WorkerLink, false)
	}
	disk, diskSeconds := r.findSlowDisk(rounds, shares)
	all = append(all, disk...)
	link := r.findFullLink(rounds, workers, shares, diskSeconds)
	if len(link) > 0 && (link[0].Resource == NodeLink || len(slowLinks) == 0) {
		all = append(all, link...) // a full link is shared unevenly, so a slow worker's link proves nothing
	} else {
		all = append(all, slowLinks...)
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Compare(b.Share, a.Share) })
	return all[:min(len(all), maxReportedFindings)]
}

// typicalOf returns the median over a worker's clients of each client's median. One straggling
// client therefore does not make its machine slow.
func (w *WorkerShare) typicalOf(value func(*record.UpdateRow) float64) float64 {
	var medians []float64
	for _, rounds := range groupByClient(w.rounds) {
		medians = append(medians, quantileOf(rounds, value, 0.5))
	}
	return quantile(medians, 0.5)
}

// findSlowWorkers compares each worker with the median worker. It does not depend on the critical
// path, on which an asynchronous policy may never have a slow worker.
func findSlowWorkers(workers []WorkerShare, resource Resource, isPipelined bool) (all []Finding) {
	value, minRatio := computeSeconds, float64(minComputeRatio)
	if resource == WorkerLink {
		value, minRatio = transferSeconds, minTransferRatio
	}
	type rankedWorker struct {
		*WorkerShare
		seconds float64
	}
	var ranked []rankedWorker
	for i := range workers {
		if w := &workers[i]; w.Rounds >= minRoundsPerWorker {
			ranked = append(ranked, rankedWorker{w, w.typicalOf(value)})
		}
	}
	if len(ranked) < 2 {
		return nil
	}
	slices.SortStableFunc(ranked, func(a, b rankedWorker) int { return cmp.Compare(a.seconds, b.seconds) })
	peer := ranked[(len(ranked)-1)/2]
	peerRound := peer.Compute
	if !isPipelined {
		peerRound = quantileOf(peer.rounds, func(u *record.UpdateRow) float64 { return u.Arrived - u.Assigned }, 0.5)
	}
	peerUpperQuartile, peerPerSample := quantileOf(peer.rounds, value, 0.75), peer.typicalOf(computeSecondsPerSample)
	for _, w := range slices.Backward(ranked) {
		if w.seconds < minRatio*peer.seconds || w.seconds-peer.seconds < max(minExcessSeconds, minExcessPerRound*peerRound) ||
			quantileOf(w.rounds, value, 0.25) <= peerUpperQuartile {
			continue
		}
		f := Finding{Resource: resource, Machine: w.Name, Share: w.Phases[Compute], Seconds: w.seconds, PeerSeconds: peer.seconds}
		if resource == WorkerLink {
			f.Share, f.Rate = w.Phases[Download]+w.Phases[Upload], w.limitingRate()
		} else if w.typicalOf(computeSecondsPerSample) < minRatio*peerPerSample {
			continue // its clients have more data
		}
		all = append(all, f)
	}
	return all
}

// limitingRate returns the worker's rate in the direction that takes longer.
func (w *WorkerShare) limitingRate() float64 {
	if quantileOf(w.rounds, func(u *record.UpdateRow) float64 { return 2*(u.Arrived-u.Finished) - transferSeconds(u) }, 0.5) > 0 {
		return w.UpRate
	}
	return w.DownRate
}

// findSlowDisk returns a finding if the run waits for the raft log, and writes explain that wait.
// It also returns the duration of the write that a commit needs: the leader's, or a majority's.
func (r *Analysis) findSlowDisk(rounds []*record.UpdateRow, shares *Shares) (found []Finding, seconds float64) {
	if len(r.nodes) == 0 {
		return nil, 0
	}
	nodes := slices.SortedStableFunc(slices.Values(r.nodes), func(a, b record.Node) int { return cmp.Compare(a.SyncSeconds, b.SyncSeconds) })
	limiting := nodes[len(nodes)/2]
	for _, n := range nodes {
		if n.IsLeader && n.SyncSeconds > limiting.SyncSeconds {
			limiting = n
		}
	}
	seconds = limiting.SyncSeconds
	if shares.Phases[Log] < minDiskShare || maxWritesPerCommit*seconds < quantileOf(rounds, logSeconds, 0.5) {
		return nil, seconds
	}
	f := Finding{Resource: NodeDisk, Share: shares.Phases[Log], Seconds: seconds}
	if median := nodes[(len(nodes)-1)/2].SyncSeconds; len(nodes) == 1 {
		f.Machine = limiting.Name
	} else if seconds >= minDiskRatio*median {
		f.Machine, f.PeerSeconds = limiting.Name, median
	}
	return []Finding{f}, seconds
}

// findFullLink returns a finding if the run waits for the network and a node's traffic has a
// plateau. The plateau may be the capacity of the node's link, or the sum of the workers' links.
func (r *Analysis) findFullLink(rounds []*record.UpdateRow, workers []WorkerShare, shares *Shares, diskSeconds float64) []Finding {
	if len(r.nodes) == 0 {
		return nil
	}
	peak := func(n record.Node) float64 { return max(n.In.Peak, n.Out.Peak) }
	plateau := func(n record.Node) (share float64) {
		for _, t := range []record.Traffic{n.In, n.Out} {
			if t.Peak >= peak(n)/4 { // less is the acknowledgements of the other direction
				share += t.AtPeak
			}
		}
		return share
	}
	busiest := slices.MaxFunc(r.nodes, func(a, b record.Node) int {
		return cmp.Compare(max(a.In.Bytes, a.Out.Bytes), max(b.In.Bytes, b.Out.Bytes))
	})
	log := quantileOf(rounds, logSeconds, 0.5)
	replication := max(0, log-maxWritesPerCommit*diskSeconds)
	share := shares.Phases[Download] + shares.Phases[Upload]
	if len(r.nodes) > 1 && replication > 0 {
		share += shares.Phases[Log]
	}
	bits := 8 * quantileOf(rounds, func(u *record.UpdateRow) float64 { return float64(max(u.BytesUp, u.BytesDown)) }, 0.5)
	if share < minNetworkShare || plateau(busiest) < minPlateauShare || bits < minBitsPerTransfer {
		return nil
	}
	f := Finding{Resource: AnyLink, Machine: busiest.Name, Share: share, Rate: peak(busiest)}
	// Replication crosses no worker's link, so only a node's link can hold it to the plateau's rate.
	switch sharing := compareSharingModels(rounds, shares); {
	case len(r.nodes) > 1 && replication >= bits/f.Rate/2, sharing > 0:
		f.Resource = NodeLink
	case sharing < 0:
		rates := make([]float64, len(workers))
		for i := range workers {
			rates[i] = workers[i].limitingRate()
		}
		f.Resource, f.Machine, f.Rate = WorkerLink, "", quantile(rates, 0.5)
	}
	return []Finding{f}
}

// minBitsPerTransfer is TCP's initial window. Smaller transfers take one round trip at any bandwidth.
const minBitsPerTransfer = 10 * 1460 * 8

// compareSharingModels returns 1 if the workers' transfers share one link, -1 if each has its own,
// and 0 if the record cannot tell. On a private link a transfer's rate is constant. On a shared link
// its rate, times the number of workers that transfer meanwhile, is constant. A model wins if its
// constant has less than half of the other's spread.
func compareSharingModels(rounds []*record.UpdateRow, shares *Shares) int {
	phase := Upload
	if shares.Phases[Download] > shares.Phases[Upload] {
		phase = Download
	}
	byWorker := map[string][]*record.UpdateRow{}
	for _, u := range rounds {
		byWorker[u.Worker] = append(byWorker[u.Worker], u)
	}
	var bursts []transfer
	for _, own := range byWorker {
		bursts = append(bursts, mergeOverlapping(listTransfers(own, phase))...)
	}
	if len(bursts) < minTransfersForModel {
		return 0
	}
	busy := integrateConcurrency(bursts)
	var private, shared []float64
	for _, t := range bursts {
		seconds := t.to - t.from
		private = append(private, math.Log(t.bits/seconds))
		shared = append(shared, math.Log(t.bits/seconds*(busy[t.to]-busy[t.from])/seconds))
	}
	const minSpread = 0.05 // of a logarithm; rates that differ by less are equal
	spread := func(v []float64) float64 { return max(minSpread, quantile(v, 0.9)-quantile(v, 0.1)) }
	switch {
	case 2*spread(shared) < spread(private):
		return 1
	case 2*spread(private) < spread(shared):
		return -1
	}
	return 0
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

// integrateConcurrency maps each start and end of a transfer to the integral, up to that time, of
// the number of transfers in progress.
func integrateConcurrency(all []transfer) map[float64]float64 {
	changes := map[float64]float64{}
	var times []float64
	for _, t := range all {
		changes[t.from]++
		changes[t.to]--
		times = append(times, t.from, t.to)
	}
	slices.Sort(times)
	integral := map[float64]float64{}
	var active, sum, last float64
	for _, at := range slices.Compact(times) {
		sum += active * (at - last)
		integral[at], active, last = sum, active+changes[at], at
	}
	return integral
}
