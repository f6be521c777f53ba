// Package trace exports a recorded run as a trace for the timeline viewer Perfetto
// (https://ui.perfetto.dev), or as spans to an OpenTelemetry collector.
//
// Every client has a track with its rounds. The coordinator has a track with the versions, a track
// with the moments at which they became available as a base, and a track for each metric. Each
// committed update has a flow: an arrow from its base version through its round to the version that
// includes it.
package trace

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"slices"

	"weir/config"
	"weir/record"
)

// roundRow has the columns of updates.csv that a trace shows.
type roundRow struct {
	Client      int     `csv:"client"`
	Seq         uint64  `csv:"seq"`
	Base        uint64  `csv:"base"`
	Assigned    float64 `csv:"assigned"`
	Started     float64 `csv:"started"`
	Finished    float64 `csv:"finished"`
	Arrived     float64 `csv:"arrived"`
	Absent      float64 `csv:"absent_seconds,optional"`
	Startup     float64 `csv:"startup_seconds,optional"`
	Failed      float64 `csv:"failed_seconds,optional"`
	Encode      float64 `csv:"encode_seconds,optional"`
	Unexplained float64 `csv:"unexplained_seconds,optional"`
	Verdict     string  `csv:"verdict"`
	Reason      string  `csv:"reason"`
	Version     uint64  `csv:"version"`
	Staleness   int     `csv:"staleness"`
	Weight      float64 `csv:"weight"`
	Loss        float64 `csv:"loss,omitnan"`
	Steps       float64 `csv:"steps,omitnan"`    // NaN if withheld
	BytesUp     float64 `csv:"bytes_up,omitnan"` // NaN if withheld
	BytesDown   int     `csv:"bytes_down"`
	Worker      int     `csv:"worker,optional"`
}

// perfettoWriter writes one run as a Perfetto trace. It needs 16 bytes of memory per update, and a
// few words per version and client.
type perfettoWriter struct {
	perfettoEncoder
	workers          []config.Worker
	summary          *record.Summary
	numTracks        uint64            // number of tracks declared, which is also the last track ID
	workerTracks     map[string]uint64 // track ID by worker name
	metricTracks     map[string]uint64 // track ID by metric name
	clientTracks     map[hostedClient][]clientTrack
	versions         []versionEvent
	numFlows         uint64 // number of flows created, which is also the last flow ID
	latestEventNanos int64  // time of the latest event, in nanoseconds
}

// versionEvent holds the commit time and the flows of a committed version.
type versionEvent struct {
	commitTime                       int64
	outgoingFlowIDs, incomingFlowIDs []uint64 // flows of the updates based on this version, and included in it
}

// hostedClient is a client on one worker. A client that moves has tracks under both workers.
type hostedClient struct {
	worker string
	client int
}

// clientTrack is one of a client's tracks. Pipelined rounds overlap, but slices on one track must
// not.
type clientTrack struct {
	trackID        uint64
	busyUntilNanos int64
}

// Write writes the Perfetto trace of a run. Clients are grouped by worker. The argument workers,
// which may be nil, gives the workers that the record does not name.
func Write(out io.Writer, run *record.Loaded, workers []config.Worker) error {
	w := &perfettoWriter{
		perfettoEncoder: perfettoEncoder{out: bufio.NewWriterSize(out, 1<<16)}, workers: workers, summary: &run.Summary,
		workerTracks: map[string]uint64{}, metricTracks: map[string]uint64{}, clientTracks: map[hostedClient][]clientTrack{},
	}
	coordinator := w.declareTrack(0, 0, "coordinator", false)
	versions := w.declareTrack(coordinator, 0, "versions", false)
	bases := w.declareTrack(coordinator, 1, "bases", false)
	err := run.EachVersion(func(v record.VersionRow) {
		w.versions = append(w.versions, versionEvent{commitTime: nanoseconds(v.Time)})
		for _, m := range v.Metrics {
			if !isFinite(m.Value) {
				continue // a viewer cannot scale a curve with NaN or Inf
			}
			if w.metricTracks[m.Name] == 0 {
				w.metricTracks[m.Name] = w.declareTrack(coordinator, 2+len(w.metricTracks), m.Name, true)
			}
			w.writeCounter(w.metricTracks[m.Name], nanoseconds(v.Time), m.Value)
		}
	})
	if err != nil {
		return err
	}
	if err := record.EachUpdate(run, w.writeRound); err != nil {
		return err
	}
	for i, v := range w.versions {
		until := max(v.commitTime, w.latestEventNanos)
		if i+1 < len(w.versions) {
			until = w.versions[i+1].commitTime
		}
		name := fmt.Sprintf("version %d", i)
		w.writeEvent(eventSliceBegin, versions, v.commitTime, name, v.incomingFlowIDs)
		w.writeEvent(eventSliceEnd, versions, until, "", nil)
		// Viewers follow all outgoing arrows of a selected event to their ends. If the arrows left
		// from the version's own slice, they would chain up to the end of the run.
		w.writeEvent(eventInstant, bases, v.commitTime, name, v.outgoingFlowIDs)
	}
	w.writeMachineEvents(coordinator, run.Summary.Events)
	return w.out.Flush()
}

// nodeEventKinds concern a node, even if a worker has the same name.
var nodeEventKinds = []string{record.LeaderElected, record.NodeLost, record.NodeReturned}

