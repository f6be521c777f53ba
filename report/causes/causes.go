// Package causes performs critical-path analysis on a run's record: what did the run wait for?
//
// A version waits for the update that closed its window, that update waits for its base version,
// and so on back to version 0. This chain is the critical path: docs/staleness.md#critical-path.
package causes

import (
	"slices"
	"sort"

	"weir/internal/json"
	"weir/record"
)

// Phase is a stage of a round on the critical path.
type Phase int

// The phases between two consecutive versions on the critical path, in chronological order.
const (
	Queue    Phase = iota // the base version exists, but no client has been assigned to it
	Log                   // the assignment is being committed to the raft log
	Download              // the client downloads the base version
	Compute
	Upload // the update is in transit
	Window // the update has arrived, but the next version is not due yet
	Leader // the cluster has no leader; this can interrupt any phase except Compute
	// These waits are taken out of the phases above.
	Process    // of Compute: the client's core or trainer process runs another round
	Evaluation // of Compute: that process evaluates
	Function   // of Queue and Log: the user's aggregation or selection function runs

	// These are taken out of Download and Upload, which are then what was measured.

	Absent      // the client's worker is away
	Startup     // the worker or its trainer is starting
	Failed      // attempts at the round fail
	Encode      // the worker encodes and saves the update
	Unexplained // no measurement covers the time
	numPhases
)

var phaseNames = [numPhases]string{
	"queue", "log", "download", "compute", "upload", "window", "leader", "process", "evaluation", "function",
	"absent", "startup", "failed", "encode", "unexplained",
}

func (p Phase) String() string { return phaseNames[p] }

// PhaseTimes holds a duration for each phase.
type PhaseTimes [numPhases]float64

// Add adds weight times the durations of o to t.
func (t *PhaseTimes) Add(o PhaseTimes, weight float64) {
	for p, v := range o {
		t[p] += weight * v
	}
}

// moveSeconds charges up to the given seconds of one phase to another.
func (t *PhaseTimes) moveSeconds(from, to Phase, seconds float64) {
	seconds = min(seconds, t[from])
	t[from], t[to] = t[from]-seconds, t[to]+seconds
}

// Sum returns the total duration of all phases.
func (t *PhaseTimes) Sum() (sum float64) {
	for _, v := range t {
		sum += v
	}
	return sum
}

// ClientTime returns the time spent waiting for a client. The other phases are the coordinator's.
func (t *PhaseTimes) ClientTime() float64 {
	return t[Download] + t[Compute] + t[Upload] + t[Process] + t[Evaluation] +
		t[Absent] + t[Startup] + t[Failed] + t[Encode] + t[Unexplained]
}

// MarshalJSON writes an object with a field for each phase.
func (t PhaseTimes) MarshalJSON() ([]byte, error) {
	named := map[string]float64{}
	for p, v := range t {
		named[phaseNames[p]] = v
	}
	return json.Marshal(named)
}

// Analysis is the analysed prefix of a run: up to the last version whose updates are all loaded.
type Analysis struct {
	committedVersions   []record.VersionRow // indexed by version
	updates             []record.UpdateRow  // includes updates that are in no version
	updatesByVersion    [][]*record.UpdateRow
	pipelined           bool         // clients start a round before their last update has arrived (local.pipeline, local.overlap)
	hasStepsBySpeed     bool         // slow clients take fewer steps
	leaderlessIntervals [][2]float64 // start and end, in seconds, of each interval without a leader
	nodes               []record.Node
	nameWorker          func(number int) string
}

// Analyse prepares a loaded run for analysis.
func Analyse(l *record.Loaded) *Analysis {
	r := &Analysis{committedVersions: l.Commits, updates: l.Updates, leaderlessIntervals: findLeaderlessIntervals(l.Updates)}
	r.pipelined, r.nodes, r.nameWorker = l.TrainsDuringTransfers(), l.Summary.Nodes, l.Summary.WorkerName
	r.hasStepsBySpeed = l.HasStepsBySpeed()
	if n := len(r.committedVersions); n > 0 && len(r.updates) == record.KeptUpdates {
		r.committedVersions = r.committedVersions[:n-1]
	}
	r.updatesByVersion = make([][]*record.UpdateRow, len(r.committedVersions))
	for i := range r.updates {
		u := &r.updates[i]
		if u.Version > 0 && u.Version < uint64(len(r.committedVersions)) && u.Base < u.Version {
			r.updatesByVersion[u.Version] = append(r.updatesByVersion[u.Version], u)
		}
	}
	return r
}

