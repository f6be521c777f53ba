package ledger

import (
	"weir/internal/semantics"
	"weir/outer"
	"weir/vec"
)

// Under outer.Gain, the model has a copy of a version that the guard has found good. That copy follows the optimiser's
// momentum among its vectors, so snapshots store and share it in the same way.

const goodVersionIndex = 1

func keepsGoodVersion(o outer.Optimiser, rules Rules) bool {
	_, isGain := o.(outer.Gain)
	return isGain && semantics.Has(rules, semantics.GuardedScripts)
}

// allocateGoodVersion makes the newest version the good one, if the model's semantics version has one.
func (m *Model[T]) allocateGoodVersion() {
	own, _ := m.optimiser.Memory()
	state := m.optimiserState
	if state.Vectors = state.Vectors[:own]; keepsGoodVersion(m.optimiser, m.semanticsVersion) {
		state.Vectors = append(state.Vectors, vec.Clone(m.Exact()))
	}
}

// followGuard prepares the next Commit, whose scale is 0 if it restores the good version.
func (m *Model[T]) followGuard(do Intervention) {
	if m.restoresGood = do.RestoresGood; do.KeepsGood {
		m.copyOnWrite()
		vec.Copy(m.optimiserState.Vectors[goodVersionIndex], m.Exact())
	}
}

// chooseOrigin returns the parameters from which a commit steps: usually x.
func (m *Model[T]) chooseOrigin(x []T) []T {
	if m.restoresGood {
		return m.optimiserState.Vectors[goodVersionIndex]
	}
	return x
}
