package coordinator

import (
	"slices"

	"weir/compress"
	"weir/ledger"
	"weir/protocol"
	"weir/vec"
)

// versionStore keeps what workers and checkpoints need of recent versions: memoryVersions, or
// fileVersions if the node spills (spill.go).
type versionStore[T vec.Float] interface {
	// reset starts over with a state's newest version. The caller must hold node.mu.
	reset(model *ledger.Model[T], newest uint64)
	// addDelta keeps the delta that led to the model's newest version. The caller must hold node.mu.
	addDelta(model *ledger.Model[T], newest uint64) error
	// readParameters returns the parameters of a held version, which then do not change.
	readParameters(v *ledger.Version[T]) ([]T, error)

	// The caller of these methods must hold downloadCache.mu, and must not hold node.mu. They return nil
	// if the store lacks what is asked for, or if it is not finite.

	// openDeltas returns the download of the deltas in p, unless they are larger than the model. It may
	// leave one of at most replyBytes out of the cache.
	openDeltas(p protocol.Part, replyBytes, modelBytes int) *cachedDownload
	// openModel returns the download of a version that is the newest, or is being evaluated.
	openModel(version uint64) *cachedDownload
}

// newVersionStore returns the store that suits the node's plan.
func (n *node[T]) newVersionStore() versionStore[T] {
	if n.spills.Load() {
		return &fileVersions[T]{n: n}
	}
	if n.servesFromVectors() {
		return &heldVersions[T]{memoryVersions[T]{n: n}}
	}
	return &memoryVersions[T]{n: n}
}

// memoryVersions is the versionStore of a node that does not spill.
type memoryVersions[T vec.Float] struct {
	n      *node[T]
	deltas deltaRing // guarded by node.mu
}

func (s *memoryVersions[T]) reset(model *ledger.Model[T], newest uint64) {
	s.deltas.reset(model.Dense(), newest+1)
}

func (s *memoryVersions[T]) addDelta(model *ledger.Model[T], newest uint64) error {
	s.deltas.add(newest, model.Frames(s.deltas.takeSpareBuffer()))
	return nil
}

func (*memoryVersions[T]) readParameters(v *ledger.Version[T]) ([]T, error) { return v.X, nil }

func (s *memoryVersions[T]) openDeltas(p protocol.Part, replyBytes, modelBytes int) *cachedDownload {
	setPinned := func(pinned bool) (deltas [][]byte, ok bool) { // prevents the reuse of evicted buffers
		s.n.mu.Lock()
		defer s.n.mu.Unlock()
		s.deltas.hasUnlockedReaders = pinned
		return s.deltas.deltasBetween(p.Have-1, p.Version)
	}
	deltas, ok := setPinned(true)
	defer setPinned(false)
	size := 0
	for _, d := range deltas {
		size += len(d)
	}
	if !ok || size > modelBytes {
		return nil
	}
	if size <= replyBytes {
		return newCachedDownload(p, slices.Concat(deltas...))
	}
	frames := s.n.downloads.evictAndAllocateLocked(size, modelBytes)
	for _, d := range deltas {
		frames = append(frames, d...)
	}
	return s.n.downloads.addLocked(p, frames)
}

func (s *memoryVersions[T]) openModel(version uint64) *cachedDownload {
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	v := n.findVersionLocked(version)
	if v == nil {
		return nil
	}
	dense := n.state.Model.Dense()
	frames, err := compress.AppendWhole(n.downloads.evictAndAllocateLocked(dense, dense), v.Number, v.X)
	if err != nil { // the model is not finite, so the run is about to stop
		return nil
	}
	return n.downloads.addLocked(protocol.Part{Version: version, Whole: true}, frames)
}
