package trainer

import (
	"math"
	"slices"
	"testing"
)

func TestASentModelKeepsItsSlotUntilItsChangeIsRead(t *testing.T) {
	s := &session{pool: &pool{}, slotCount: 2, takesChanges: true}
	s.reserveSentModel(&s.slots[0])
	s.reserveSentModel(&s.slots[1]) // as by an overtaken round
	s.freeChangeLocked()            // as by a late answer, before the change exists
	if free := s.findFreeSlotLocked(); free != 1 {
		t.Fatalf("slot %d is free beside the sent model, want 1", free)
	}
	if index := s.takeSentModel(); index == nil || *index != 0 || s.takeSentModel() != nil {
		t.Fatal("the sent model must be taken once, from slot 0")
	}
	if s.findFreeSlotLocked() == 0 {
		t.Fatal("the change may be overwritten before the program has read it")
	}
	if s.freeChangeLocked(); s.findFreeSlotLocked() != 0 {
		t.Fatal("the slot of the change stays reserved after the answer")
	}
}

func TestTheChangeLeadsFromTheSentModelToTheVersion(t *testing.T) {
	for _, n := range []int{1, 1<<15 + 1, 3_000_001} {
		version, delta := make([]float32, n), make([]float32, n)
		slot, sent := make([]byte, 4*n), make([]byte, 4*n)
		for i := range version {
			version[i], asVector[float32](sent)[i] = float32(i%1000), float32(i%7)
		}
		if !subtractTrained(delta, version, sent) {
			t.Fatalf("%d values: a finite update counts as diverged", n)
		}
		fillWith(version)(slot, sent)
		for i, change := range asVector[float32](sent) {
			if want := float32(i%1000 - i%7); change != want || delta[i] != want {
				t.Fatalf("%d values: value %d has the change %v and the update %v, want %v", n, i, change, delta[i], want)
			}
		}
		if !slices.Equal(asVector[float32](slot), version) {
			t.Fatalf("%d values: the slot does not hold the version", n)
		}
		if asVector[float32](slot)[n-1] = float32(math.NaN()); subtractTrained(delta, version, slot) {
			t.Fatalf("%d values: a NaN at the end goes unnoticed", n)
		}
	}
}
