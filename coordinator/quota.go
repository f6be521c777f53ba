package coordinator

import "sync"

// bufferQuota limits the leader's memory or disk space for updates that are not yet in the log. A
// worker may use as much as remains free (Choudhury and Hahne, "Dynamic queue length thresholds for
// shared-memory packet switches", 1998). One worker thus gets at most half, and there is always
// space for another.
type bufferQuota struct {
	capacityBytes int

	mu            sync.Mutex
	reservedBytes int
	bytesByWorker map[string]int
}

// The quota is a fixed base, enough for many small updates, plus space for a few dense updates.
const (
	baseQuotaBytes            = 256 << 20
	bufferQuotaInDenseUpdates = 8
)

func newBufferQuota(modelBytes int) *bufferQuota {
	return &bufferQuota{capacityBytes: baseQuotaBytes + bufferQuotaInDenseUpdates*modelBytes, bytesByWorker: map[string]int{}}
}

// resize resizes the quota for dense updates of the given size in bytes.
func (r *bufferQuota) resize(modelBytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.capacityBytes = baseQuotaBytes + bufferQuotaInDenseUpdates*modelBytes
}

// reserve reserves bytes for a worker, or returns false if that would exceed the worker's share.
func (r *bufferQuota) reserve(worker string, bytes int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bytesByWorker[worker]+bytes > r.capacityBytes-r.reservedBytes {
		return false
	}
	r.reservedBytes += bytes
	r.bytesByWorker[worker] += bytes
	return true
}

// release releases the quota that an update has reserved, and closes its buffer. Calling it again
// has no effect.
func (r *bufferQuota) release(u *update) {
	if u.buffer != nil {
		u.buffer.close()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reservedBytes -= u.reservedBytes
	if r.bytesByWorker[u.worker] -= u.reservedBytes; r.bytesByWorker[u.worker] == 0 {
		delete(r.bytesByWorker, u.worker)
	}
	u.reservedBytes = 0
}
