package runfolder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/flower"
	"weir/cli/local"
	"weir/config"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/internal/semantics"
	"weir/internal/sourcecode"
	"weir/internal/supervise"
	"weir/ledger"
	"weir/record"
	"weir/report"
	"weir/simulate"
	"weir/trainer"
)

// Simulate runs the simulation and completes its folder. It returns the record even with a
// *simulate.DivergedError or context.Canceled; with any other error the record is nil.
func (j *Run) Simulate(ctx context.Context, opt simulate.Options) (*record.Loaded, simulate.Result, error) {
	defer j.folderLock.Close() //nolint:errcheck // the lock is also released when the process exits
	ctx, end := j.folderLock.WithStopRequest(ctx)
	defer end()
	warn := opt.Warn
	opt.Warn = func(err error) {
		var f finding.Finding
		if isRepeated := errors.As(err, &f) && !j.Shown.Add(f); warn != nil && !isRepeated {
			warn(err)
		}
	}
	opt.Machine.Logs, opt.Machine.Warn = filepath.Join(j.Dir, "trainers"), opt.Warn
	opt.Rows, opt.Sync, opt.Keep, opt.CopyBest = j.Record, j.Record.Sync, j.Record.Keep, j.Record.CopyBest
	opt.Checkpoint, opt.Resume = j.checkpointPath(), j.resumed
	if s, _, err := record.ReadSummary(j.Dir); err == nil {
		opt.ReadmitsClients = s.StoppedBy == ending.Error && semantics.Has(j.Config.Rules(), semantics.ResumedFailures)
		opt.ExtendsScripts = s.StoppedBy == ledger.StoppedByScripts
		if config.IsStopCondition(s.StoppedBy) || opt.ExtendsScripts {
			opt.EarlierStop, opt.EarlierRecord = &j.storedStop, j.Dir
		}
	}
	opt.KeepsEnd = j.keepsFinalCheckpoint
	notify := func(line string) { opt.Warn(errors.New(line)) }
	code := measureCode(ctx, j.Dir, j.resumed, j.Config, j.CallerCode)
	if j.resumed {
		opt.Resumed = j.newResumeHook(code, notify)
	} else if err := recordFirstCode(j.Dir, code); err != nil {
		return nil, simulate.Result{}, j.discardUnstartedRun(err)
	}
	if !j.Config.Privacy.Enabled() {
		opt.Code = code.Digest
	}
	var loaded *record.Loaded
	var finish error
	app := flower.Run{IsResumed: j.resumed, IsSimulated: true, Print: opt.Machine.Print}
	if !j.InSweep {
		app.Notify = notify
	}
	if j.FlowerServer, finish = flower.OpenServer(j.Config, app); finish != nil {
		return nil, simulate.Result{}, j.discardUnstartedRun(finish)
	}
	opt.Machine.Env = append(j.FlowerServer.Environment(), opt.Machine.Env...)
	if j.InSweep { // a sweep skips the code after training
		defer j.FlowerServer.Close()
	}
	modules := NewModuleList(j.Config, j.CallerCode)
	defer modules.Remove()
	opt.Machine.Env = append(opt.Machine.Env, sourcecode.ModuleListVariable+"="+modules.Path)
	opt.Export = filepath.Join(j.Dir, record.ExportFolder)
	opt.Ended = func(result simulate.Result, _ error) {
		// Both must precede the summary, which marks the folder as complete.
		written := errors.Join(writeClientStates(j.Dir, result.States), modules.AmendCode(j.Dir, j.resumed))
		loaded, finish = report.Finish(j.Record, result.Summary, result.Model)
		finish = cmp.Or(finish, written)
	}
	result, err := simulate.Run(ctx, j.Config, opt)
	if result.Summary.Kind == "" { // the run did not start or resume
		return nil, result, j.discardUnstartedRun(err)
	}
	if finish == nil && len(result.Summary.Findings) > len(loaded.Summary.Findings) { // from the code after the scripts' loops
		if finish = record.AddLateFindings(j.Dir, result.Summary.Findings); finish == nil {
			loaded, finish = local.WriteReport(j.Dir)
		}
	}
	var diverged *simulate.DivergedError
	interrupted := errors.Is(err, context.Canceled)
	finish = cmp.Or(finish, record.CopyModelCompanions(j.Dir))
	SettleModelBackup(j.Dir, err == nil && finish == nil, notify)
	hasSameBatches := slices.ContainsFunc(result.Summary.Findings, func(f finding.Finding) bool { return f.Kind == finding.SameBatches })
	if errors.Is(err, trainer.ErrTrainingLost) || err != nil && hasSameBatches { // such a run cannot be resumed
		return nil, result, errors.New(err.Error() + "\n  its record is in " + j.Dir) // unwrapped, for exit status 1
	}
	if failed := err != nil && !interrupted && !errors.As(err, &diverged); failed || finish != nil {
		if !failed {
			err = finish
		}
		return nil, result, fmt.Errorf("%w\n  its record so far is in %s%s; %s", err, j.Dir, diskFullHint(err), j.ResumeHint(result.Saved))
	}
	// Delete a checkpoint that cannot be resumed, or that is too costly to keep.
	if diverged != nil || !interrupted && !j.keepsFinalCheckpoint(fileSize(j.checkpointPath())) {
		if err := os.Remove(j.checkpointPath()); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, result, err
		}
		trainer.RemoveKeptFiles(opt.Machine.Logs)
	}
	return loaded, result, err
}

