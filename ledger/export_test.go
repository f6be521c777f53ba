package ledger

// Remembered is the sum of n_i h_i over all clients, and of the updates in the open window.
func (m *Model[T]) Remembered() []T {
	total := append([]T(nil), m.updateMemory.weightedEstimateSum...)
	for i, v := range m.sum.materialise() {
		total[i] += v
	}
	return total
}

// Restarting reports whether the next version restarts the memory.
func (m *Model[T]) Restarting() bool { return m.updateMemory.resetPending }
