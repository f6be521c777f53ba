package worker

import (
	"slices"
	"testing"

	"weir/selection"
)

// Directions reuse vectors, but not that of a version on which a round still works.
func TestDirectionsAreRecycled(t *testing.T) {
	m := modelCache[float32]{vectors: &vectorPool[float32]{dim: 1}, trackDirection: true}
	var want, wantHeld selection.Direction[float32]
	var held *modelVersion[float32]
	vectors := map[*float32]bool{}
	for i := range 20 {
		v := m.allocate()
		v.X[0] = float32(i)
		if m.add(&download[float32]{target: v}); i == 0 {
			continue
		}
		if want = want.Moved([]float32{float32(i - 1)}, v.X); i == 3 {
			held, wantHeld = m.retain(v), want
		}
		vectors[&v.X[0]], vectors[&v.direction[0]] = true, true
	}
	if !slices.Equal(m.newest.direction, want) || !slices.Equal(held.direction, wantHeld) {
		t.Errorf("directions %v and %v, want %v and %v", m.newest.direction, held.direction, want, wantHeld)
	}
	if len(vectors) > 6 {
		t.Errorf("%d vectors for three versions at a time", len(vectors))
	}
}

// Without a round on the old version, the direction moves in place, to the same bits.
func TestOneDirectionServesAllVersions(t *testing.T) {
	m := modelCache[float32]{vectors: &vectorPool[float32]{dim: 10_001}, trackDirection: true}
	m.isBaseOfRound = func(*modelVersion[float32]) bool { return false }
	m.add(&download[float32]{target: m.allocate()})
	var want selection.Direction[float32]
	for i := range 5 {
		evaluated, v := m.retain(m.newest), m.allocate()
		for j := range v.X {
			v.X[j] = float32(j) / float32(i+3)
		}
		want = want.Moved(evaluated.X, v.X)
		m.add(&download[float32]{target: v})
		if m.release(evaluated); !slices.Equal(v.direction, want) || len(m.vectors.free) != 1 {
			t.Fatalf("version %d: the direction differs, or there are %d spare vectors instead of 1", i+1, len(m.vectors.free))
		}
	}
}
