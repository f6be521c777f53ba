package worker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"weir/client"
	"weir/internal/finding"
	"weir/ledger"
	"weir/privacy/budget"
	"weir/problem"
	"weir/record"
	"weir/replica"
)

// A script may reach its last step before the run ends, and it has code after its loop. So a worker
// remembers which scripts have finished, downloads the final model while the nodes wait for that, and
// then outlives the nodes until its scripts have ended.

// endingFile exists in the folder of a worker from the end of the run until its scripts have ended.
const endingFile = "ending"

// IsEnding reports whether the worker with this folder should be left to exit by itself. It does so
// when its scripts have ended, or after problem.exit_timeout.
func IsEnding(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, endingFile))
	return err == nil
}

func finishedClientPath(dir string, client uint32) string {
	return filepath.Join(dir, fmt.Sprintf("client-%d.finished", client))
}

// markFinished makes a client leave the run, also after a restart of the worker.
func (w *worker[T]) markFinished(c *hostedClient[T]) {
	w.Log.Info("a client's script has reached its last step", zap.Uint32("client", c.id))
	if err := os.WriteFile(finishedClientPath(w.Dir, c.id), nil, 0o666); err != nil {
		w.Log.Warn("a restarted worker would train this client again", zap.Uint32("client", c.id), zap.Error(err))
	}
}

// forgetFinishedScripts lets the scripts train again, if they have ended the run that is now extended.
func (f *folderInfo) forgetFinishedScripts(dir string) error {
	if f.Stopped != ledger.StoppedByScripts {
		return nil
	}
	names, err := fs.Glob(os.DirFS(dir), "client-*.finished")
	for _, name := range names {
		err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
	}
	return err
}

// runRound trains a round, unless the client's script has finished.
func (p *trainingPool[T]) runRound(t *roundJob[T], operator problem.Operator[T], x, delta []T) (problem.Report, error) {
	if p.hasScripts {
		if _, err := os.Stat(finishedClientPath(p.dir, t.client)); err == nil {
			return problem.Report{}, problem.ErrClientFinished
		}
	}
	if err := p.payForRound(t); err != nil {
		return problem.Report{}, err
	}
	report, err := operator.Work(t.ctx, t.plan.Round, x, delta)
	if err == nil {
		err = client.CompleteRound(p.rules, p.codec, &t.plan.Round, &report, delta)
	}
	return report, err
}

// wantsFinalModel reports whether the trainers get the run's result, as far as that is known.
func (w *worker[T]) wantsFinalModel() bool {
	return w.problem.Describe().WantsFinalModel && replica.HasResult(w.leader.heartbeat.Stopped)
}

// lacksFinalModel reports whether the nodes must keep running for this worker after the run stops.
func (w *worker[T]) lacksFinalModel() bool {
	b, newest := &w.leader.heartbeat, w.models.newest
	return w.wantsFinalModel() && (b.Stopped == "" || newest == nil || newest.Number < b.Version)
}

// requestFinalModel starts the download of a stopped run's model, if the trainers want it.
func (w *worker[T]) requestFinalModel() {
	if w.leader.heartbeat.Stopped == "" || !w.wantsFinalModel() {
		return
	}
	if !IsEnding(w.Dir) {
		_ = os.WriteFile(filepath.Join(w.Dir, endingFile), nil, 0o666) // without it, a supervisor terminates the scripts, which is logged
	}
	if w.lacksFinalModel() && !w.mustEvaluationWait() {
		w.requireVersion(w.leader.heartbeat.Version)
	}
}

// finishTrainers gives the final model to the trainers, and waits for them.
func (w *worker[T]) finishTrainers(ctx context.Context) {
	defer os.Remove(filepath.Join(w.Dir, endingFile)) //nolint:errcheck // the file may not exist
	if !w.finished || !w.wantsFinalModel() {
		return
	}
	if w.lacksFinalModel() {
		w.warn(finding.New(finding.MissedFinalModel, nil).On(w.Name))
		return
	}
	e := problem.Ending[T]{Version: w.models.newest.Number, X: w.models.newest.X}
	if w.Run.Clients.OwnData || slices.Contains(w.Clients, 0) { // one copy for each site, or else for the run
		e.Export = filepath.Join(w.Dir, record.ExportFolder)
	}
	problem.Finish(ctx, w.problem, e)
}

// dropRoundOfExhaustedClient ends a round that the client could not pay for, or for which its script
// had no step left. The client begins no other.
func (w *worker[T]) dropRoundOfExhaustedClient(c *hostedClient[T], t *roundJob[T]) error {
	if errors.Is(t.err, budget.ErrExhausted) {
		w.Log.Info("a client has used its privacy budget, and leaves the run", zap.Uint32("client", c.id), zap.Error(t.err))
	} else {
		w.markFinished(c)
	}
	c.Working, c.isExhausted = 0, true
	return w.discardRound(c, t)
}

// leaveIfExhausted lets an exhausted client leave, once its updates have arrived.
func (w *worker[T]) leaveIfExhausted(c *hostedClient[T]) {
	if c.isExhausted && !c.hasLeft && c.ToSend(0) == nil {
		c.hasLeft = true
		w.heartbeats.expedite()
	}
}
