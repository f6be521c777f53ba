package coordinator

import (
	"slices"
	"sync"
	"time"

	"weir/compress"
	"weir/config"
	"weir/protocol"
)

const (
	// uploadBudgetBytes is half of what a NATS server queues for a connection before it closes it.
	uploadBudgetBytes = 32 << 20
	// An update of up to smallUpdateBytes never waits for a grant, which would cost about as much.
	smallUpdateBytes = 32 << 10
	// A worker that sends no granted frame for grantTimeout no longer counts against the budget.
	grantTimeout = protocol.Lease / 2
	// reportAllowanceBytes is reserved with an announced update, for its report.
	reportAllowanceBytes = 4 << 10
)

// findMaxUngrantedBytes returns protocol.Sync.MaxUngrantedBytes: the size up to which the updates of all
// active clients fit into the budget together. Masked updates do not pass the updateReceiver's buffers.
func findMaxUngrantedBytes(run *config.Config) int {
	share := uploadBudgetBytes / max(1, run.InFlight())
	if share >= protocol.MaxInFlight*compress.MaxFrame || run.Aggregate.Secure {
		return 0
	}
	return max(share, smallUpdateBytes)
}

// uploadScheduler bounds the frames that all workers have in flight, by receiver-driven flow control
// (Montazeri et al., "Homa", 2018). It grants single frames, not whole updates, so that slow workers send
// side by side. A worker's window begins as its share of the budget among all workers, and grows with
// the bytes that arrive, up to its share among those that upload. It is safe for concurrent use.
type uploadScheduler struct {
	quota  *bufferQuota
	notify func(to *workerSession, notes protocol.Notes)

	mu          sync.Mutex
	now         time.Duration // the lease clock, which stands still while the leader cannot receive
	workerCount int
	uploaders   []*uploader        // in the order of their first requests
	byClient    map[uint32]*upload // each client's newest announced update
}

// uploader is a worker with announced updates.
type uploader struct {
	host          *workerSession
	uploads       []*upload // in the order of their requests
	inFlightBytes int       // granted, and not yet received
	receivedBytes int
	lastProgress  time.Duration // the newest frame, or the grant that ended a pause
}

// upload is an announced update.
type upload struct {
	protocol.Grant
	uploader       *uploader // nil once the upload has ended
	totalFrames    int
	frameBytes     int // the mean
	receivedFrames int
	reservedBytes  int // of the buffer quota, from the first grant until the first frame
	endTime        time.Duration
}

func (s *uploadScheduler) isStalledLocked(w *uploader) bool {
	return w.inFlightBytes > 0 && s.now-w.lastProgress >= grantTimeout
}

// requestGrant queues an update of which the leader has the given frames, and answers its worker.
func (s *uploadScheduler) requestGrant(host *workerSession, client uint32, r protocol.UploadRequest, received, total int) {
	s.changeAndGrant(func() *upload {
		w := s.findOrAddUploaderLocked(host)
		if s.isStalledLocked(w) { // the request has followed the worker's frames, so they are lost or were never sent
			for _, u := range slices.Clone(w.uploads) {
				if u.Frames > u.receivedFrames {
					s.endUploadLocked(u)
				}
			}
		}
		switch u := s.byClient[client]; {
		case u == nil:
		case u.Seq == r.Seq && u.receivedFrames == total && s.now-u.endTime < protocol.ResendAfter:
			return nil // the request has crossed the last acknowledgement
		case u.Seq == r.Seq && u.uploader == w && u.receivedFrames == received:
			return u
		default:
			s.endUploadLocked(u)
		}
		u := &upload{
			Grant: protocol.Grant{Client: client, Seq: r.Seq, Frames: received}, uploader: w,
			totalFrames: total, frameBytes: (r.Bytes + total - 1) / total, receivedFrames: received,
		}
		s.byClient[client], w.uploads = u, append(w.uploads, u)
		return u
	})
}

func (s *uploadScheduler) findOrAddUploaderLocked(host *workerSession) *uploader {
	if i := slices.IndexFunc(s.uploaders, func(w *uploader) bool { return w.host == host }); i >= 0 {
		return s.uploaders[i]
	}
	w := &uploader{host: host}
	s.uploaders = append(s.uploaders, w)
	return w
}

// takeReservation hands over the buffer quota that an update has had since its first grant.
func (s *uploadScheduler) takeReservation(host *workerSession, client uint32, seq uint64) (bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u := s.byClient[client]; u != nil && u.Seq == seq && u.uploader != nil && u.uploader.host == host {
		bytes, u.reservedBytes = u.reservedBytes, 0
	}
	return bytes
}

