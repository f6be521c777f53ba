package server

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"weir/coordinator/web"
	"weir/record"
	"weir/service"
	"weir/service/keeper"
	"weir/service/member"
)

// This file keeps and serves the newest model of a run: the final model, or else an interim result
// that the run's node has saved (see record.Interim).

const (
	firstModelSaveRetryInterval = 2 * time.Second // between attempts, until the run has a version to save
	minModelSaveInterval        = 30 * time.Second
	pauseToSaveDurationRatio    = 100              // the pause after a save is this many times as long as the save
	modelSaveTimeout            = 20 * time.Second // must be shorter than the idle timeout of a member's connection
	exitPollInterval            = 50 * time.Millisecond
)

// recordFolderOf returns the folder with this server's record of a run.
func (s *server) recordFolderOf(run uint64) string {
	if s.isLocal {
		return keeper.RunFolder(s.Dir, run)
	}
	return filepath.Join(keeper.RunFolder(s.Dir, run), recordFolder)
}

// findNewestSavedModel returns the folder with this server's newest model of a run, and that
// model's summary. The folder is empty if there is no model.
func (s *server) findNewestSavedModel(run uint64) (string, record.Summary) {
	dir := s.recordFolderOf(run)
	if summary, found, err := record.ReadSummary(dir); found && err == nil {
		return dir, summary
	}
	nodes := []string{filepath.Join(keeper.RunFolder(s.Dir, run), member.StateFolder)}
	if s.isLocal {
		nodes = record.NodeFolders(dir)
	}
	for range 3 { // the node may replace its interim result at any moment
		dir, version := record.FindInterim(nodes...)
		if version == 0 {
			break
		}
		if summary, found, err := record.ReadSummary(dir); found && err == nil {
			return dir, summary
		}
	}
	return "", record.Summary{}
}

// requestModelSave asks this server's node of an active run to save its newest model.
func (s *server) requestModelSave(ctx context.Context, r *service.Run) {
	at, err := s.nodeURL(r)
	if err == nil {
		err = web.RequestInterim(ctx, at.String(), s.nodeTransport())
	}
	if err != nil {
		s.Log.Debug("a run's node did not save its model", zap.Uint64("run", r.Number), zap.Error(err))
	}
}

// saveModelIfDue has the node of a run save its model periodically, in the background. A node also
// saves when it shuts down, so this matters if it is killed and never regains its quorum.
func (h *runHost) saveModelIfDue(ctx context.Context, r *service.Run) {
	hosted, began := h.runs[r.Number], time.Now()
	if began.UnixMilli() < hosted.nextModelSaveUnixMillis.Load() {
		return
	}
	hosted.nextModelSaveUnixMillis.Store(math.MaxInt64) // until this save has ended
	h.tasks.Go(func() {
		saveCtx, cancel := context.WithTimeout(ctx, modelSaveTimeout)
		defer cancel()
		h.requestModelSave(saveCtx, r)
		pause := firstModelSaveRetryInterval
		if dir, _ := h.findNewestSavedModel(r.Number); dir != "" {
			pause = max(minModelSaveInterval, pauseToSaveDurationRatio*time.Since(began))
		}
		hosted.nextModelSaveUnixMillis.Store(time.Now().Add(pause).UnixMilli())
	})
}

// findRunForModel returns the run of the request if the caller may have its model: its owner at any
// time, and a site that took part once the run has finished.
func (c *apiCall) findRunForModel() (service.Run, error) {
	r, err := c.findRun()
	switch {
	case err != nil || !r.HasParticipant(c.caller):
		return c.findAccessibleRun()
	case !r.State.IsFinished():
		return r, newNotFoundError("a site can fetch the model only after the run has finished")
	}
	return r, nil
}

// handleSaveModel brings this server's saved model of a run up to date, and describes it.
func (s *server) handleSaveModel(c *apiCall) (any, error) {
	r, err := c.findRunForModel()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.Context(), modelSaveTimeout)
	defer cancel()
	if r.State.IsActive() {
		s.requestModelSave(ctx, &r)
	}
	dir, summary := s.findNewestSavedModel(r.Number)
	for r.State.IsFinished() && dir != s.recordFolderOf(r.Number) && ctx.Err() == nil { // a node saves while it shuts down
		isAlive := keeper.MayBeAlive(s.Dir, r.Number)
		if dir, summary = s.findNewestSavedModel(r.Number); !isAlive {
			break
		}
		time.Sleep(exitPollInterval)
	}
	if dir == "" {
		return nil, errNoModel
	}
	return service.SavedModel{
		Version: summary.Versions, Seconds: summary.VirtualSeconds, Sim: summary.Kind == "sim",
		Rounds: int(summary.Updates.Committed) / max(1, summary.Clients), Steps: summary.Steps,
	}, nil
}

var errNoModel = httpError{http.StatusNotFound, errors.New("no server has a model of this run")}

// openModelAndSummary opens the model and the summary of this server's newest result of a run.
func (s *server) openModelAndSummary(run uint64) (model, summary *os.File, err error) {
	for range 3 { // the node may replace its interim result at any moment
		dir, _ := s.findNewestSavedModel(run)
		if dir == "" {
			break
		}
		if model, err = os.Open(filepath.Join(dir, record.ResultFiles[0])); err == nil {
			if summary, err = os.Open(filepath.Join(dir, record.ResultFiles[1])); err == nil {
				return model, summary, nil
			}
			model.Close()
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
	}
	return nil, nil, errNoModel
}

// handleDownloadModel sends only the model of a run. The rest of the record describes other sites.
func (s *server) handleDownloadModel(c *apiCall) (any, error) {
	r, err := c.findRunForModel()
	if err != nil {
		return nil, err
	}
	model, summary, err := s.openModelAndSummary(r.Number)
	if err != nil {
		return nil, err
	}
	defer model.Close()
	summary.Close()
	c.setTimeout(transferTimeout)
	return c.stream(func(w io.Writer) error { _, err := io.Copy(w, model); return err })
}

// addResultToTar archives the newest model of a run and its summary, if there are any.
func (s *server) addResultToTar(out *tar.Writer, run uint64) error {
	model, summary, err := s.openModelAndSummary(run)
	if errors.Is(err, errNoModel) {
		return nil
	} else if err != nil {
		return err
	}
	defer model.Close()
	defer summary.Close()
	err = addFileToTar(out, record.ResultFiles[0], model)
	if err != nil || s.isLocal && filepath.Dir(summary.Name()) != s.recordFolderOf(run) {
		return err // the folder of an interrupted weir up has no summary, and can be resumed as it is
	}
	return addFileToTar(out, record.ResultFiles[1], summary)
}

// primaryMetric returns the newest value of a run's main metric, or the zero Metric.
func primaryMetric(s *record.Summary) service.Metric {
	if names := s.Headlines(); len(names) > 0 {
		if value := s.Metrics[names[0]].Final; !math.IsNaN(value) && !math.IsInf(value, 0) {
			return service.Metric{Name: names[0], Value: value}
		}
	}
	return service.Metric{}
}
