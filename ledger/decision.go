package ledger

import (
	"fmt"

	"weir/problem"
	"weir/selection"
)

// Verdict is the ledger's decision on an update.
type Verdict uint8

// The verdicts. Admitted and late updates are both decoded, which keeps the error feedback state of
// client and server in sync. Late updates have weight 0.
const (
	Admitted Verdict = iota + 1
	Late
	Duplicate
	Refused
)

var verdictNames = [...]string{Admitted: "admitted", Late: "late", Duplicate: "duplicate", Refused: "refused"}

func (v Verdict) String() string {
	if int(v) < len(verdictNames) {
		return verdictNames[v]
	}
	return fmt.Sprintf("verdict(%d)", uint8(v))
}

// Decoded reports whether the server decodes an update with this verdict.
func (v Verdict) Decoded() bool { return v == Admitted || v == Late }

// Reason is why an update was not admitted.
type Reason uint8

// The reasons for a Late or Refused verdict.
const (
	None          Reason = iota
	UnknownClient        // the client never registered, or has left
	NotAssigned          // the round was not assigned to the client, or is void
	UnknownBase          // the update's base version does not exist yet
	BadFrame             // a frame is corrupt, or does not match the model's shape
	NotFinite            // NaN or Inf in a loss, a norm or a value
	OutOfStep            // error feedback state is out of sync: the client must start a new feedback epoch
	TooOld               // the update's staleness exceeds staleness.max
	RoundOver            // the update arrived after its round's deadline
	RunOver              // the update arrived after the run had stopped
	TooLarge             // the update's norm exceeds aggregate.max_norm, or is an outlier
	TooSoon              // the client's last update is fewer than aggregate.separation versions back
	lastReason    = TooSoon
)

var reasonNames = [...]string{
	None: "", UnknownClient: "unknown client", NotAssigned: "not assigned", UnknownBase: "unknown base", BadFrame: "bad frame",
	NotFinite: "not finite", OutOfStep: "out of step",
	TooOld: "too old", RoundOver: "round over", RunOver: "run over", TooLarge: "too large", TooSoon: "too soon",
}

func (r Reason) String() string {
	if int(r) < len(reasonNames) {
		return reasonNames[r]
	}
	return fmt.Sprintf("reason(%d)", uint8(r))
}

// Decision is the result of one command. It is valid until the next Apply.
type Decision struct {
	Verdict   Verdict // set for an admit command; 0 for other commands
	Reason    Reason
	Staleness uint64           // staleness of a decoded update, in versions
	Weight    float64          // weight of an admitted update in the window's sum
	Discount  float64          // the staleness rule's factor in Weight
	Scaling   Scaling          // the aggregation function's factors for an admitted update
	Choice    selection.Choice // why the sender of an awaited update was selected
	Commit    *Commit          // the new version if the window closed, else nil
	Cancel    []Assignment     // rounds that are cancelled now, because their updates would be too stale
	Assign    []Assignment     // the rounds that start now
	Stopped   string           // why the run stopped: versions, rounds, steps, time, target, diverged, or a stop command's Why
	Regrets   bool             // the update memory must be reset: it holds an oversized earlier update of this client
	// IsOutlier is set if the guard, and not aggregate.max_norm, has refused the update as too large.
	IsOutlier bool
	// IsOutdated is set if the guard has admitted the update with the weight 0, for its age.
	IsOutdated bool
	// OversizedClients lists other clients whose earlier update requires such a reset.
	OversizedClients []uint32
	// FromSlowClient is set if the decoded update also belongs in the slow clients' part of the update memory.
	FromSlowClient bool
	// AwaitsSelection is set if free slots wait for the selection program.
	AwaitsSelection bool
}

// Commit describes the server step that produces a new version: x_{Version} = x_{Version-1} -
// outer(Scale * sum of Weight * delta). Rate multiplies the configured server learning rate.
type Commit struct {
	Version uint64
	Time    int64
	Scale   float64
	Rate    float64
	// Discount is the factor in Rate by which the staleness rule slows the whole step down.
	Discount float64
	Updates  []Update // the aggregated updates, in order of admission
	// InFlight is the number of clients that were training or uploading when the window closed.
	InFlight int
	// Forgotten lists the clients that have been away for so long that the update memory is reset
	// after this version.
	Forgotten []uint32
	Guard     Intervention

	MemorySamples float64 // divisor of the update memory's sum of n_i h_i
	Uptake        float64 // mean fraction of delta_i - h_i that the window's clients sent
	Fresh         float64 // weight of the window's differences: aggregate.fresh, or more with a slow client
	FastFraction  float64 // fraction of the step that follows only the fast clients' part of the update memory
	FastSamples   float64 // divisor of that part
}

// Weight returns an update's final aggregation weight, excluding the server learning rate.
func (c *Commit) Weight(e Update) float64 { return float64(float64(c.Scale*c.Rate) * e.Weight) }

// listStepsAndWeights returns each update's optimiser steps, and its normalised weight.
func (c *Commit) listStepsAndWeights() (steps, weights []float64) {
	for _, u := range c.Updates {
		steps, weights = append(steps, float64(u.Steps)), append(weights, c.Scale*u.Weight)
	}
	return steps, weights
}

// listNorms returns the norm of each update.
func (c *Commit) listNorms() (norms []float64) {
	for _, u := range c.Updates {
		norms = append(norms, u.Norm)
	}
	return norms
}

// Update describes an admitted update in a window, without its vector.
type Update struct {
	Client    uint32
	Seq       uint64
	Staleness uint64
	Weight    float64 // aggregation weight, before multiplication by Commit.Scale
	Loss      float64
	Norm      float64 // L2 norm of the decoded update
	Steps     uint64  // optimiser steps, with Config.WeighsSteps
}

// Assignment tells a client to start its round number Seq from model version Base.
type Assignment struct {
	Client uint32
	Seq    uint64
	Base   uint64
	Choice selection.Choice // why the client was selected; Choice.Density is the fraction of the update to send
	Budget problem.BudgetPosition
}