// recordFrames records how many frames of an update have arrived, and reports whether it was announced.
func (s *uploadScheduler) recordFrames(client uint32, seq uint64, received int) (isAnnounced bool) {
	s.changeAndGrant(func() *upload {
		u := s.byClient[client]
		if isAnnounced = u != nil && u.Seq == seq; !isAnnounced || u.uploader == nil || received <= u.receivedFrames {
			return nil
		}
		w := u.uploader
		w.inFlightBytes -= (min(received, u.Frames) - u.receivedFrames) * u.frameBytes
		w.receivedBytes, w.lastProgress = w.receivedBytes+u.frameBytes, s.now
		if u.receivedFrames, u.Frames = received, max(u.Frames, received); received == u.totalFrames {
			s.endUploadLocked(u)
		}
		return nil
	})
	return isAnnounced
}

// cancelUpload forgets an update whose round has ended.
func (s *uploadScheduler) cancelUpload(client uint32, seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u := s.byClient[client]; u != nil && u.Seq == seq {
		s.endUploadLocked(u)
	}
}

// reviewGrants passes on what stalled workers and proposed updates have freed.
func (s *uploadScheduler) reviewGrants(now time.Duration, workerCount int) {
	s.changeAndGrant(func() *upload {
		s.now, s.workerCount = now, workerCount
		for _, w := range s.uploaders {
			if s.isStalledLocked(w) {
				for _, u := range w.uploads {
					s.releaseQuotaLocked(u)
				}
			}
		}
		return nil
	})
}

func (s *uploadScheduler) releaseQuotaLocked(u *upload) {
	if u.reservedBytes > 0 {
		s.quota.release(&update{worker: u.uploader.host.name, reservedBytes: u.reservedBytes})
		u.reservedBytes = 0
	}
}

func (s *uploadScheduler) endUploadLocked(u *upload) {
	if w := u.uploader; w != nil {
		s.releaseQuotaLocked(u)
		w.inFlightBytes -= (u.Frames - u.receivedFrames) * u.frameBytes
		w.uploads = slices.DeleteFunc(w.uploads, func(other *upload) bool { return other == u })
		u.uploader, u.endTime = nil, s.now
	}
}

// changeAndGrant calls change with the lock held, and then sends the grants that have become possible. If
// change returns an upload, its worker is answered even without a new grant.
func (s *uploadScheduler) changeAndGrant(change func() *upload) {
	s.mu.Lock()
	requested := change()
	granted := s.grantFramesLocked()
	if requested != nil && !slices.Contains(granted, requested) {
		granted = append(granted, requested)
	}
	grants := map[*workerSession][]protocol.Grant{}
	for _, u := range granted {
		grants[u.uploader.host] = append(grants[u.uploader.host], u.Grant)
	}
	s.mu.Unlock()
	for host, own := range grants {
		for chunk := range slices.Chunk(own, protocol.MaxClients) {
			s.notify(host, protocol.Notes{Grants: chunk})
		}
	}
}

// grantFramesLocked divides the free budget, and returns the uploads that have got some.
func (s *uploadScheduler) grantFramesLocked() (granted []*upload) {
	s.uploaders = slices.DeleteFunc(s.uploaders, func(w *uploader) bool { return len(w.uploads) == 0 })
	free, active := uploadBudgetBytes, 0
	for _, w := range s.uploaders {
		if !s.isStalledLocked(w) {
			free, active = free-w.inFlightBytes, active+1
		}
	}
	for _, w := range s.uploaders {
		if s.isStalledLocked(w) {
			continue
		}
		window := min(uploadBudgetBytes/max(1, s.workerCount)+w.receivedBytes, uploadBudgetBytes/active)
		for _, u := range w.uploads {
			room := min(free, max(window, u.frameBytes)-w.inFlightBytes) / u.frameBytes
			if room <= 0 {
				break
			}
			frames := min(room, min(u.totalFrames, u.receivedFrames+protocol.MaxInFlight)-u.Frames)
			if frames <= 0 || u.Frames == 0 && !s.reserveQuotaLocked(u) {
				continue
			}
			if w.inFlightBytes == 0 {
				w.lastProgress = s.now
			}
			u.Frames, w.inFlightBytes, free = u.Frames+frames, w.inFlightBytes+frames*u.frameBytes, free-frames*u.frameBytes
			granted = append(granted, u)
		}
	}
	return granted
}

// reserveQuotaLocked reserves space for a whole update, so that none is refused after it was sent.
func (s *uploadScheduler) reserveQuotaLocked(u *upload) bool {
	const framePrefixBytes = 2
	if bytes := u.totalFrames*(u.frameBytes+framePrefixBytes) + reportAllowanceBytes; s.quota.reserve(u.uploader.host.name, bytes) {
		u.reservedBytes = bytes
	}
	return u.reservedBytes > 0
}
