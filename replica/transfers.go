package replica

import (
	"encoding/binary"
	"math"
	"slices"

	"weir/config"
	"weir/internal/finding"
	"weir/internal/wire"
	"weir/ledger"
)

const (
	// A link is fast if its transfers take less than minOverlappedShare of a round's training.
	minOverlappedShare = 0.1
	// maxOverlappedShare limits the steps of a round that start from an outdated model.
	maxOverlappedShare = 0.5
	// transferSamples is the number of rounds over which a client's times are measured.
	transferSamples = 3
)

// Transfers measures each client's transfers beside its training, in a run that plans its rounds.
type Transfers struct {
	Clients         []ClientTransfers
	OverlappedSteps uint64 // early steps of all decoded rounds
	HasWarned       bool
}

// ClientTransfers has the times of a client's newest rounds.
type ClientTransfers struct {
	Rounds    int
	Nanos     [transferSamples]float64 // all time beside the training, except incidents
	LinkNanos [transferSamples]float64 // of that, the download and the upload
	StepNanos [transferSamples]float64
}

// findTimes returns the shortest times, since a stall, a restart or a first download only adds to a round.
func (c *ClientTransfers) findTimes() (transfer, step float64) {
	n := min(c.Rounds, transferSamples)
	return slices.Min(c.Nanos[:n]), slices.Min(c.StepNanos[:n])
}

func (t *Transfers) recordRound(client uint32, steps int, trainingNanos, transferNanos, otherNanos int64) {
	t.Clients = append(t.Clients, make([]ClientTransfers, max(0, int(client)+1-len(t.Clients)))...)
	c := &t.Clients[client]
	i := c.Rounds % transferSamples
	c.Nanos[i], c.LinkNanos[i] = float64(max(0, transferNanos+otherNanos)), float64(max(0, transferNanos))
	c.StepNanos[i] = float64(max(1, trainingNanos)) / float64(max(1, steps))
	c.Rounds++
}

// countOverlapSteps returns the steps that hide a client's transfers after a round of the given steps.
func (t *Transfers) countOverlapSteps(client uint32, steps int) int {
	if int(client) >= len(t.Clients) || t.Clients[client].Rounds == 0 {
		return 0
	}
	transfer, step := t.Clients[client].findTimes()
	if transfer < minOverlappedShare*step*float64(steps) {
		return 0
	}
	return int(min(math.Ceil(transfer/step), maxOverlappedShare*float64(steps)))
}

// checkCost finds, once, that the transfers of a pooled run cost more than its machines gain. For a
// total speed S the run needs about sqrt(S) times the steps of one machine, so it loses if its fastest
// machine trains for less than 1/sqrt(S) of the time.
func (t *Transfers) checkCost(updates []ledger.Update, plans RoundPlans, c *config.Config) (none finding.Finding) {
	if t.HasWarned || len(updates) < 2 || !c.IsPooled() {
		return none
	}
	var total, mostSteps, fastestStep, round, longestTransfer float64
	for _, u := range updates {
		client := u.Client
		if int(client) >= len(t.Clients) || t.Clients[client].Rounds < transferSamples {
			return none
		}
		plan := plans[client]
		_, step := t.Clients[client].findTimes()
		transfer := slices.Min(t.Clients[client].LinkNanos[:])
		steps := float64(plan.Steps)
		if steps > mostSteps || steps == mostSteps && step < fastestStep {
			mostSteps, fastestStep = steps, step
		}
		total, longestTransfer = total+steps, max(longestTransfer, transfer)
		round = max(round, transfer-float64(float64(plan.EarlySteps)*step))
	}
	training := float64(mostSteps * fastestStep)
	round += training
	isShortOnPurpose := mostSteps < float64(c.Local.CountFullSteps()) // the last rounds of a budget
	if isShortOnPurpose || training*math.Sqrt(total/mostSteps) >= round {
		return none
	}
	t.HasWarned = true
	evidence := finding.Evidence{"transfer_seconds": longestTransfer / 1e9, "training_seconds": training / 1e9}
	evidence["remedy"], evidence["key"] = "rounds", "local.steps"
	evidence["steps"] = math.Ceil(longestTransfer / fastestStep / maxOverlappedShare)
	if c.Local.StepsBySpeed > 0 {
		evidence["key"] = "local.steps_by_speed"
	}
	if !c.Local.TrainsDuringTransfers() && c.Uses("local.overlap") {
		evidence["overlap"] = "auto"
	}
	return finding.New(finding.CostlyTransfers, evidence)
}

// hasOverlappedFlag is set in an Admission's encoded Before field if protocol.Report.Overlapped follows the
// waits. Only runs with Config.PlansRounds have it.
const hasOverlappedFlag = 1 << 29

func flagOverlapped(nanos int64) uint32 {
	if nanos == 0 {
		return 0
	}
	return hasOverlappedFlag
}

func appendOverlapped(dst []byte, nanos int64) []byte {
	if nanos == 0 {
		return dst
	}
	return binary.LittleEndian.AppendUint64(dst, uint64(nanos))
}

func (a *Admission) readOverlapped(r *wire.Reader) {
	if a.Before&hasOverlappedFlag != 0 {
		a.Before &^= hasOverlappedFlag
		a.Report.Overlapped = int64(r.Uint64())
		r.Failed = r.Failed || a.Report.Overlapped == 0
	}
}
