package coordinator

import (
	"weir/ledger"
	"weir/vec"
)

// heldVersions is the versionStore of a node that keeps a large model in memory and sends only whole
// versions. It serves a download from the version's own vector: an encoded copy would take as much
// memory, one more pass over it on every node, and node.mu for that long.
type heldVersions[T vec.Float] struct{ memoryVersions[T] }

func (s *heldVersions[T]) openModel(number uint64) *cachedDownload { return s.n.openEncoder(s, number) }

func (*heldVersions[T]) readBytes(v *ledger.Version[T], dst []byte, offset int) error {
	copyParameterBytes(dst, v.X, offset)
	return nil
}

// copyParameterBytes fills dst with the little-endian encoding of x from a byte offset on.
func copyParameterBytes[T vec.Float](dst []byte, x []T, offset int) {
	width := vec.Size[T]()
	copy(dst, vec.Bytes(x[offset/width : (offset+len(dst)+width-1)/width])[offset%width:])
}

func (*heldVersions[T]) viewValues(v *ledger.Version[T], lo, hi int, _ *[]T) ([]T, error) {
	return v.X[lo:hi], nil
}

func (*heldVersions[T]) isFreeToHold(*ledger.Version[T]) bool { return true }

// servesFromVectors reports whether heldVersions suits a node that does not spill. Small models are
// cheaper to copy, and cached deltas need the memory that held versions would take.
func (n *node[T]) servesFromVectors() bool {
	dim := n.state.Dim()
	return vectorBytes(n.cfg.Run, dim) >= minSpilledModelBytes && deltaBytes(n.cfg.Run, dim) == 0
}