func (j *Run) keepsFinalCheckpoint(bytes int64) bool {
	return !j.InSweep && bytes <= local.MaxKeptCheckpointBytes
}

// newResumeHook returns the function that prepares the folder once the checkpoint has been restored.
func (j *Run) newResumeHook(code record.Revision, notify func(string)) func(version uint64) error {
	stoppedBy, _ := record.StoppedBy(j.Dir) // already read without error by checkResumable
	return func(version uint64) error {
		if stoppedBy != "" {
			if err := record.BackUpModel(j.Dir); err != nil {
				return err
			}
		}
		if j.rateNotice != "" {
			notify(j.rateNotice)
		}
		code.AfterVersion = version
		return recordResumedCode(j.Dir, code, notify)
	}
}

// SettleModelBackup removes the backup of an extended run that has finished, and names that of any other.
func SettleModelBackup(dir string, hasFinished bool, notify func(string)) {
	if hasFinished {
		os.Remove(filepath.Join(dir, record.ModelBackupFile)) //nolint:errcheck // most runs have none
	} else if PathExists(dir, record.ModelBackupFile) {
		notify("the model with which the run had finished is kept as " + filepath.Join(dir, record.ModelBackupFile))
	}
}

// ListNewWarnings returns the warnings of a summary that were not shown during the run, and those without which
// its metrics would mislead.
func ListNewWarnings(s *record.Summary, shown *finding.Shown) (warnings []string) {
	for _, f := range s.ListFindings() {
		if shown.Add(f) || f.Kind == finding.MetricsDiffer {
			warnings = append(warnings, display.FormatFinding(f))
		}
	}
	return warnings
}

// writeClientStates writes the client states that belong to the final model.
func writeClientStates(dir string, states [][]byte) error {
	for i, state := range states {
		if state != nil {
			if err := record.WriteState(dir, uint32(i), state); err != nil {
				return err
			}
		}
	}
	return nil
}

// CheckpointFile is the name of a simulation's checkpoint in its folder.
const CheckpointFile = "checkpoint.bin"

// fileSize returns the size of a file in bytes, or 0 if it does not exist.
func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// checkpointPath returns the path of the simulation's checkpoint.
func (j *Run) checkpointPath() string { return filepath.Join(j.Dir, CheckpointFile) }

// ResumeHint returns a hint on how to continue an unfinished simulation.
func (j *Run) ResumeHint(saved bool) string {
	if j.Config.Problem.IsDDP() {
		return "repeat weir run, so that the script resumes from its own checkpoint"
	}
	if saved {
		return "go on with: weir sim --resume " + display.ShellQuote(j.Dir) + j.DataFlag
	}
	return "it has no checkpoint: restart it with: " + display.FormatCommand("sim", filepath.Join(j.Dir, "config.yaml"), nil) + j.DataFlag
}

// diskFullHint returns a hint if err is caused by a full disk or quota, or else "".
func diskFullHint(err error) string {
	if supervise.IsDiskFull(err) {
		return ": make room there"
	}
	return ""
}

// discardUnstartedRun closes the record of a run that did not start, and removes its files. A run
// that could not be resumed is left unchanged.
func (j *Run) discardUnstartedRun(err error) error {
	if !j.resumed {
		os.Remove(filepath.Join(j.Dir, DigestsFile)) //nolint:errcheck // the file may not exist
		return errors.Join(err, j.Record.Abandon(), j.folderLock.Remove())
	}
	by, _ := record.StoppedBy(j.Dir) // already read without error by checkResumable
	s, _, _ := record.ReadSummary(j.Dir)
	switch nothing := errors.Is(err, simulate.ErrNothingToResume); {
	case nothing && s.Kind == "cluster":
		err = RefuseFetchedRun(j.Dir)
	case nothing && by != "":
		err = console.Usagef("--resume %s: the run has no checkpoint (sweeps, very large runs and older releases keep none): begin again with: %s",
			j.Dir, j.RerunCommand+j.DataFlag)
	case nothing && s.StoppedBy == ending.Error:
		err = console.Usagef("--resume %s: the run failed before its first checkpoint: correct the error in its summary.json, and begin again with: %s",
			j.Dir, j.RerunCommand+j.DataFlag)
	case nothing:
		err = console.Usagef("--resume %s: the run was killed before its first checkpoint (checkpoint.every: %v): begin again with: weir sim %s",
			j.Dir, j.Config.Checkpoint.Every.Time, filepath.Join(j.Dir, "config.yaml"))
	}
	return errors.Join(err, j.Record.Close())
}

// RefuseFetchedRun returns an error for --resume if a folder without a cluster's state has a cluster's record.
func RefuseFetchedRun(dir string) error {
	if s, _, _ := record.ReadSummary(dir); s.Kind != "cluster" {
		return nil
	}
	return console.Usagef("--resume %s: the run's state is on its cluster: continue it there, "+
		"for a launch with weir launch update LAUNCH --set KEY=VALUE, or begin a new run from its model with problem.start", dir)
}
