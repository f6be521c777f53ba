package coordinator

import (
	"bytes"
	"testing"
)

// A ring keeps the newest frames up to its limit. It gives the memory of older ones back, but not
// while they are read.
func TestRing(t *testing.T) {
	var r deltaRing
	r.reset(30, 5)
	frames := func(version uint64) []byte { return bytes.Repeat([]byte{byte(version)}, 10) }
	for v := uint64(5); v < 8; v++ {
		r.add(v, frames(v))
	}
	if r.takeSpareBuffer() != nil {
		t.Error("memory is spare before the ring is full")
	}
	r.hasUnlockedReaders = true
	steps, ok := r.deltasBetween(4, 7)
	r.add(8, frames(8))
	if !ok || len(steps) != 3 || !bytes.Equal(steps[0], frames(5)) || r.takeSpareBuffer() != nil {
		t.Errorf("steps %v changed, or their memory is spare, while they are read", steps)
	}
	r.hasUnlockedReaders = false
	r.add(9, frames(9))
	if b := r.takeSpareBuffer(); !bytes.Equal(b, frames(6)) || r.takeSpareBuffer() != nil {
		t.Errorf("spare is %v, want the frames of version 6, once", b)
	}
	if _, ok := r.deltasBetween(5, 9); ok {
		t.Error("a version is there that the ring has dropped")
	}
	if steps, ok := r.deltasBetween(6, 9); !ok || len(steps) != 3 || steps[0][0] != 7 {
		t.Errorf("steps %v, want those to versions 7 to 9", steps)
	}
	r.add(10, nil)
	if _, ok := r.deltasBetween(9, 10); ok {
		t.Error("a version without frames has some")
	}
	r.add(11, frames(11))
	if steps, ok := r.deltasBetween(10, 11); !ok || len(steps) != 1 {
		t.Errorf("%d steps after the ring was emptied, want 1", len(steps))
	}
}
