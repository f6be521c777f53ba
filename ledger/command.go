package ledger

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"weir/internal/ending"
	"weir/internal/wire"
)

// Kind is the type of a Command.
type Kind uint8

// The command types. The package comment describes each.
const (
	Register Kind = iota + 1
	Start
	Admit
	Leave
	Tick
	Measure
	Stop
	Retire
	Flush // commits the open window as version Command.Seq, although it is not full
)

// The stop reasons of a run in which no client can train any more.
const (
	StoppedByBudget  = ending.PrivacyBudget // the clients have used their privacy budgets
	StoppedByScripts = ending.Scripts       // their programs have reached their last steps
	StoppedByClients = ending.Clients       // too few are left for a buffer that must not shrink, or for aggregate.separation
)

// The reasons of a Leave; a lost client has none. The ledger treats all alike.
const (
	LeftStopped = "stopped" // the client's worker has shut down
	// LeftExcluded is followed by the worker's process if the client has sent oversized updates.
	LeftExcluded  = "excluded "
	LeftExhausted = "exhausted" // the client has finished its script, or used its privacy budget
	// LeftWithMember is followed by the name of a site whose script has ended its group's training,
	// although another member had steps left.
	LeftWithMember = "exhausted member "
)

var kindNames = [...]string{
	Register: "register", Start: "start", Admit: "admit", Leave: "leave", Tick: "tick", Measure: "measure",
	Stop: "stop", Retire: "retire", Flush: "flush",
}

func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// Command is an input of the state machine. A field's comment lists the command types that use the
// field; it is zero for all other types.
type Command struct {
	Kind Kind
	Time int64 // nanoseconds since the run began

	Client  uint32  // register, admit, leave, retire; clients are numbered from 0 without gaps
	Samples uint64  // register: size of the client's dataset; admit: samples processed in the round
	Cycle   int64   // register: cycle time (assignment to arrival) in nanoseconds; 0 if unknown
	Seq     uint64  // admit: the round's sequence number; register, leave: Ledger.Mark at the last heartbeat, 0 for now
	Base    uint64  // admit: model version from which the client started training
	Loss    float64 // admit: training loss; NaN if it was not measured
	RMS     float64 // admit: root mean square of the per-sample losses; of a prepared script, of its gradients, or 0
	Cosine  float64 // admit: cosine similarity of the update and the model's direction; NaN if undefined
	Norm    float64 // admit: L2 norm of the update as reported; Machine replaces it with the decoded norm
	Fault   Reason  // admit: why the update's frames failed verification, or None
	Value   float64 // measure: value of the stop.target metric; admit: effective sample size / samples, 0 if not reported
	Why     string  // stop, leave: the reason; admit: the error message of a failed round; at most 255 bytes
	Size    uint64  // admit: size of the client's dataset, with Config.SizedLater
	Steps   uint64  // admit: optimiser steps of the round, if Config.CountsSteps

	// FromV3Worker marks an admit that a worker of release 0.2.0 sent to a run with later rules. Such a
	// worker encodes its updates with the EMA coefficient of RulesV3.
	FromV3Worker bool

	// StatisticsNorm is the L2 distance of an admit's statistics from the model's. The field is not
	// encoded: Machine computes it, if the aggregation function scales weights.
	StatisticsNorm float64

	// Verified reports that this process has already verified the frames of an admit. The field is
	// not encoded and affects no decision.
	Verified bool
}

// ErrCommand is returned by DecodeCommand for malformed bytes.
var ErrCommand = errors.New("ledger: malformed command")

// These flags are bits of the encoded Kind.
const (
	hasSizeFlag  Kind = 0x80 // Size follows the other fields
	v3WorkerFlag Kind = 0x40 // FromV3Worker is set
	hasStepsFlag Kind = 0x20 // Steps comes last
)

// Append appends the encoded command to dst: the fields in struct order, little-endian, with Why
// prefixed by its length.
func (c *Command) Append(dst []byte) []byte {
	le := binary.LittleEndian
	if dst = append(dst, byte(c.Kind)); c.Size > 0 {
		dst[len(dst)-1] |= byte(hasSizeFlag)
	}
	if c.FromV3Worker {
		dst[len(dst)-1] |= byte(v3WorkerFlag)
	}
	if c.Steps > 0 {
		dst[len(dst)-1] |= byte(hasStepsFlag)
	}
	dst = le.AppendUint64(dst, uint64(c.Time))
	dst = le.AppendUint32(dst, c.Client)
	for _, v := range [...]uint64{
		c.Samples, uint64(c.Cycle), c.Seq, c.Base, math.Float64bits(c.Loss), math.Float64bits(c.RMS),
		math.Float64bits(c.Cosine), math.Float64bits(c.Norm),
	} {
		dst = le.AppendUint64(dst, v)
	}
	dst = append(dst, byte(c.Fault))
	dst = le.AppendUint64(dst, math.Float64bits(c.Value))
	why := c.Why[:min(len(c.Why), 255)]
	dst = append(dst, byte(len(why)))
	if dst = append(dst, why...); c.Size > 0 {
		dst = le.AppendUint64(dst, c.Size)
	}
	if c.Steps > 0 {
		dst = le.AppendUint64(dst, c.Steps)
	}
	return dst
}

// DecodeCommand decodes the command at the start of b, and returns it and the bytes after it.
func DecodeCommand(b []byte) (Command, []byte, error) {
	r := wire.Reader{Rest: b}
	c := Command{
		Kind: Kind(r.Byte()), Time: int64(r.Uint64()), Client: r.Uint32(), Samples: r.Uint64(), Cycle: int64(r.Uint64()),
		Seq: r.Uint64(), Base: r.Uint64(),
		Loss: r.Float(), RMS: r.Float(), Cosine: r.Float(), Norm: r.Float(), Fault: Reason(r.Byte()), Value: r.Float(),
		Why: string(r.Take(int(r.Byte()))),
	}
	if c.Kind&hasSizeFlag != 0 {
		if c.Size = r.Uint64(); c.Size > 0 { // otherwise the kind stays invalid
			c.Kind &^= hasSizeFlag
		}
	}
	if c.Kind&hasStepsFlag != 0 {
		if c.Steps = r.Uint64(); c.Steps > 0 {
			c.Kind &^= hasStepsFlag
		}
	}
	if c.Kind == Admit|v3WorkerFlag {
		c.Kind, c.FromV3Worker = Admit, true
	}
	if r.Failed {
		return Command{}, nil, fmt.Errorf("%w: truncated after %d bytes", ErrCommand, len(b))
	}
	if c.Kind < Register || c.Kind > Flush || c.Fault > lastReason {
		return Command{}, nil, fmt.Errorf("%w: unknown command type or refusal reason (type %v, reason %v)", ErrCommand, c.Kind, c.Fault)
	}
	return c, r.Rest, nil
}
