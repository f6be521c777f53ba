package coordinator

import (
	"slices"
	"sync"

	"weir/ledger"
	"weir/protocol"
	"weir/replica"
	"weir/vec"
)

// versionStore keeps what workers and checkpoints need of recent versions: memoryVersions, or
// fileVersions if the node spills (node_spill.go).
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

// versionSource is where a store finds versions, and where it puts their downloads.
type versionSource[T vec.Float] struct {
	mu                *sync.Mutex // node.mu
	stateLocked       func() *replica.State[T]
	findVersionLocked func(number uint64) *ledger.Version[T] // nil if the version may not be downloaded
	countParameters   func() int                             // needs no lock
	cache             downloadCache
}

// newVersionStore returns the store that suits the node's plan.
func (d *downloadServer[T]) newVersionStore() versionStore[T] {
	if d.spiller.isEnabled.Load() {
		return &fileVersions[T]{source: d.source, spiller: d.spiller, vectorReaders: d.vectorReaders}
	}
	if d.servesFromVectors() {
		return &heldVersions[T]{memoryVersions[T]{source: d.source}}
	}
	return &memoryVersions[T]{source: d.source}
}

// memoryVersions is the versionStore of a node that does not spill.
type memoryVersions[T vec.Float] struct {
	source *versionSource[T]
	deltas deltaRing // guarded by node.mu
}

func (s *memoryVersions[T]) reset(model *ledger.Model[T], newest uint64) {
	// Deltas beyond the size of an encoded version are never served. The ring also counts its buffers' unused ends.
	whole := model.VersionCodec().CountWholeBytes()
	s.deltas.reset(min(model.Dense(), whole+whole/8), newest+1)
}

func (s *memoryVersions[T]) addDelta(model *ledger.Model[T], newest uint64) error {
	s.deltas.add(newest, model.Frames(s.deltas.takeSpareBuffer()))
	return nil
}

func (*memoryVersions[T]) readParameters(v *ledger.Version[T]) ([]T, error) { return v.X, nil }

func (s *memoryVersions[T]) openDeltas(p protocol.Part, replyBytes, modelBytes int) *cachedDownload {
	setPinned := func(pinned bool) (deltas [][]byte, ok bool) { // prevents the reuse of evicted buffers
		s.source.mu.Lock()
		defer s.source.mu.Unlock()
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
	frames := s.source.cache.evictAndAllocateLocked(size, modelBytes)
	for _, d := range deltas {
		frames = append(frames, d...)
	}
	return s.source.cache.addLocked(p, frames)
}

func (s *memoryVersions[T]) openModel(version uint64) *cachedDownload {
	s.source.mu.Lock()
	defer s.source.mu.Unlock()
	v := s.source.findVersionLocked(version)
	if v == nil {
		return nil
	}
	codec := s.source.stateLocked().Model.VersionCodec()
	size := codec.CountWholeBytes()
	frames, err := codec.AppendWholeVersion(s.source.cache.evictAndAllocateLocked(size, size), v.Number, v.X)
	if err != nil { // the model is not finite, so the run is about to stop
		return nil
	}
	return s.source.cache.addLocked(protocol.Part{Version: version, Whole: true}, frames)
}

// deltaRing keeps the encoded deltas of the newest versions, up to the size of one version. It reuses
// the buffer of an evicted delta, because allocating costs more than encoding.
type deltaRing struct {
	maxBytes           int
	usedBytes          int    // total capacity of the buffers
	firstVersion       uint64 // version that deltas[0] leads to
	deltas             [][]byte
	spareBuffer        []byte // buffer of an evicted delta; nil if there is none
	hasUnlockedReaders bool   // deltas are being read without the lock, so evicted buffers must not be reused
}

// reset empties the ring. The next version to be added is first.
func (r *deltaRing) reset(limit int, first uint64) {
	r.maxBytes, r.usedBytes, r.firstVersion, r.deltas = limit, 0, first, nil
}

// add appends the delta that leads to version, and takes ownership of frames. An empty delta clears
// the ring.
func (r *deltaRing) add(version uint64, frames []byte) {
	if len(frames) == 0 {
		r.reset(r.maxBytes, version+1)
		return
	}
	if version != r.firstVersion+uint64(len(r.deltas)) {
		r.reset(r.maxBytes, version)
	}
	r.deltas = append(r.deltas, frames)
	r.usedBytes += cap(frames)
	for r.usedBytes > r.maxBytes {
		r.usedBytes -= cap(r.deltas[0])
		if !r.hasUnlockedReaders {
			r.spareBuffer = r.deltas[0]
		}
		r.deltas[0] = nil
		r.deltas = r.deltas[1:]
		r.firstVersion++
	}
}

// takeSpareBuffer returns a buffer for the next delta, or nil if there is no spare buffer.
func (r *deltaRing) takeSpareBuffer() []byte {
	b := r.spareBuffer
	r.spareBuffer = nil
	return b
}

// deltasBetween returns the deltas that lead from version held to version to, one per version. The
// result ok is false if any of them has been evicted.
func (r *deltaRing) deltasBetween(held, to uint64) (deltas [][]byte, ok bool) {
	if held+1 < r.firstVersion || to < held || to >= r.firstVersion+uint64(len(r.deltas)) {
		return nil, false
	}
	return slices.Clone(r.deltas[held+1-r.firstVersion : to+1-r.firstVersion]), true // clone, because add clears evicted elements
}

// heldVersions is the versionStore of a node that keeps a large model in memory and sends only whole
// versions. It serves a download from the version's own vector: an encoded copy would take as much
// memory, one more pass over it on every node, and node.mu for that long.
type heldVersions[T vec.Float] struct{ memoryVersions[T] }

func (s *heldVersions[T]) openModel(number uint64) *cachedDownload {
	return s.source.openEncoder(s, number)
}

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
func (d *downloadServer[T]) servesFromVectors() bool {
	dim := d.source.stateLocked().Dim()
	return vectorBytes(d.cfg.Run, dim) >= minSpilledModelBytes && deltaBytes(d.cfg.Run.ForModel(dim), dim) == 0
}
