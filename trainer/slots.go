package trainer

import (
	"slices"
	"sync/atomic"

	"weir/internal/forkjoin"
	"weir/vec"
)

// A script that trains on after its update needs the next version minus the model that it has sent. The host has
// both, and computes that change while the script trains. So the sent model stays in its slot, and the next round
// comes in the other one. See takes_changes in PROTOCOL.md.

// findFreeSlotLocked returns the index of a slot that can take a request, or -1.
func (s *session) findFreeSlotLocked() int {
	return slices.IndexFunc(s.slots[:s.slotCount], func(s slot) bool { return !s.inUse && !s.isReserved })
}

// takeSentModel returns the slot that holds the model of the last update, or nil. It stays reserved until
// freeChangeLocked, since the program reads the change from it.
func (s *session) takeSentModel() (index *int) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	for i := range s.slots {
		if s.slots[i].holdsSentModel {
			s.slots[i].holdsSentModel = false
			return &i
		}
	}
	return nil
}

// reserveSentModel keeps the model of an update in its slot.
func (s *session) reserveSentModel(sent *slot) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	// A round that a cancelled one has overtaken may find the other slot reserved. Every request needs one that is not.
	if s.takesChanges && !slices.ContainsFunc(s.slots[:], func(s slot) bool { return s.isReserved }) {
		sent.isReserved, sent.holdsSentModel = true, true
	}
}

// freeChangeLocked runs when the program has answered a round, and so has read its change.
func (s *session) freeChangeLocked() {
	for i := range s.slots {
		s.slots[i].isReserved = s.slots[i].holdsSentModel
	}
}

// fillWith returns the function that copies x into a slot. If sent is not nil, it also replaces that model by x - sent.
func fillWith[T vec.Float](x []T) func(slot, sent []byte) {
	const chunkLen = 1 << 15 // of x, which is read twice while it is in the CPU cache
	return func(slot, sent []byte) {
		model := asVector[T](slot)
		forkjoin.ForRanges(len(x), func(lo, hi int) {
			if sent == nil {
				vec.Copy(model[lo:hi], x[lo:hi])
				return
			}
			for change := asVector[T](sent); lo < hi; lo += chunkLen {
				end := min(lo+chunkLen, hi)
				vec.Sub(change[lo:end], x[lo:end], change[lo:end])
				copy(model[lo:end], x[lo:end])
			}
		})
	}
}

// subtractTrained writes x minus the model in a slot into delta, and reports whether that is finite.
func subtractTrained[T vec.Float](delta, x []T, slot []byte) (isFinite bool) {
	trained := asVector[T](slot)
	var hasDiverged atomic.Bool
	forkjoin.ForRanges(len(x), func(lo, hi int) {
		if !vec.Change(delta[lo:hi], x[lo:hi], trained[lo:hi]) {
			hasDiverged.Store(true)
		}
	})
	return !hasDiverged.Load()
}
