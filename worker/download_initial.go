package worker

import (
	"go.uber.org/zap"

	"weir/ledger"
	"weir/problem"
)

// The scripts of a run usually build the same initial weights, from one seed or one file. So an asynchronous
// script's worker offers the digest of its own, and downloads version 0 only if the node's digest differs.

// mayHaveInitialModel reports whether the script's own weights may save a download.
func (w *worker[T]) mayHaveInitialModel(d *download[T]) bool {
	isFirst := d.request.Have == 0 && d.request.AtLeast == 0 && w.leader.heartbeat.Version == 0
	return isFirst && !d.hasTriedInitialModel && d.decoder == nil && w.Run.Problem.IsPrepared() && w.Run.Problem.Start == ""
}

// offerInitialModel fills the download's target with the script's initial weights, and adds their digest to its request.
func (d *download[T]) offerInitialModel(p problem.Problem[T], log *zap.Logger) {
	d.hasTriedInitialModel = true
	if err := problem.FillInitial(p, d.target.X); err != nil { // the first round shows a lasting error
		log.Debug("cannot read the script's initial weights", zap.Error(err))
		return
	}
	d.request.InitialDigest = ledger.Digest(d.target.X)
}
