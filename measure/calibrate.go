package measure

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"weir/fleet"
	"weir/protocol"
	"weir/record"
)

// maxCalibrationRounds limits the size of a machines file, which is read whenever its config is
// loaded.
const maxCalibrationRounds = 100_000

// Calibration is a timing model of the clients' machines, estimated from recorded runs.
type Calibration struct {
	Machines *fleet.Machines
	Rounds   int   // number of recorded rounds that the estimate is based on
	Unseen   []int // clients that finished no round; their machines are guessed
	Up, Down SizeRange
	// IsNodeLinkAssumed means that the record fits full links of the workers as well as Machines.Nodes.
	IsNodeLinkAssumed bool
}

// SizeRange are the smallest and the largest size of a transfer in bytes.
type SizeRange struct{ Least, Most int }

// roundTiming holds the timings of one recorded round of a client. Durations are in nanoseconds.
type roundTiming struct {
	roundNumber                                     uint64 // numbered consecutively across all runs
	preComputeNanos, computeNanos, postComputeNanos int64
	baseChoiceNanos                                 int64 // the part of preComputeNanos until the base version was chosen
	raftDelayNanos                                  int64 // the part of preComputeNanos that the assignment spent in the raft log
	assignedAtNanos, arrivedAtNanos                 int64 // nanoseconds since the run began
	samples, bytesDown, bytesUp                     int
	downloadNanos, uploadNanos                      int64 // the parts of preComputeNanos and postComputeNanos that give the links' rates
	crossedFullLink                                 bool
}

// clientHistory holds a client's completed rounds, in order, and its estimated bandwidths.
type clientHistory struct {
	rounds                   []roundTiming
	unfinishedRoundNumber    uint64  // the round in progress when the last run ended; 0 if none
	unfinishedRoundSeconds   float64 // how long that round had been running by then
	downlinkRate, uplinkRate fleet.Rate
	worker                   string // in the newest round
}

// Calibrate estimates the clients' machines from runs that all used the same machines.
func Calibrate(runs []*record.Loaded) (*Calibration, error) {
	first := runs[0]
	histories := make([]clientHistory, first.Summary.Clients)
	c := &Calibration{Machines: &fleet.Machines{Seed: first.Summary.Seed, Clients: make([]fleet.Machine, len(histories))}}
	for _, run := range runs {
		if n := run.Summary.Clients; n != len(histories) {
			return nil, fmt.Errorf("%s has %d clients, but %s has %d: all runs must use the same machines", first.Dir,
				len(histories), run.Dir, n)
		}
		if run.TrainsDuringTransfers() {
			return nil, fmt.Errorf(
				"%s: its transfers overlap with training and cannot be timed: take a run with local.pipeline 0 and local.overlap 0", run.Dir)
		}
		if cutoff := run.Setting("staleness.cutoff"); cutoff != "" && cutoff != "0" {
			return nil, fmt.Errorf("%s: slow rounds were cancelled and cannot be timed: use a run without staleness.cutoff",
				run.Dir)
		}
		links := findFullLinks(run)
		c.addLinks(links)
		if err := addRunRounds(histories, run, links); err != nil {
			return nil, err
		}
	}
	c.Down = estimateBandwidths(histories, func(r roundTiming) (int, int64) { return r.bytesDown, r.downloadNanos },
		func(h *clientHistory) *fleet.Rate { return &h.downlinkRate })
	c.Up = estimateBandwidths(histories, func(r roundTiming) (int, int64) { return r.bytesUp, r.uploadNanos },
		func(h *clientHistory) *fleet.Rate { return &h.uplinkRate })
	for i := range histories {
		c.Rounds += len(histories[i].rounds)
		if len(histories[i].rounds) == 0 {
			c.Unseen = append(c.Unseen, i)
			continue
		}
		histories[i].removeSharedLinkTime(c.Machines)
		c.Machines.Clients[i] = histories[i].buildTimingModel()
	}
	if c.Rounds == 0 {
		return nil, fmt.Errorf("%s: no client has finished a round", first.Dir)
	}
	c.imputeMissingMachines(runs)
	c.dropUnusedLinks()
	for i, cycle := range first.Summary.Cycles {
		c.Machines.Clients[i].Cycle = cycle
	}
	return c, nil
}

