package worker

import (
	"errors"
	"time"

	"go.uber.org/zap"

	"weir/transport"
)

// This file connects the downloader to the event loop.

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
	d := w.downloader.beginAttempt(&w.models, time.Now())
	pace := func(int) time.Duration { return 0 } // without a pipeline, acquireBaseModel emulates each client's download
	if w.Emulate && w.Run.Local.Pipeline > 0 && !w.requiresExactBaseVersion {
		pace = func(bytes int) time.Duration {
			return time.Duration(w.emulator.fleet.Down(w.Clients[0], d.request.AtLeast, bytes))
		}
	}
	subjects := w.leader.subjects
	w.goroutines.Go(func() {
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
