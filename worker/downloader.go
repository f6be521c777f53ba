package worker

import (
	"errors"
	"time"

	"weir/vec"
)

// downloader decides which version the worker downloads, and when. It runs one download at a time,
// and continues an interrupted one. The event loop owns it.
type downloader[T vec.Float] struct {
	reader  *modelReader[T]
	results chan *download[T] // has room for the only download

	neededPlusOne uint64       // 1 + the lowest version that satisfies all clients, or 0
	isRunning     bool         // an attempt is in progress
	interrupted   *download[T] // the download that the next attempt continues, or nil

	startedAt    time.Time // when the current attempt began
	bytesAtStart int64     // what the link had received by then

	retryAt      time.Time
	backoff      backoff
	failingSince time.Time // when attempts began to fail on the connection's current server; or zero
}

// requireVersion asks for this version or a newer one.
func (l *downloader[T]) requireVersion(version uint64) {
	l.neededPlusOne = max(l.neededPlusOne, version+1)
}

// needsAttempt reports whether a worker with this newest version, which may be nil, must download.
func (l *downloader[T]) needsAttempt(newest *modelVersion[T]) bool {
	return !l.isRunning && l.neededPlusOne > 0 && (newest == nil || newest.Number+1 < l.neededPlusOne)
}

// holdsVector reports whether a download is under way, even if it waits for its next attempt.
func (l *downloader[T]) holdsVector() bool { return l.isRunning || l.interrupted != nil }

// beginAttempt returns the download that the caller must fetch and send to results.
func (l *downloader[T]) beginAttempt(models *modelCache[T], now time.Time) *download[T] {
	l.isRunning, l.startedAt, l.bytesAtStart = true, now, l.reader.link.totalBytes.Load()
	d := l.interrupted
	if d == nil {
		d = &download[T]{target: models.allocate()}
	}
	l.interrupted, d.request.AtLeast = nil, l.neededPlusOne-1
	if models.newest != nil { // only this download replaces the newest version, so all attempts have the same base
		d.base, d.request.Have = models.retain(models.newest), models.newest.Number+1
	}
	return d
}

// endAttempt adds a downloaded version to models, and reports whether it did. Otherwise it plans the
// next attempt.
func (l *downloader[T]) endAttempt(d *download[T], models *modelCache[T], now time.Time) bool {
	l.isRunning = false
	if d.base != nil {
		models.release(d.base)
	}
	if d.err == nil && !d.nodeBehind {
		l.backoff.reset()
		l.failingSince = time.Time{}
		models.add(d)
		return true
	}
	wait := max(d.retryAfter, nodeBehindRetryDelay)
	if d.err != nil {
		wait = l.backoff.next()
	}
	l.interrupted, l.retryAt = d, now.Add(wait)
	return false
}

// mayBlameServer reports whether another server might help after this failed attempt.
func (d *download[T]) mayBlameServer() bool {
	return d.retryAfter == 0 && !errors.Is(d.err, errModelVersionEvicted)
}

// retryNow ends all waits, because the network works again.
func (l *downloader[T]) retryNow() {
	l.reader.link.expireRequests()
	l.backoff.reset()
	l.retryAt, l.failingSince = time.Time{}, time.Time{}
}

// bytesPerSecond returns the rate of the current attempt.
func (l *downloader[T]) bytesPerSecond(now time.Time) float64 {
	return float64(l.reader.link.totalBytes.Load()-l.bytesAtStart) / now.Sub(l.startedAt).Seconds()
}