// writeMachineEvents marks each event on a track of its worker, or else of the coordinator.
func (w *perfettoWriter) writeMachineEvents(coordinator uint64, events []record.Event) {
	tracksByParent := map[uint64]uint64{}
	for _, e := range events {
		parent := coordinator
		if track := w.workerTracks[e.Machine]; track != 0 && !slices.Contains(nodeEventKinds, e.Kind) {
			parent = track
		}
		if tracksByParent[parent] == 0 {
			tracksByParent[parent] = w.declareTrack(parent, 0, "events", false)
		}
		w.writeEvent(eventInstant, tracksByParent[parent], nanoseconds(e.Time), e.Describe(), nil)
	}
}

// declareTrack allocates a track ID and writes the track's descriptor.
func (w *perfettoWriter) declareTrack(parent uint64, rank int, name string, isCounter bool) uint64 {
	w.numTracks++
	w.writeTrack(w.numTracks, parent, rank, name, isCounter)
	return w.numTracks
}

// writeRound writes the slices of one round: the round itself and its phases.
func (w *perfettoWriter) writeRound(r roundRow) {
	if r.Verdict == "duplicate" {
		return // the original update has its own row
	}
	name := fmt.Sprintf("round %d", r.Seq)
	if r.Verdict != "admitted" {
		name = fmt.Sprintf("%s: %s", r.Verdict, r.Reason)
	} else if r.Version == 0 {
		name += " (in no version)"
	}
	at := w.computePhaseBoundaries(r)
	track := w.reserveClientTrack(hostedClient{w.findWorker(r), r.Client}, at[0], at[3])
	w.writeEvent(eventSliceBegin, track, at[0], name, w.addUpdateFlowArrow(r),
		annotation{"base", float64(r.Base)}, annotation{"staleness", float64(r.Staleness)}, annotation{"weight", r.Weight},
		annotation{"loss", r.Loss}, annotation{"steps", r.Steps},
		annotation{"bytes_up", r.BytesUp}, annotation{"bytes_down", float64(r.BytesDown)})
	for i, phase := range phaseNames {
		w.writeEvent(eventSliceBegin, track, r.findPhaseStart(at, i), phase, nil)
		w.writeEvent(eventSliceEnd, track, at[i+1], "", nil)
	}
	w.writeEvent(eventSliceEnd, track, at[3], "", nil)
}

// addUpdateFlowArrow creates the flow of a committed update. It returns nil if the update is in no
// recorded version: a killed run may lack the rows of its last versions.
func (w *perfettoWriter) addUpdateFlowArrow(r roundRow) []uint64 {
	if r.Version <= r.Base || r.Version >= uint64(len(w.versions)) {
		return nil
	}
	w.numFlows++
	base, version := &w.versions[r.Base], &w.versions[r.Version]
	base.outgoingFlowIDs = append(base.outgoingFlowIDs, w.numFlows)
	version.incomingFlowIDs = append(version.incomingFlowIDs, w.numFlows)
	return []uint64{w.numFlows}
}

// computePhaseBoundaries returns the round's phase boundaries and advances latestEventNanos. A
// client may be assigned a round before its base exists, so the round is moved after the base to
// keep the arrow forward.
func (w *perfettoWriter) computePhaseBoundaries(r roundRow) [4]int64 {
	earliest := int64(0)
	if r.Base < uint64(len(w.versions)) {
		earliest = w.versions[r.Base].commitTime + 1
	}
	at := r.orderedTimes(earliest)
	w.latestEventNanos = max(w.latestEventNanos, at[3])
	return at
}

// phaseNames names the intervals between a round's four timestamps.
var phaseNames = [...]string{"download", "compute", "upload"}

// findPhaseStart returns the start of one of the phaseNames. A transfer begins after the time that was none.
func (r roundRow) findPhaseStart(at [4]int64, phase int) int64 {
	other := [...]float64{r.Absent + r.Startup + r.Failed, 0, r.Encode + r.Unexplained}
	return min(at[phase]+nanoseconds(other[phase]), at[phase+1])
}

// orderedTimes returns when the round was assigned, started, finished and arrived, in nanoseconds.
// Cluster timestamps are imprecise, so they are forced into this order and clamped to at least
// earliest.
func (r roundRow) orderedTimes(earliest int64) (at [4]int64) {
	for i, t := range []float64{r.Assigned, r.Started, r.Finished, r.Arrived} {
		earliest = max(earliest, nanoseconds(t))
		at[i] = earliest
	}
	return at
}

// reserveClientTrack reserves a track of the client for an interval, and declares a new track if
// none is free.
func (w *perfettoWriter) reserveClientTrack(client hostedClient, from, until int64) uint64 {
	lanes := w.clientTracks[client]
	for i := range lanes {
		if lanes[i].busyUntilNanos <= from {
			lanes[i].busyUntilNanos = until
			return lanes[i].trackID
		}
	}
	track := w.declareTrack(w.ensureWorkerTrack(client.worker), client.client, fmt.Sprintf("client %d", client.client), false)
	w.clientTracks[client] = append(lanes, clientTrack{track, until})
	return track
}

// findWorker returns the name of a round's worker, or a shared name if the worker is unknown.
func (w *perfettoWriter) findWorker(r roundRow) string {
	if name := w.summary.WorkerName(r.Worker); name != "" {
		return name
	}
	for _, worker := range w.workers {
		if worker.Clients.Has(uint32(r.Client)) {
			return worker.ID
		}
	}
	return "clients"
}

// ensureWorkerTrack returns a worker's track, which it declares on first use.
func (w *perfettoWriter) ensureWorkerTrack(name string) uint64 {
	if w.workerTracks[name] == 0 {
		w.workerTracks[name] = w.declareTrack(0, 0, name, false)
	}
	return w.workerTracks[name]
}

func isFinite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

func nanoseconds(seconds float64) int64 { return int64(math.Round(seconds * 1e9)) }
