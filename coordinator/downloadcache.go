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
}

const (
	maxCachedModels     = 4        // cache capacity, in multiples of the model size
	minCacheBytes       = 64 << 20 // lower bound of the cache capacity
	maxIdleCacheEntries = 2        // entries kept without readers, because the next worker may request the same
)

// cachedDownload is an encoded full model, or the delta between two versions.
type cachedDownload struct {
	protocol.Part // the cache key; only Have, Version and Whole are used
	frames        []byte
	readers       map[string]*downloadProgress // by worker name
}

// downloadProgress tracks one worker's progress through a download.
type downloadProgress struct {
	sentBytes   int       // bytes sent to the worker so far
	lastRequest time.Time // time of the worker's last request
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
func (k *downloadCache) evictAndAllocateLocked(size, modelBytes int) (buf []byte) {
	now, limit := time.Now(), max(maxCachedModels*modelBytes, minCacheBytes)
	used, idle := size, 1
	for _, s := range k.entries {
		used += cap(s.frames)
		if !s.pruneReaders(now) {
			idle++
		}
	}
	drop := func(s *cachedDownload) {
		used -= cap(s.frames)
		if c := cap(s.frames); c >= size && c <= 2*size {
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
	if buf == nil {
		buf = make([]byte, 0, size)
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

// pruneReaders removes finished and stalled downloads, and reports whether any remain.
func (s *cachedDownload) pruneReaders(now time.Time) bool {
	maps.DeleteFunc(s.readers, func(_ string, r *downloadProgress) bool {
		return r.sentBytes >= len(s.frames) || now.Sub(r.lastRequest) > protocol.Stalled
	})
	return len(s.readers) > 0
}

// startDownload records that a worker starts or restarts downloading s.
func (s *cachedDownload) startDownload(worker string, bytes int) {
	s.readers[worker] = &downloadProgress{bytes, time.Now()}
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
	r.sentBytes, r.lastRequest = r.sentBytes+bytes, now
	if r.sentBytes <= 2*len(s.frames) {
		return 0
	}
	return uselessMessageCost + float64(bytes)/uselessBytesPerToken
}
