package timeline

import "math"

// With overlap, a machine sends its update some steps before the end of its round, and takes those steps while the update travels
// and the next version returns. They then count for its next update. A round after which the scripts validate has no overlap.

// minOverlappedSteps is the shortest transfer that is hidden. A shorter one costs less than a step from an outdated model.
const minOverlappedSteps = 0.5

// Versions swing if the mean cosine of SwingVersions steps of the model with their predecessors is below maxSwingCosine.
// Pure noise around a minimum gives -1/2.
const (
	SwingVersions  = 3
	maxSwingCosine = -0.4
)

// RecordStepCosines ends the overlap for good when the versions swing. A machine's early steps then undo its own deviation, which
// the next version undoes too, and with the script's momentum that double correction builds up.
func (p *Planner) RecordStepCosines(mean float64, count int) {
	p.HasSwung = p.HasSwung || count >= SwingVersions && mean < maxSwingCosine
}

// findTransfer returns the time between a machine's update and the next version, in steps of the fastest machine, or 0 if the
// round does not hide that time. A version waits for the slowest transfer.
func (r Request) findTransfer(machines []machine) (transfer float64) {
	for _, m := range machines {
		transfer = max(transfer, m.overhead-m.copying)
	}
	if !r.Overlaps || len(machines) < 2 || transfer < minOverlappedSteps {
		return 0
	}
	return transfer
}

// findShortestRound returns the steps of the fastest machine that a round needs for its own cost to be small, and for the
// slowest machine to take a step from the new version.
func (r Request) findShortestRound(machines []machine) (steps float64) {
	transfer := r.findTransfer(machines)
	for _, m := range machines {
		pause := m.overhead
		if transfer > 0 {
			pause = m.copying
		}
		steps = max(steps, m.step+transfer, 2*transfer, pause/maxOverheadShare)
	}
	return steps
}

// countOverlap returns those of each client's steps that follow its update, in a round that ends at the given position.
// They are at most half of its steps: more steps from an outdated model cost more loss than they save time.
func (r Request) countOverlap(machines []machine, end uint64, steps []int) []int {
	overlap, transfer := make([]int, len(steps)), r.findTransfer(machines)
	if r.Timeline.IsBoundary(end) {
		return overlap
	}
	for _, m := range machines {
		overlap[m.index] = int(min(math.Ceil(transfer/m.step), float64(steps[m.index]/2)))
	}
	return overlap
}

// PlanOverlap returns how many of the steps of Plan each client takes after it has sent its update.
func (p *Planner) PlanOverlap(r Request, end uint64, steps []int) []int {
	return r.countOverlap(p.listMachines(r.Clients, r.Now), end, steps)
}

// EstimateRoundSteps returns the length of an overlapped round of equal machines, for times that are given in steps.
func EstimateRoundSteps(transfer, copying float64) float64 {
	m := machine{step: 1, overhead: transfer + copying, copying: copying}
	return max(MinRoundSteps, Request{Overlaps: true}.findShortestRound([]machine{m, m}))
}
