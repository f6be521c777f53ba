package causes

import (
	"cmp"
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
	minComputeRatio     = 2    // a slow worker's compute time, divided by the median worker's
	minTransferRatio    = 3    // the same for transfers, which vary more
	minDiskRatio        = 3    // the same for a node's writes
	minExcessPerRound   = 0.5  // a slow worker's extra time, as a fraction of the median worker's round
	minExcessSeconds    = 0.05 // smaller differences are within the noise of an operating system's scheduler
	minRoundsPerWorker  = 3
	minDiskShare        = 0.3 // of the critical path
	maxWritesPerCommit  = 4   // an entry waits for the previous write and its own, on the leader and on a follower
	maxReportedFindings = 5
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
	link := r.findFullLink(rounds, workers, shares, diskSeconds)
	if len(link) == 0 || maxWritesPerCommit*diskSeconds >= medianLogSeconds(rounds) {
		all = append(all, disk...)
	}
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
	return computeQuantile(medians, 0.5)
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
	perSample := make([]float64, len(ranked))
	for i, w := range ranked {
		perSample[i] = w.typicalOf(computeSecondsPerSample)
	}
	peerUpperQuartile, peerPerSample := quantileOf(peer.rounds, value, 0.75), computeQuantile(perSample, 0.5)
	for _, w := range slices.Backward(ranked) {
		if !isMuchSlower(w.seconds, peer.seconds, peerRound, minRatio) || quantileOf(w.rounds, value, 0.25) <= peerUpperQuartile {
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

// isMuchSlower reports whether a part of a worker's round takes much longer than on the median worker,
// whose whole round takes peerRound seconds.
func isMuchSlower(seconds, peerSeconds, peerRound, minRatio float64) bool {
	return seconds >= minRatio*peerSeconds && seconds-peerSeconds >= max(minExcessSeconds, minExcessPerRound*peerRound)
}

// FindSlowWorkersSoFar names slow workers from their totals, which a running cluster has in place of
// rows. The findings have no share of the critical path.
func FindSlowWorkersSoFar(totals []record.Worker) (all []Finding) {
	workers := slices.DeleteFunc(slices.Clone(totals), func(w record.Worker) bool { return w.Rounds < minRoundsPerWorker })
	if len(workers) < 2 {
		return nil
	}
	compute := func(w record.Worker) float64 { return (w.ComputeSeconds - w.WaitSeconds) / float64(w.Rounds) }
	transfer := func(w record.Worker) float64 {
		return cmp.Or(w.RecentTransferSeconds, w.TransferSeconds/float64(w.Rounds))
	}
	perSample := func(w record.Worker) float64 {
		return (w.ComputeSeconds - w.WaitSeconds) / float64(max(w.Rounds, w.Samples))
	}
	slices.SortStableFunc(workers, func(a, b record.Worker) int { return cmp.Compare(perSample(a), perSample(b)) })
	peerPerSample := perSample(workers[(len(workers)-1)/2])
	for _, resource := range []Resource{WorkerCompute, WorkerLink} {
		seconds, minRatio := compute, float64(minComputeRatio)
		if resource == WorkerLink {
			seconds, minRatio = transfer, minTransferRatio
		}
		slices.SortStableFunc(workers, func(a, b record.Worker) int { return cmp.Compare(seconds(a), seconds(b)) })
		peer := workers[(len(workers)-1)/2]
		for _, w := range slices.Backward(workers) {
			hasMoreData := resource == WorkerCompute && perSample(w) < minRatio*peerPerSample
			if isMuchSlower(seconds(w), seconds(peer), compute(peer)+transfer(peer), minRatio) && !hasMoreData {
				all = append(all, Finding{Resource: resource, Machine: w.Name, Seconds: seconds(w), PeerSeconds: seconds(peer)})
			}
		}
	}
	return all[:min(len(all), maxReportedFindings)]
}

// limitingRate returns the worker's rate in the direction that takes longer.
func (w *WorkerShare) limitingRate() float64 {
	if quantileOf(w.rounds, func(u *record.UpdateRow) float64 { return 2*(u.Arrived-u.UploadStart()) - transferSeconds(u) }, 0.5) > 0 {
		return w.UpRate
	}
	return w.DownRate
}

// findSlowDisk returns a finding if the run waits for the raft log, and writes explain at least half
// of that wait. It also returns the duration of the write that a commit needs: the leader's, or a
// majority's.
func (r *Analysis) findSlowDisk(rounds []*record.UpdateRow, shares *Shares) (found []Finding, seconds float64) {
	if len(r.nodes) == 0 {
		return nil, 0
	}
	nodes := slices.SortedStableFunc(slices.Values(r.nodes), func(a, b record.Node) int {
		return cmp.Compare(a.SyncSeconds, b.SyncSeconds)
	})
	limiting := nodes[len(nodes)/2]
	for _, n := range nodes {
		if n.IsLeader && n.SyncSeconds > limiting.SyncSeconds {
			limiting = n
		}
	}
	seconds = limiting.SyncSeconds
	if shares.Phases[Log] < minDiskShare || maxWritesPerCommit*seconds < medianLogSeconds(rounds)/2 {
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