// addRunRounds adds the rounds of a run to the histories of its clients.
func addRunRounds(histories []clientHistory, run *record.Loaded, links fullLinks) error {
	byClient := make([][]roundTiming, len(histories))
	maxPerClient := max(1, maxCalibrationRounds/len(histories))
	var versionTimes []float64 // commit time of each version, in seconds
	if err := run.EachVersion(func(v record.VersionRow) { versionTimes = append(versionTimes, v.Time) }); err != nil {
		return err
	}
	fixed := run.FixedRounds()
	err := record.EachUpdate(run, func(u record.UpdateRow) {
		if fixed {
			u.Samples = 0
		}
		if u.Verdict == "duplicate" || u.Client >= len(byClient) || len(byClient[u.Client]) == maxPerClient {
			return
		}
		uploadNanos := nanosBetween(u.UploadStart(), u.Arrived)
		if u.HasFailed() {
			uploadNanos = 0
		}
		if u.AbsentSeconds == 0 { // the machine's own time; detectOutages takes out that of an absence
			u.Started -= u.StartupSeconds + u.FailedSeconds
			u.StartupSeconds, u.FailedSeconds = 0, 0
		}
		histories[u.Client].worker = cmp.Or(run.Summary.WorkerName(u.Worker), histories[u.Client].worker)
		byClient[u.Client] = append(byClient[u.Client], roundTiming{
			crossedFullLink: links.limitsWorker(run.Summary.WorkerName(u.Worker)),
			roundNumber:     u.Seq, samples: u.Samples, bytesDown: u.BytesDown, bytesUp: u.BytesUp,
			preComputeNanos: nanosBetween(u.Assigned, u.Started), computeNanos: max(1, nanosBetween(u.Started, u.Finished)),
			postComputeNanos: nanosBetween(u.Finished, u.Arrived),
			downloadNanos:    nanosBetween(u.Assigned+u.IncidentSeconds(), u.Started), uploadNanos: uploadNanos,
			baseChoiceNanos: estimateBaseModelDelay(&u, versionTimes), raftDelayNanos: raftLogNanos(&u),
			assignedAtNanos: nanosBetween(0, u.Assigned), arrivedAtNanos: nanosBetween(0, u.Arrived),
		})
	})
	for i := range histories {
		histories[i].unfinishedRoundNumber = 0
	}
	for _, u := range run.Summary.Unfinished {
		if u.Client >= 0 && u.Client < len(byClient) && len(byClient[u.Client]) < maxPerClient {
			h := &histories[u.Client]
			h.unfinishedRoundNumber, h.unfinishedRoundSeconds = u.Seq, max(0, run.Summary.VirtualSeconds-u.Assigned)
		}
	}
	for i, rounds := range byClient {
		slices.SortFunc(rounds, func(a, b roundTiming) int { return cmp.Compare(a.roundNumber, b.roundNumber) })
		h, seqOffset := &histories[i], uint64(0)
		if n := len(h.rounds); n > 0 {
			seqOffset = h.rounds[n-1].roundNumber
		}
		h.unfinishedRoundNumber += seqOffset
		for _, r := range rounds {
			r.roundNumber += seqOffset
			h.rounds = append(h.rounds, r)
		}
	}
	return err
}

// estimateBaseModelDelay estimates how long after its assignment a round's base version was
// chosen. The coordinator sends the newest version in the last of the three messages that precede
// training. The record shows which version that was, and versionTimes has all commit times. The
// estimate keeps a margin from the neighbouring commits, which a simulation makes a few
// microseconds earlier or later.
func estimateBaseModelDelay(u *record.UpdateRow, versionTimes []float64) int64 {
	earliest, latest := int64(0), nanosBetween(u.Assigned, u.Started)
	at := latest * 2 / 3
	if u.Base < uint64(len(versionTimes)) {
		earliest = nanosBetween(u.Assigned, versionTimes[u.Base])
	}
	if next := u.Base + 1; next < uint64(len(versionTimes)) {
		latest = min(latest, nanosBetween(u.Assigned, versionTimes[next]))
	}
	margin := max(1000, (latest-earliest)/4)
	return max(min(at, latest-margin), earliest+margin)
}

// raftLogNanos returns the nanoseconds that a round's assignment spent in the raft log, or 0 for
// the records of earlier builds, which lack the value.
func raftLogNanos(u *record.UpdateRow) int64 {
	if math.IsNaN(u.LogSeconds) {
		return 0
	}
	return nanosBetween(0, u.LogSeconds)
}

// nanosBetween returns b - a in nanoseconds, or 0 if that is negative; a and b are in seconds. Each
// end is rounded separately, so that adjacent intervals add up exactly.
func nanosBetween(a, b float64) int64 {
	return max(0, int64(math.Round(b*1e9))-int64(math.Round(a*1e9)))
}

