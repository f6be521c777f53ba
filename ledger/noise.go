package ledger

import (
	"errors"

	"weir/aggregate"
	"weir/compress"
	"weir/privacy"
	"weir/vec"
)

// With Config.ClientPrivacy, updates reach the model only through a privacy.Mechanism, which clips
// each update and adds noise to each window's sum: docs/privacy-mechanisms.md#client-level-privacy.
// The model's own sum is then a scratch vector, which is zero between commands.

// noiseStateVectors and noiseScratchVectors count the mechanism's memory in vectors of float32: 16
// bytes a parameter for its sum and its buffer, and 8 for the noise that is drawn ahead.
const noiseStateVectors, noiseScratchVectors = 4, 2

// enableNoise gives the model a mechanism. The config package explains each refusal to the user;
// this check only ensures that no caller can void the guarantee.
func (m *Model[T]) enableNoise(c *Config) error {
	_, isBuffered := c.Aggregate.Policy.(aggregate.FedBuff)
	if !isBuffered || c.Stop.Versions == 0 ||
		c.Aggregate.Weights != (aggregate.Identical{}) ||
		c.Aggregate.MaxNorm.Value != 0 || c.Aggregate.Aggregator().ScalesWeights() ||
		m.updateMemory != nil || m.updateBuffer != nil || m.codec.Mirrored() || m.numTrainableParams < m.codec.Dim() {
		return errors.New("privacy.kind: client needs a run with fedbuff, identical weights, plain sums and stop.versions, " +
			"and without a norm bound, an update memory, mirrors or averaged statistics")
	}
	m.noise = privacy.NewMechanism[T](m.codec.Dim())
	return nil
}

// Noise returns the mechanism of client-level privacy, or nil if the run has none. The caller must
// give the mechanism a plan and a key before the first update.
func (m *Model[T]) Noise() *privacy.Mechanism[T] { return m.noise }

// NoisePlan returns the plan of the run's noise, and false if the run has none, or none yet.
func (m *Model[T]) NoisePlan() (privacy.NoisePlan, bool) {
	if m.noise == nil {
		return privacy.NoisePlan{}, false
	}
	return m.noise.Plan(), m.noise.Plan() != privacy.NoisePlan{}
}

// addClipped is Decode for a model with noise. It clips the decoded update, so neither compression
// nor error feedback can raise the sensitivity. A late update has weight 0, and is dropped.
func (m *Model[T]) addClipped(frames []compress.Frame, weight float64) {
	m.advanceFeedbackCursor(frames[0])
	if weight == 0 {
		return
	}
	update := m.sum.materialise()
	for _, f := range frames {
		m.codec.Add(update, 1, f)
	}
	m.noise.Add(update, weight)
	vec.Clear(update)
	m.sum.clear()
}

// bufferSize returns the number of updates in each version, K, or 0 if it varies.
func (l *Ledger) bufferSize() int { return aggregate.Quota(l.policy) }

// HasSpentPrivacyBudget reports whether the run has published every version that its noise was
// planned for. Such a run cannot be resumed.
func (l *Ledger) HasSpentPrivacyBudget() bool {
	return l.config.ClientPrivacy && l.version >= l.config.Stop.Versions
}
