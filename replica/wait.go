package replica

import (
	"fmt"
	"slices"

	"weir/aggregate"
	"weir/config"
	"weir/internal/finding"
	"weir/internal/words"
	"weir/protocol"
)

// WaitCode identifies a kind of wait. docs/troubleshooting.md has a row for each.
type WaitCode string

// The kinds of wait.
const (
	WaitForStart      WaitCode = "start"
	WaitForRestart    WaitCode = "restart"
	WaitForWorker     WaitCode = "worker"
	WaitForArrival    WaitCode = "arrival"
	WaitForRound      WaitCode = "round"
	WaitForAbsent     WaitCode = "absent"
	WaitForBuffer     WaitCode = "buffer"
	WaitForSeparation WaitCode = "separation"
	WaitForSelection  WaitCode = "selection"
	WaitForAnyClient  WaitCode = "no_clients"
	WaitForWarmUp     WaitCode = "warm_up"
	WaitForStopTime   WaitCode = "stop_time"
	WaitForEvaluation WaitCode = "evaluation"
	WaitForDownloads  WaitCode = "downloads"
)

// WaitCodes lists all kinds of wait.
var WaitCodes = []WaitCode{
	WaitForStart, WaitForRestart, WaitForWorker, WaitForArrival, WaitForRound, WaitForAbsent, WaitForBuffer, WaitForSeparation,
	WaitForSelection, WaitForAnyClient, WaitForWarmUp, WaitForStopTime, WaitForEvaluation, WaitForDownloads,
}

// Wait is why a run stands still. DescribeWait fills in the fields from Sites on.
type Wait struct {
	Code    WaitCode `json:"code"`
	Clients []uint32 `json:"clients,omitempty"` // the awaited clients
	Needed  int      `json:"needed,omitzero"`   // how many clients must come, for the start and the warm-up

	Sites  []string `json:"sites,omitempty"` // the workers of Clients, as far as they are known
	Reason string   `json:"reason"`
	Remedy string   `json:"remedy"`
}

func (w *Wait) String() string { return w.AsFinding().String() }

// DescribeWait returns w with its sites and texts. workers is the cluster file's list, and may be nil.
func (r *Run[T]) DescribeWait(w Wait, workers []config.Worker) *Wait {
	const stop = "end the run with weir nodes stop"
	w.Sites = r.Journal.Machines.listSites(w.Clients, workers)
	who, hosts := formatClientsAtSites(w.Clients, w.Sites), "their workers"
	if len(w.Sites) > 0 {
		hosts = words.ShortList(w.Sites)
	}
	w.Reason = fmt.Sprintf("waiting for %s: %s", who, describeObstacle(&r.config, w.Code))
	w.Remedy = fmt.Sprintf("start %s, or give each client up with weir nodes retire, or %s", hosts, stop)
	switch w.Code {
	case WaitForStart, WaitForArrival:
		w.Remedy = fmt.Sprintf("start %s, or %s", hosts, stop)
	case WaitForRound, WaitForAnyClient:
		w.Remedy = fmt.Sprintf("restart %s, or %s", hosts, stop)
	case WaitForWarmUp:
		heard, needed := r.Ledger.WarmUp()
		w.Reason = fmt.Sprintf("warming up: under aggregate.combine clip updates have no weight until %d clients have sent one, and %d have",
			needed, heard)
		w.Remedy = "start any workers that are missing"
	case WaitForStopTime:
		w.Reason, w.Remedy = "waiting for stop.time: too few clients have privacy budget left for another version", "wait, or "+stop
	case WaitForEvaluation:
		w.Reason, w.Remedy = "waiting for the evaluation of the final model", "wait, or stop the workers to end without it"
	case WaitForDownloads:
		w.Reason = "waiting for the scripts to download the final model"
		w.Remedy = "wait for at most problem.exit_timeout, or ten minutes without it"
	}
	return &w
}

// describeObstacle says why a run needs the clients that it lacks.
func describeObstacle(c *config.Config, code WaitCode) string {
	a := &c.Aggregate
	switch code {
	case WaitForStart:
		return "the run starts when clients.minimum, or else all clients, have joined"
	case WaitForRestart:
		if !aggregate.WaitsForAll(a.Policy) {
			return fmt.Sprintf("after a restart, the run pauses until all workers are back, or none has returned for %.0f s",
				toSeconds(protocol.RestartTimeout))
		}
		fallthrough
	case WaitForWorker:
		if aggregate.WaitsForAll(a.Policy) {
			return "aggregate.wait_for_all keeps the round open"
		}
		return "the round is kept open for an absent worker"
	case WaitForArrival:
		return "clients.arrivals has it join at this version"
	case WaitForRound:
		return "the round takes far longer than usual"
	case WaitForBuffer:
		return fmt.Sprintf("the remaining clients cannot fill aggregate.size %d", aggregate.Quota(a.Policy))
	case WaitForSeparation:
		return fmt.Sprintf("aggregate.separation %d lets no present client train", a.Separation)
	case WaitForSelection:
		return "the selection function chooses none of the idle clients"
	}
	return "no other client can train"
}

// listSites returns the names of the clients' workers: from the log, or else from the cluster file.
func (m *Machines) listSites(clients []uint32, workers []config.Worker) (sites []string) {
	isUnplaced := map[uint32]bool{}
	for _, id := range clients {
		if name := m.findWorkerName(int(id)); name != "" {
			sites = append(sites, name)
		} else {
			isUnplaced[id] = true
		}
	}
	for _, w := range workers {
		for id := range w.Clients.All() {
			if isUnplaced[id] {
				sites = append(sites, w.ID)
				break
			}
		}
	}
	slices.Sort(sites)
	return slices.Compact(sites)
}

func formatClientsAtSites(clients []uint32, sites []string) string {
	if len(sites) == 0 {
		return finding.ListClients(clients)
	}
	return fmt.Sprintf("%s (%s)", finding.ListClients(clients), words.ShortList(sites))
}

// DescribeAwaited names the clients and the sites of a described wait.
func (w *Wait) DescribeAwaited() string { return formatClientsAtSites(w.Clients, w.Sites) }

// AsFinding returns a described wait as a finding.
func (w *Wait) AsFinding() finding.Finding {
	return finding.New(finding.Wait, finding.Evidence{"reason": w.Reason, "remedy": w.Remedy}).About(string(w.Code)).Of(w.Clients...)
}
