package ledger

import (
	"weir/aggregate"
	"weir/vec"
)

// updateMemory is the server's half of aggregate.MeanMemory. It counts in samples, not in shares of
// the data, so a client that joins changes no earlier sum.
type updateMemory[T vec.Float] struct {
	aggregate.MeanMemory
	total    []T     // sum of n_i h_i over all clients; the window's sum is that of n_i q_i
	admitted float64 // samples of the clients in the window
	uptake   float64 // the part of what has changed that clients send
	tile     [tile]T
	restart  bool   // at the next version: a client has lost its h, and nobody else knows it
	samples  [2][]T // of total, for turn: the last and the one before; their values never change

	// Of the version that is made: the weights of the window's sum, for parameters and for
	// statistics, and that of total.
	fresh, mean, share T
}

// remember makes the model keep an update memory. Call it before the first update.
func (m *Model[T]) remember(rule aggregate.MeanMemory) {
	m.updates = &updateMemory[T]{MeanMemory: rule, uptake: 1, total: make([]T, m.codec.Dim())}
	m.updates.unsample(m.trained)
}

// forget makes the next version restart the memory if it holds an update of the client. Only the
// client knows its h.
func (m *Model[T]) forget(client uint32) {
	if m.updates != nil && m.Cursor(client).Step > 0 {
		m.updates.restart = true
	}
}

// begin prepares the memory for a version. Samples is the size of all clients' data.
func (u *updateMemory[T]) begin(samples float64) {
	u.fresh, u.mean, u.share = T(u.Fresh/u.uptake/u.admitted), T(1/u.uptake/u.admitted), T(1/samples)
}

// blend adds a part of the window's sum, from coordinate lo on, to the memory, and turns it into
// the gradient of the version. Statistics pass through it only before RulesV4.
func (u *updateMemory[T]) blend(sum []T, lo int, trained bool) {
	fresh := u.mean
	if trained {
		fresh = u.fresh
	}
	total := u.total[lo:]
	n := copy(u.tile[:], sum)
	vec.Scale(sum, fresh)
	vec.Axpy(sum, u.share, total)
	vec.Add(total[:n], u.tile[:n])
}

// endMemory begins the next window of the update memory.
func (m *Model[T]) endMemory() {
	u := m.updates
	u.admitted = 0
	if u.restart {
		clear(u.total)
		u.unsample(m.trained)
		for i := range m.cursors {
			m.cursors[i].Epoch, m.cursors[i].Step = m.cursors[i].Epoch+1, 0
		}
		u.restart = false
	}
}
