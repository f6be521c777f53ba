package ledger

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"weir/aggregate"
	"weir/compress"
	"weir/internal/ending"
	"weir/internal/wire"
	"weir/outer"
	"weir/vec"
)

// Machine is the whole replicated state: the ledger and the model.
type Machine[T vec.Float] struct {
	Ledger *Ledger
	Model  *Model[T]
}

// NewMachine returns a machine at version 0.
func NewMachine[T vec.Float](c Config, updates compress.Config, optimiser outer.Optimiser, start []T) (*Machine[T], error) {
	l, err := New(c)
	if err != nil {
		return nil, err
	}
	m, err := NewModel(updates, c.Seed, optimiser, start)
	if err != nil {
		return nil, err
	}
	if memory, ok := c.Aggregate.Memory.(aggregate.MeanMemory); ok {
		m.enableUpdateMemory(memory)
	}
	if l.Gathers() {
		m.enableUpdateBuffer()
	}
	if c.ClientPrivacy {
		if err := m.enableNoise(&c); err != nil {
			return nil, err
		}
	}
	m.semanticsVersion, m.tracksStepNorm = c.Rules, l.Measures()
	m.allocateGoodVersion()
	m.statistics.scaling.enabled = l.aggregator.ScalesWeights()
	return &Machine[T]{l, m}, nil
}

// Apply verifies a command, decides on it, and applies the decision to the model. For an admit,
// update holds the frames, possibly split across several slices. A non-finite model stops the run.
// The decision is valid until the next call.
func (m *Machine[T]) Apply(c Command, update ...[]byte) *Decision {
	var frames []compress.Frame
	if m.needsUpdateCheck(c) {
		frames, c.Fault = m.Model.Check(c, update...)
	}
	defer clear(frames) // the model reuses this slice, which must not keep the update's bytes alive
	return m.apply(c, frames)
}

// Admit is like Apply, for an admit command whose frames are already parsed and verified.
func (m *Machine[T]) Admit(c Command, frames []compress.Frame) *Decision {
	if m.needsUpdateCheck(c) {
		c.Fault = m.Model.checkVerifiedFrames(c, frames)
	}
	return m.apply(c, frames)
}

// needsUpdateCheck reports whether the decision on c depends on the content of an update. It does
// not for an unknown client, which the ledger always refuses.
func (m *Machine[T]) needsUpdateCheck(c Command) bool {
	return c.Kind == Admit && c.Fault == None && m.Ledger.Known(c.Client)
}

func (m *Machine[T]) apply(c Command, frames []compress.Frame) *Decision {
	if m.Model.noise != nil {
		c.Norm = 0 // the norm is secret, so no decision may depend on it
	} else if m.needsUpdateCheck(c) {
		c.Norm, c.StatisticsNorm = m.Model.Norm(frames), m.Model.statisticsNorm(frames)
	}
	isResized := m.Ledger.IsResized(&c) // the update memory holds the client's term with its old size
	d := m.Ledger.Apply(c)
	if c.Kind == Retire && m.Ledger.Samples(c.Client) == 0 || d.Regrets || isResized {
		m.Model.scheduleMemoryReset(c.Client)
	}
	m.forgetOversizedClients(d)
	switch gathers := m.Model.updateBuffer != nil; {
	case gathers && d.Verdict == Admitted:
		m.Model.bufferUpdate(frames)
	case m.Model.noise != nil && d.Verdict.Decoded():
		m.Model.addClipped(frames, d.Weight*float64(m.Ledger.bufferSize())) // identical weights are the staleness discount / K
	case d.Verdict.Decoded():
		m.Model.decodeAsDecided(frames, d, m.Ledger.Samples(c.Client))
	}
	m.commit(d)
	return d
}

// forgetOversizedClients resets the update memory if the decision found oversized updates of other
// clients.
func (m *Machine[T]) forgetOversizedClients(d *Decision) {
	for _, client := range d.OversizedClients {
		m.Model.scheduleMemoryReset(client)
	}
}

// commit applies the decision's commit, if there is one, to the model.
func (m *Machine[T]) commit(d *Decision) {
	if d.Commit != nil {
		rate := d.Commit.Rate * m.Ledger.config.Schedule.Factor(d.Commit.Version-1)
		if u := m.Model.updateMemory; u != nil {
			u.emaCoefficient, u.Fresh = d.Commit.Uptake, d.Commit.Fresh
			u.fastFraction, u.fastSampleCount = d.Commit.FastFraction, d.Commit.FastSamples
			if u.resetPending = u.resetPending || len(d.Commit.Forgotten) > 0; u.resetPending {
				m.Ledger.memory.Reset()
			}
		}
		if noise := m.Model.noise; noise != nil {
			noise.Release(m.Model.sum.materialise(), d.Commit.Version, m.Ledger.bufferSize())
		}
		switch o := m.Model.optimiser.(type) {
		case outer.Pooled:
			m.Model.optimiser = o.ForRound(d.Commit.listStepsAndWeights())
		case outer.Gain:
			if codec := m.Model.Codec(); codec.IsLloyd() {
				o = o.ForQuantiser(codec.Contraction())
			}
			steps, weights := d.Commit.listStepsAndWeights()
			m.Model.optimiser = o.ForRound(steps, weights, d.Commit.listNorms(), m.Ledger.PlannedRateFactor())
			o.LimitAgreement(m.Model.optimiserState.Scalars, m.Ledger.guard.findMinAgreement())
			m.Model.followGuard(d.Commit.Guard)
		}
		m.Model.Commit(d.Commit.Scale, rate, d.Commit.MemorySamples)
		m.reportStepToLedger(d)
	}
}

// reportStepToLedger passes the measurements of the newest server step to the ledger, and stops the
// run if the model has diverged.
func (m *Machine[T]) reportStepToLedger(d *Decision) {
	if m.Ledger.Measures() {
		m.Ledger.Moved(m.Model.lastStepNorm)
	}
	if o, measuresGain := m.Model.optimiser.(outer.Gain); measuresGain {
		m.Ledger.recordAgreement(o.ReadAgreement(m.Model.optimiserState.Scalars))
	}
	m.Ledger.memory.Observe((*memoryProbe[T])(m.Model))
	if m.Model.diverged {
		m.Ledger.stop(d, ending.Diverged)
	}
}

// Digest returns the SHA-256 of the ledger's and the model's state, in hexadecimal.
func (m *Machine[T]) Digest() string {
	h := sha256.New()
	h.Write(m.Ledger.AppendSnapshot(nil))
	h.Write(m.Model.AppendSnapshot(nil))
	return hex.EncodeToString(h.Sum(nil))
}

// AppendEntry appends an entry of a recorded log to dst: a command and, for an admit, its frames.
func AppendEntry(dst []byte, c *Command, update []byte) []byte {
	dst = c.Append(dst)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(update)))
	return append(dst, update...)
}

// NextEntry decodes the entry at the start of a recorded log. The update shares the log's bytes.
func NextEntry(log []byte) (c Command, update, rest []byte, err error) {
	c, log, err = DecodeCommand(log)
	if err != nil {
		return Command{}, nil, nil, err
	}
	r := wire.Reader{Rest: log}
	if update = r.Take(int(r.Uint32())); r.Failed {
		return Command{}, nil, nil, fmt.Errorf("%w: the update in a recorded log entry is truncated", ErrCommand)
	}
	return c, update, r.Rest, nil
}