// buildTimingModel builds the timing model of the client's machine. Compute times are scaled to the
// median number of samples per round. Rounds missing from the record count as dropouts.
func (h *clientHistory) buildTimingModel() fleet.Machine {
	samples := make([]int, len(h.rounds))
	for i, r := range h.rounds {
		samples[i] = r.samples
	}
	slices.Sort(samples)
	m := fleet.Machine{Worker: h.worker, Samples: samples[len(samples)/2], Up: h.uplinkRate, Down: h.downlinkRate}
	last := h.rounds[len(h.rounds)-1].roundNumber
	if h.unfinishedRoundNumber > last {
		last, m.Unfinished = h.unfinishedRoundNumber-1, h.unfinishedRoundSeconds
	}
	m.Rounds = make([]fleet.Times, last)
	for _, r := range h.rounds {
		working := float64(r.computeNanos)
		if r.samples > 0 && r.samples != m.Samples {
			working = math.Round(working * float64(m.Samples) / float64(r.samples))
		}
		// A cluster's record counts the assignment's transit to the client as time after training.
		late := min(max(0, r.baseChoiceNanos-r.preComputeNanos), r.postComputeNanos)
		before := nanosToSeconds(r.preComputeNanos + late - h.downlinkRate.Time(r.bytesDown))
		after := nanosToSeconds(r.postComputeNanos - late - h.uplinkRate.Time(r.bytesUp))
		m.Rounds[r.roundNumber-1] = fleet.Times{
			before, working / 1e9, after, min(before, nanosToSeconds(r.baseChoiceNanos)), min(before, nanosToSeconds(r.raftDelayNanos)),
		}
	}
	h.detectOutages(&m)
	return m
}

// detectOutages finds the intervals in which the client was disconnected: a transfer took far
// longer than usual, or its lease expired during a round. The affected rounds get the client's
// typical times.
func (h *clientHistory) detectOutages(m *fleet.Machine) {
	usual := m.Typical()
	addOutage := func(from, to float64) {
		if n := len(m.Outages); n > 0 {
			from = max(from, m.Outages[n-1][1])
		}
		if to > from {
			m.Outages = append(m.Outages, [2]float64{from, to})
		}
	}
	isOutlier := func(took, usual float64) bool { return took > usual+1 && took > 5*usual }
	var last roundTiming
	for _, r := range h.rounds {
		t := &m.Rounds[r.roundNumber-1]
		assigned, arrived := nanosToSeconds(r.assignedAtNanos), nanosToSeconds(r.arrivedAtNanos)
		if r.roundNumber > last.roundNumber+1 && r.assignedAtNanos-last.arrivedAtNanos > protocol.Lease {
			addOutage(nanosToSeconds(last.arrivedAtNanos)+(usual[0]+usual[1]+usual[2])/2, assigned)
			for lost := last.roundNumber; lost < r.roundNumber-1; lost++ {
				m.Rounds[lost] = usual
			}
		}
		if isOutlier(t[0]-t[4], usual[0]) { // time in the raft log is not the client's delay
			addOutage(assigned, assigned+t[0]-usual[0])
			t[0], t[3], t[4] = usual[0], min(usual[0], usual[3]), min(usual[0], usual[4])
		}
		if isOutlier(t[2], usual[2]) {
			addOutage(arrived-t[2], arrived-usual[2])
			t[2] = usual[2]
		}
		last = r
	}
}

func nanosToSeconds(t int64) float64 { return float64(max(0, t)) / 1e9 }

// imputeMissingMachines assigns machines to the clients that finished no round. If all clients were
// training concurrently, such a client's round must take longer than the run. Otherwise the client
// was never selected, and it gets a copy of another client's machine.
func (c *Calibration) imputeMissingMachines(runs []*record.Loaded) {
	longest, allActive := 0., true
	for _, run := range runs {
		longest = max(longest, run.Summary.VirtualSeconds)
		concurrency := run.Setting("clients.concurrency")
		allActive = allActive && (concurrency == "" || concurrency == fmt.Sprint(run.Summary.Clients))
	}
	all := c.Machines.Clients
	next := 0
	for _, i := range c.Unseen {
		if allActive {
			all[i] = fleet.Machine{Rounds: []fleet.Times{{0, longest, 0}}}
			continue
		}
		for slices.Contains(c.Unseen, next%len(all)) {
			next++
		}
		all[i] = all[next%len(all)]
		next++
	}
}
