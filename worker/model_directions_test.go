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
