package worker

import (
	"time"

	"go.uber.org/zap"

	"weir/protocol"
	"weir/vec"
)

// The members of a group must train from the same version, or they refuse each other's offers. Other
// groups may have committed newer versions by the time a member downloads. The leader keeps the
// round's base, and such a member downloads it in full, as it would a version to evaluate.

// baseDownload is the result of downloading the base of a group's round.
type baseDownload[T vec.Float] struct {
	client  *hostedClient[T]
	version *modelVersion[T]
	err     error
}

// acquireGroupBase is acquireBaseModel with secure aggregation.
func (w *worker[T]) acquireGroupBase(c *hostedClient[T], r *activeRound[T]) bool {
	g, newest := &c.group, w.models.newest
	fetched := g.fetchedBase
	if g.fetchedBase = nil; fetched != nil {
		defer w.models.release(fetched)
	}
	var base *modelVersion[T]
	switch {
	case g.seq != c.Working: // the round is void, and the next Sync ends it
		return false
	case fetched != nil && fetched.Number == g.base:
		base = fetched
	case newest == nil || newest.Number < g.base:
		w.awaitVersion(c, g.base)
		return false
	case newest.Number > g.base:
		w.fetchGroupBase(c)
		return false
	case w.mustRoundWait():
		return false
	default:
		base = newest
	}
	r.base, r.baseReadyAt = w.models.retain(base), time.Now()
	r.downloadedBytes, w.models.unreportedDownloadBytes = w.models.unreportedDownloadBytes, 0
	return true
}

// fetchGroupBase starts to download the base of the client's round, unless a download is running.
func (w *worker[T]) fetchGroupBase(c *hostedClient[T]) {
	if c.group.isFetchingBase {
		return
	}
	c.group.isFetchingBase = true
	d := baseDownload[T]{client: c, version: w.models.retain(w.models.allocate())}
	d.version.Number = c.group.base
	job := w.tasks.newJob(protocol.Result{Task: protocol.Task{Evaluate: d.version.Number + 1}})
	w.goroutines.Go(func() {
		if d.err = job.downloadVersion(w.ctx, d.version.X); d.err != nil {
			_ = sleep(w.ctx, maxRetryDelay) // an error means that the worker is exiting
		}
		select {
		case w.inbox <- d:
		case <-w.ctx.Done():
		}
	})
}

// handleBaseDownload continues the round that has waited for its base, or downloads again.
func (w *worker[T]) handleBaseDownload(d baseDownload[T]) error {
	c := d.client
	c.group.isFetchingBase = false
	if d.err != nil {
		w.Log.Debug("cannot download the base of the group's round", zap.Uint64("version", d.version.Number), zap.Error(d.err))
	}
	if d.err == nil && c.isAwaitingModel() && c.group.fetchedBase == nil {
		c.group.fetchedBase = d.version
		w.models.unreportedDownloadBytes += w.models.fullModelBytes
	} else {
		w.models.release(d.version)
	}
	if w.clientsByID[c.id] != c { // the client was excluded meanwhile
		return nil
	}
	return w.advanceClient(c)
}