// WalkCriticalPath calls each for the rounds on the critical path of the last version, newest
// first. If a timer closed a window, the path branches equally into all of the window's updates.
// Each round therefore has a weight, and the weights at any moment sum to 1.
func (r *Analysis) WalkCriticalPath(each func(u *record.UpdateRow, weight float64)) {
	weights := make([]float64, len(r.committedVersions))
	for v := len(weights) - 1; v > 0; v-- {
		if v == len(weights)-1 {
			weights[v] = 1
		}
		if weights[v] == 0 {
			continue
		}
		causes := r.updatesByVersion[v]
		if n := len(causes); n > 0 && causes[n-1].Arrived >= r.committedVersions[v].Time {
			causes = causes[n-1:]
		}
		for _, u := range causes {
			weight := weights[v] / float64(len(causes))
			weights[u.Base] += weight
			each(u, weight)
		}
	}
}

// SecondsPerVersion returns the duration of each critical-path phase, in seconds per version.
func (r *Analysis) SecondsPerVersion() (t PhaseTimes) {
	r.WalkCriticalPath(func(u *record.UpdateRow, weight float64) { t.Add(r.phaseDurations(u), weight) })
	return t.dividedBy(float64(max(1, len(r.committedVersions)-1)))
}

// phaseDurations returns the phase durations, in seconds, from a round's base to its version.
// Cluster timestamps are imprecise, so no phase may end before it begins, or after the version's
// commit.
func (r *Analysis) phaseDurations(u *record.UpdateRow) (t PhaseTimes) {
	now, end := r.committedVersions[u.Base].Time, r.committedVersions[u.Version].Time
	logged := u.Assigned
	if u.LogSeconds > 0 { // earlier builds did not record LogSeconds
		logged += u.LogSeconds
	}
	for _, step := range [...]struct {
		phase Phase
		end   float64
	}{
		{Queue, u.Assigned},
		{Log, logged},
		{Absent, logged + u.AbsentSeconds},
		{Startup, logged + u.AbsentSeconds + u.StartupSeconds},
		{Failed, logged + u.IncidentSeconds()},
		{Download, u.Started},
		{Compute, u.Finished},
		{Encode, u.Finished + u.EncodeSeconds},
		{Unexplained, u.UploadStart()},
		{Upload, u.Arrived},
		{Window, end},
	} {
		p, at := step.phase, max(now, min(step.end, end))
		precedesTraining := p < Compute || p >= Absent && p <= Failed
		if r.pipelined && precedesTraining { // the client was still on its previous round, or already had the base
			continue
		}
		lost := 0.0
		if p != Compute { // clients keep computing without a leader
			lost = r.leaderlessSeconds(now, at)
		}
		t[p], now = at-now-lost, at
		t[Leader] += lost
	}
	t.moveSeconds(Compute, Evaluation, u.EvaluationSeconds)
	t.moveSeconds(Compute, Process, u.ProcessSeconds)
	t.moveSeconds(Queue, Function, u.FunctionSeconds)
	t.moveSeconds(Log, Function, u.FunctionSeconds-t[Function])
	return t
}

// leaderlessSeconds returns how long the cluster had no leader between two times.
func (r *Analysis) leaderlessSeconds(from, to float64) (seconds float64) {
	for _, pause := range r.leaderlessIntervals {
		seconds += max(0, min(to, pause[1])-max(from, pause[0]))
	}
	return seconds
}

// findLeaderlessIntervals finds the intervals in which the cluster had no leader. An update lacks
// LogSeconds if an earlier leader assigned it, so its round spans a failover. The longest gap
// between events during such a round is taken as the leaderless interval.
func findLeaderlessIntervals(updates []record.UpdateRow) (pauses [][2]float64) {
	if !slices.ContainsFunc(updates, func(u record.UpdateRow) bool { return u.LogSeconds > 0 }) {
		return nil // a simulation, or an earlier build
	}
	var events []float64
	for _, u := range updates {
		events = append(events, u.Assigned, u.Arrived)
	}
	slices.Sort(events)
	for _, u := range updates {
		if u.LogSeconds != 0 || u.Assigned == 0 { // assignments made before the run started have no log time
			continue
		}
		var longest [2]float64
		i, _ := slices.BinarySearch(events, u.Assigned)
		for ; events[i] < u.Arrived; i++ {
			if events[i+1]-events[i] > longest[1]-longest[0] {
				longest = [2]float64{events[i], events[i+1]}
			}
		}
		if !slices.Contains(pauses, longest) {
			pauses = append(pauses, longest)
		}
	}
	return pauses
}

// versionAt returns the number of the newest version at the given time.
func (r *Analysis) versionAt(seconds float64) int {
	return sort.Search(len(r.committedVersions), func(v int) bool { return r.committedVersions[v].Time > seconds }) - 1
}
