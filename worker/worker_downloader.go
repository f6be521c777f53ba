package worker

import (
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"weir/transport"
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
	backoff      seededBackoff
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

// hasFailedWithoutData reports whether the last attempt has failed before any piece of the model arrived.
func (l *downloader[T]) hasFailedWithoutData() bool {
	return l.interrupted != nil && l.reader.link.totalBytes.Load() == l.bytesAtStart
}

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

// The following methods connect the downloader to the event loop.

// requireVersion requests a download of this version or a newer one.
func (w *worker[T]) requireVersion(number uint64) {
	w.downloader.requireVersion(number)
	w.startDownloadIfNeeded()
}

// prefetchVersion downloads a published version for pipelined clients. Other clients request only
// the version that they need.
func (w *worker[T]) prefetchVersion(version uint64) {
	if w.Run.Local.Pipeline > 0 {
		w.requireVersion(version)
	}
}

// startDownloadIfNeeded starts a download if one is needed and none is running.
func (w *worker[T]) startDownloadIfNeeded() {
	if !w.downloader.needsAttempt(w.models.newest) {
		return
	}
	if w.takesTurns && w.tasks.isEvaluatingOtherVersion() { // handleTaskResult calls again
		return
	}
	if time.Now().Before(w.downloader.retryAt) {
		w.wakeups.wakeLoopAt(w.downloader.retryAt)
		return
	}
	w.tasks.releaseInitialModel()
	if w.downloader.hasFailedWithoutData() { // the wait was for a node, and not for the link
		w.timer.resumeTransfers()
	}
	d := w.downloader.beginAttempt(&w.models, time.Now())
	pace := func(int) time.Duration { return 0 } // without a pipeline, acquireBaseModel emulates each client's download
	if w.Emulate && w.Run.Local.Pipeline > 0 && !w.requiresExactBaseVersion {
		pace = func(bytes int) time.Duration {
			return time.Duration(w.emulator.fleet.Down(w.Clients[0], d.request.AtLeast, bytes))
		}
	}
	subjects, mayHaveInitialModel := w.leader.subjects, w.mayHaveInitialModel(d)
	w.goroutines.Go(func() {
		if mayHaveInitialModel {
			d.offerInitialModel(w.problem, w.Log)
		}
		w.downloader.reader.fetchVersion(w.ctx, w.Conn, subjects, d, pace)
		w.downloader.results <- d
	})
}

// handleDownloadResult handles a finished download, and resumes the clients that waited for it.
func (w *worker[T]) handleDownloadResult(d *download[T]) error {
	if !w.downloader.endAttempt(d, &w.models, time.Now()) {
		switch {
		case errors.Is(d.err, transport.ErrClosed):
			return d.err
		case errors.Is(d.err, errInvalidOffer):
			w.Log.Warn("model download failed; retrying", zap.Error(d.err))
		case d.err != nil:
			w.Log.Debug("model download failed; retrying", zap.Error(d.err))
		}
		if d.mayBlameServer() {
			w.heartbeats.failOverIfStalled(w.Conn, &w.downloader.failingSince)
		}
		w.startDownloadIfNeeded()
		return nil
	}
	if w.leader.heartbeat.Stopped != "" && w.wantsFinalModel() {
		w.heartbeats.expedite() // the nodes wait for this download
	}
	w.startTask(w.tasks.current)
	waiting := w.awaitingModel
	w.awaitingModel = nil
	for _, c := range waiting {
		c.inModelQueue = false
		if err := w.advanceClient(c); err != nil {
			return err
		}
	}
	w.startDownloadIfNeeded()
	return w.resumeWaitingRound()
}

// warnOfSlowDownload warns once a client has waited long for a model, and logs when the wait ends.
func (w *worker[T]) warnOfSlowDownload(now time.Time) {
	for len(w.awaitingModel) > 0 && !w.awaitingModel[0].isAwaitingModel() {
		w.awaitingModel[0].inModelQueue = false
		w.awaitingModel = w.awaitingModel[1:]
	}
	long := len(w.awaitingModel) > 0 && now.Sub(w.awaitingModel[0].round.startedAt) >= stallWarningDelay
	switch {
	case long && !w.warnedSlowDownload:
		w.Log.Warn(w.describeSlowDownload(w.awaitingModel[0], now))
	case !long && w.warnedSlowDownload:
		w.Log.Info("the delayed model download has finished")
	}
	w.warnedSlowDownload = long
}

func (w *worker[T]) describeSlowDownload(c *hostedClient[T], now time.Time) string {
	rate := w.downloader.bytesPerSecond(now)
	return fmt.Sprintf("client %d has waited %v for a model: the download runs at %.2g Mbit/s, and a model is %.2g MB", c.id,
		now.Sub(c.round.startedAt).Round(time.Second), rate*8/1e6, float64(w.downloader.reader.fullModelBytes)/1e6)
}
