package server

import (
	"errors"
	"os"
	"path/filepath"

	"weir/internal/ending"
	"weir/internal/supervise"
	"weir/record"
	"weir/service"
	"weir/service/bundle"
	"weir/service/keeper"
	"weir/service/member"
)

// The local service has no sites. The process of a run is weir up or weir sim, with the environment
// of the shell that submitted it.

// reconcileLocalRun keeps the single process of a local run running, and returns the run's status.
func (h *runHost) reconcileLocalRun(r *service.Run, p *keeper.Process) (a service.Answer) {
	stopping := r.State == service.Stopping
	if p.Alive {
		if stopping {
			p.Stop()
		}
		return a
	}
	if a = readLocalOutcome(p, stopping); a.Say != "" {
		_, newest := h.findNewestSavedModel(r.Number) // an interrupted run has only an interim summary
		a.Metric = primaryMetric(&newest)
		return a
	}
	job := keeper.Job{Build: keeper.Build} // no other machine has a part in the run, and its trainer imports the upgraded package
	_, err := h.ensureBundleUnpacked(r, p.Dir)
	if err == nil {
		job.Args, job.Env, err = prepareLocalCommand(p.Dir)
	}
	if err == nil {
		err = p.EnsureRunning(job)
	}
	if supervise.IsDiskFull(err) {
		a = service.Answer{Say: service.StatusPaused, Why: service.DiskFullReason}
	} else if err != nil {
		a = service.Answer{Say: service.StatusFinished, State: service.Failed, Why: err.Error()}
	}
	return a
}

// readLocalOutcome returns the status of a run whose process has exited; empty if it can resume.
func readLocalOutcome(p *keeper.Process, stopping bool) service.Answer {
	s, ended, summaryErr := record.ReadSummary(p.Dir)
	ended = ended && s.StoppedBy != ending.Interrupt
	_, reportErr := os.Stat(filepath.Join(p.Dir, record.ReportFile))
	switch {
	case summaryErr != nil:
		return service.Answer{Say: service.StatusFinished, State: service.Failed, Why: summaryErr.Error()}
	case ended && reportErr != nil && !p.Exited && !stopping: // the process was killed while collecting the record
	case ended:
		return runStatusFromSummary(&s)
	case stopping:
		return service.Answer{Say: service.StatusFinished, State: service.Stopped}
	case p.Exited:
		return service.Answer{Say: service.StatusFinished, State: service.Failed, Why: keeper.LastLogLine(p.LogPath())}
	}
	return service.Answer{}
}

// prepareLocalCommand returns the arguments and environment that start or resume the run in dir.
// For a fresh start it first removes the leftovers of an earlier attempt.
func prepareLocalCommand(dir string) (args, env []string, err error) {
	order, err := bundle.ReadLaunchOptions(filepath.Join(dir, member.BundleFolder))
	if err != nil {
		return nil, nil, err
	}
	args = []string{"up", "--data", order.Data}
	if order.Sim {
		args[0] = "sim"
	}
	for _, made := range []string{"nodes", "checkpoint.bin", "summary.json"} {
		if _, err := os.Stat(filepath.Join(dir, made)); err == nil {
			return append(args, "--resume", dir), order.Env, nil
		}
	}
	entries, err := os.ReadDir(dir) // leftovers of a process that was killed before the run started
	for _, e := range entries {
		if name := e.Name(); name != member.BundleFolder && name != keeper.LogsFolder && name[0] != '.' {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
		}
	}
	return append(args, filepath.Join(dir, member.BundleFolder, record.ConfigFile), "--out", dir), order.Env, err
}

// removeSecrets deletes the stored environment variables of finished runs, which may hold secrets.
// It does so once for each view.
func (h *runHost) removeSecrets(v *service.View) {
	state := h.currentState()
	if h.secretsRemovedRevision == v.Revision || state.Revision < v.Revision {
		return
	}
	h.secretsRemovedRevision = v.Revision
	entries, _ := os.ReadDir(filepath.Join(h.Dir, bundlesFolder)) //nolint:errcheck // the folder may not exist yet
	for _, e := range entries {
		if r, _ := state.FindRunByBundle(e.Name()); r.State.IsFinished() {
			order := filepath.Join(keeper.RunFolder(h.Dir, r.Number), member.BundleFolder, bundle.LaunchOptionsFile)
			os.Remove(order)                  //nolint:errcheck // missing if the run never started
			os.Remove(h.bundlePath(r.Bundle)) //nolint:errcheck // retried with the next view
		}
	}
}
