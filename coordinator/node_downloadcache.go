package coordinator

import (
	"maps"
	"slices"
	"sync"
	"time"

	"weir/protocol"
)

// downloadCache caches encoded models and deltas, so that a download can complete however slow the
// link is and however many versions are committed meanwhile.
type downloadCache struct {
	mu      sync.Mutex        // lock order: before node.mu
	entries []*cachedDownload // oldest first

	partBuffer []byte // the answer of handlePartRequest, which only one goroutine calls
}

const (
	maxCachedModels     = 4        // cache capacity, in multiples of the model size
	minCacheBytes       = 64 << 20 // lower bound of the cache capacity
	maxIdleCacheEntries = 2        // entries kept without readers, because the next worker may request the same
)

// cachedDownload is an encoded full model, or the delta between two versions.
type cachedDownload struct {
	protocol.Part                              // the cache key; only Have, Version and Whole are used
	frames        []byte                       // nil if source is set
	source        downloadSource               // set if the node spills
	frameEnds     []int                        // offset of the end of each frame, if source is set
	readers       map[string]*downloadProgress // by worker name
}

// size returns the download's length in bytes.
func (s *cachedDownload) size() int {
	if s.source == nil {
		return len(s.frames)
	}
	return frameStart(s.frameEnds, len(s.frameEnds))
}

// readRange copies at most count bytes from an offset on into buf, or into a larger buffer. The
// result is empty if there are no such bytes, or if the node no longer has them.
func (s *cachedDownload) readRange(buf []byte, offset, count int) []byte {
	offset = min(offset, s.size())
	count = min(count, s.size()-offset)
	if s.source == nil {
		return append(buf[:0], s.frames[offset:][:count]...)
	}
	b := slices.Grow(buf[:0], count)[:count]
	if s.source.read(b, offset) != nil {
		return nil
	}
	return b
}

// downloadProgress tracks one worker's progress through a download.
type downloadProgress struct {
	sentBytes   int       // bytes sent to the worker so far
	lastRequest time.Time // time of the worker's last request
	isDone      bool      // the worker has the other bytes from other nodes
}

func newCachedDownload(p protocol.Part, frames []byte) *cachedDownload {
	return &cachedDownload{Part: p, frames: frames, readers: map[string]*downloadProgress{}}
}

// findLocked returns the cache entry that contains part p, or nil. The caller must hold k.mu.
func (k *downloadCache) findLocked(p protocol.Part) *cachedDownload {
	for _, s := range k.entries {
		if s.Version == p.Version && s.Whole == p.Whole && (s.Whole || s.Have == p.Have) {
			return s
		}
	}
	return nil
}

// evictAndAllocateLocked evicts entries until size bytes fit, and returns a buffer for them. Idle
// entries are evicted first. If all entries are in use, the older half is spared, so that every
// download eventually completes and new downloads can still start. The caller must hold k.mu.
func (k *downloadCache) evictAndAllocateLocked(size, modelBytes int) []byte {
	if buf := k.evictLocked(size, modelBytes); buf != nil {
		return buf
	}
	return make([]byte, 0, size)
}

// evictLocked is like evictAndAllocateLocked, but returns nil unless an evicted buffer is suitable.
func (k *downloadCache) evictLocked(size, modelBytes int) (buf []byte) {
	now, limit := time.Now(), max(maxCachedModels*modelBytes, minCacheBytes)
	used, idle := size, 1
	for _, s := range k.entries {
		used += max(cap(s.frames), s.size())
		if !s.pruneReaders(now) {
			idle++
		}
	}
	drop := func(s *cachedDownload) {
		used -= max(cap(s.frames), s.size())
		if s.source != nil {
			s.source.close()
		} else if c := cap(s.frames); c >= size && c <= 2*size {
			buf = s.frames[:0]
		}
	}
	k.entries = slices.DeleteFunc(k.entries, func(s *cachedDownload) bool {
		if len(s.readers) > 0 || idle <= maxIdleCacheEntries && used <= limit {
			return false
		}
		idle--
		drop(s)
		return true
	})
	for used > limit && len(k.entries) > 0 {
		i := len(k.entries) / 2
		drop(k.entries[i])
		k.entries = slices.Delete(k.entries, i, i+1)
	}
	return buf
}

// addLocked inserts an entry. The caller has reserved its space with evictAndAllocateLocked, and
// must hold k.mu.
func (k *downloadCache) addLocked(p protocol.Part, frames []byte) *cachedDownload {
	s := newCachedDownload(p, frames)
	k.entries = append(k.entries, s)
	return s
}

// addSourceLocked evicts entries as necessary, and inserts one that is read from source. The caller
// must hold k.mu, and must not hold node.mu.
func (k *downloadCache) addSourceLocked(p protocol.Part, source downloadSource, frameEnds []int, modelBytes int) *cachedDownload {
	s := newCachedDownload(p, nil)
	if s.source, s.frameEnds = source, frameEnds; s.size() > 0 { // empty entries would never fill the cache
		k.evictLocked(s.size(), modelBytes)
		k.entries = append(k.entries, s)
	}
	return s
}

// pauseIdleSourcesLocked pauses the sources that no worker is reading. The caller must hold k.mu,
// and must not hold node.mu.
func (k *downloadCache) pauseIdleSourcesLocked() {
	now := time.Now()
	for _, s := range k.entries {
		if s.source != nil && !s.hasActiveReader(now) {
			s.source.pause()
		}
	}
}

// clear drops all entries. The caller must not hold node.mu.
func (k *downloadCache) clear() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.entries {
		if s.source != nil {
			s.source.close()
		}
	}
	k.entries = nil
}

// isOver reports whether a download of size bytes has finished or stalled.
func (r *downloadProgress) isOver(size int, now time.Time) bool {
	return r.isDone || r.sentBytes >= size || now.Sub(r.lastRequest) > protocol.Stalled
}

func (s *cachedDownload) hasActiveReader(now time.Time) bool {
	for _, r := range s.readers {
		if !r.isOver(s.size(), now) {
			return true
		}
	}
	return false
}

// pruneReaders removes finished and stalled downloads, and reports whether any remain.
func (s *cachedDownload) pruneReaders(now time.Time) bool {
	maps.DeleteFunc(s.readers, func(_ string, r *downloadProgress) bool { return r.isOver(s.size(), now) })
	return len(s.readers) > 0
}

// startDownload records that a worker starts or restarts downloading s.
func (s *cachedDownload) startDownload(worker string, bytes int) {
	s.readers[worker] = &downloadProgress{sentBytes: bytes, lastRequest: time.Now()}
}

// continueDownload records that a worker was sent more bytes of s, and returns their token cost.
// Retransmissions are free up to the size of s.
func (s *cachedDownload) continueDownload(worker string, bytes int) (cost float64) {
	now := time.Now()
	r := s.readers[worker]
	if r == nil || now.Sub(r.lastRequest) > protocol.Stalled {
		s.startDownload(worker, bytes)
		return 0
	}
	r.sentBytes, r.lastRequest, r.isDone = r.sentBytes+bytes, now, false
	if r.sentBytes <= 2*s.size() {
		return 0
	}
	return uselessMessageCost + float64(bytes)/uselessBytesPerToken
}

// finishDownload records that a worker needs no more of s, which may be nil, and returns the token cost.
func (s *cachedDownload) finishDownload(worker string) (cost float64) {
	if s == nil || s.readers[worker] == nil || s.readers[worker].isDone {
		return uselessMessageCost
	}
	s.readers[worker].isDone = true
	return 0
}
