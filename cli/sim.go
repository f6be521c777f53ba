package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"weir/cli/console"
	"weir/cli/local"
	"weir/config"
	"weir/internal/dirlock"
	"weir/internal/supervise"
	"weir/problem"
	"weir/problem/program"
	"weir/record"
	"weir/report"
	"weir/simulate"
	"weir/trainer"
)

type simCmd struct {
	Config string   `arg:"" optional:"" help:"The config of the run, a YAML file; the folder of a Flower app; or quickstart, which is built in."`
	Set    []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key, such as stop.versions=10. May be repeated."`
	Out    string   `placeholder:"DIR" help:"Folder for the run (default: runs/NAME-N, with the next free N)."`
	dataFlag
	Quiet  bool   `short:"q" help:"Print only the run's folder, and no progress."`
	JSON   bool   `name:"json" help:"Print the run's summary as JSON."`
	Resume string `placeholder:"DIR" help:"Resume the run in DIR; takes no CONFIG. A finished run needs a later stop condition, such as --set stop.versions=2000."`
	Attach []int  `hidden:"" help:"Descriptors of a socket and of shared memory: the program that started weir does the clients' work (trainer/PROTOCOL.md)."`
}

func (simCmd) Help() string {
	return `The clients' speed and network are simulated; the training is real. The run's folder gets
report.html, summary.json, versions.csv, updates.csv and the model. The same config and seed give the same model.

Ctrl-C stops a run cleanly, and --resume continues it. A run that was killed resumes from its last checkpoint
(checkpoint.every).

Examples:

  weir sim configs/quickstart.yaml
  weir sim configs/quickstart.yaml --set aggregate.kind=fedavg --set seed=2
  weir sim configs/fashion-fedfix.yaml --data datasets --out runs/first
  weir sim --resume runs/first
  weir sim --resume runs/first --set stop.versions=2000`
}

// Run simulates one config.
func (c *simCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Resume != "" {
		if err := followMovedFiles(c.Resume, c.Data, term.Err); err != nil {
			return err
		}
	}
	j, err := c.openRun()
	if err != nil {
		return err
	}
	j.rerunCommand, j.dataFlag = formatCommand("sim", cmp.Or(c.Config, filepath.Join(j.dir, "config.yaml")), c.Set), c.formatDataFlag()
	printWarnings(term, j.cfg)
	p := newProgressDisplay(term.Err, j.cfg, c.Quiet)
	p.printPolicy(j.cfg)
	defer func() { j.flowerServer.close() }()
	live := newLiveReportPage(j.runRecord, p)
	loaded, result, err := j.simulate(ctx, simulate.Options{
		Machine: problem.Machine{Data: c.Data, Attached: c.Attach, Print: p.printLine},
		Opened:  func(d *problem.Description) { p.printDataSummary(d.Source()) },
		Progress: func(at simulate.Progress) {
			p.showVersion(at)
			live.refresh()
		},
		Warn: func(err error) { p.printNotice(err.Error()) },
	})
	p.clearLine()
	if loaded == nil {
		return err
	}
	if c.Resume != "" { // the stored config already includes the overrides
		j.rerunCommand = formatCommand("sim", filepath.Join(j.dir, "config.yaml"), nil)
	}
	if err := j.printSummary(term, loaded, c.Quiet, c.JSON); err != nil {
		return err
	}
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintf(term.Err, "weir: interrupted after version %d; %s\n", result.Summary.Versions, j.resumeHint(result.Saved))
		return errAlreadyReported
	case err != nil:
		fmt.Fprintf(term.Err, "weir: %v; its record is in %s\n", err, j.dir)
		return errAlreadyReported
	}
	return j.runFlowerPostTraining(ctx, term)
}

// simulate runs the simulation and completes its folder. It returns the record even with a
// *simulate.DivergedError or context.Canceled; with any other error the record is nil.
func (j *folderRun) simulate(ctx context.Context, opt simulate.Options) (*record.Loaded, simulate.Result, error) {
	defer j.folderLock.Close() //nolint:errcheck // the lock is also released when the process exits
	ctx, end := j.folderLock.WithStopRequest(ctx)
	defer end()
	opt.Machine.Logs, opt.Machine.Warn = filepath.Join(j.dir, "trainers"), opt.Warn
	opt.Rows, opt.Sync, opt.Keep = j.runRecord, j.runRecord.Sync, j.runRecord.Keep
	opt.Checkpoint, opt.Resume = j.checkpointPath(), j.resumed
	var loaded *record.Loaded
	var finish error
	app := flowerRun{isResumed: j.resumed, isSimulated: true, print: opt.Machine.Print}
	if opt.Warn != nil && !j.inSweep {
		app.notify = func(line string) { opt.Warn(errors.New(line)) }
	}
	if j.flowerServer, finish = openFlowerServer(j.cfg, app); finish != nil {
		return nil, simulate.Result{}, j.discardUnstartedRun(finish)
	}
	if opt.Machine.Env = j.flowerServer.environment(); j.inSweep { // a sweep skips the code after training
		defer j.flowerServer.close()
	}
	opt.Export = filepath.Join(j.dir, record.ExportFolder)
	opt.Ended = func(result simulate.Result, _ error) {
		states := writeClientStates(j.dir, result.States) // must precede the summary, which marks the folder as complete
		loaded, finish = report.Finish(j.runRecord, result.Summary, result.Model)
		finish = cmp.Or(finish, states)
	}
	result, err := simulate.Run(ctx, j.cfg, opt)
	if result.Summary.Kind == "" { // the run did not start or resume
		return nil, result, j.discardUnstartedRun(err)
	}
	var diverged *simulate.DivergedError
	interrupted := errors.Is(err, context.Canceled)
	finish = cmp.Or(finish, record.CopyModelCompanions(j.dir))
	if errors.Is(err, trainer.ErrTrainingLost) { // the run cannot be resumed: its clients have finished
		return nil, result, errors.New(err.Error() + "\n  its record is in " + j.dir) // unwrapped, for exit status 1
	}
	if failed := err != nil && !interrupted && !errors.As(err, &diverged); failed || finish != nil {
		if !failed {
			err = finish
		}
		return nil, result, fmt.Errorf("%w\n  its record so far is in %s%s; %s", err, j.dir, diskFullHint(err), j.resumeHint(result.Saved))
	}
	// Delete a checkpoint that cannot be resumed, or that is too costly to keep.
	if diverged != nil || !interrupted && (j.inSweep || fileSize(j.checkpointPath()) > local.MaxKeptCheckpointBytes) {
		if err := os.Remove(j.checkpointPath()); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, result, err
		}
		trainer.RemoveKeptFiles(opt.Machine.Logs)
	}
	return loaded, result, err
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

const checkpointFile = "checkpoint.bin"

// fileSize returns the size of a file in bytes, or 0 if it does not exist.
func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// checkpointPath returns the path of the simulation's checkpoint.
func (j *folderRun) checkpointPath() string { return filepath.Join(j.dir, checkpointFile) }

// resumeHint returns a hint on how to continue an unfinished simulation.
func (j *folderRun) resumeHint(saved bool) string {
	if saved {
		return "go on with: weir sim --resume " + shellQuote(j.dir) + j.dataFlag
	}
	return "it has no checkpoint: restart it with: " + formatCommand("sim", filepath.Join(j.dir, "config.yaml"), nil) + j.dataFlag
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
func (j *folderRun) discardUnstartedRun(err error) error {
	if !j.resumed {
		os.Remove(filepath.Join(j.dir, digestsFile)) //nolint:errcheck // the file may not exist
		return errors.Join(err, j.runRecord.Abandon(), j.folderLock.Remove())
	}
	by, _ := record.StoppedBy(j.dir) // already read without error by checkResumable
	s, _, _ := record.ReadSummary(j.dir)
	switch nothing := errors.Is(err, simulate.ErrNothingToResume); {
	case nothing && by != "":
		err = console.Usagef("--resume %s: the run has no checkpoint (sweeps, very large runs and older releases keep none): begin again with: %s",
			j.dir, j.rerunCommand+j.dataFlag)
	case nothing && s.StoppedBy == "error":
		err = console.Usagef("--resume %s: the run failed before its first checkpoint: correct the error in its summary.json, and begin again with: %s",
			j.dir, j.rerunCommand+j.dataFlag)
	case nothing:
		err = console.Usagef("--resume %s: the run was killed before its first checkpoint (checkpoint.every: %v): begin again with: weir sim %s",
			j.dir, j.cfg.Checkpoint.Every.Time, filepath.Join(j.dir, "config.yaml"))
	}
	return errors.Join(err, j.runRecord.Close())
}

// openRun loads the config and prepares the run's folder, for a new or a resumed run.
func (c *simCmd) openRun() (*folderRun, error) {
	if c.Resume != "" {
		return c.reopenRun()
	}
	if c.Config == "" {
		return nil, console.Usagef("which config? Try: weir sim quickstart")
	}
	cfg, err := c.loadNewConfig()
	if err != nil {
		return nil, err
	}
	folder, err := createRunFolder(c.Out, runsFolder, cfg.Name)
	if err != nil {
		return nil, err
	}
	return beginRun(cfg, folder)
}

// loadNewConfig loads the config of a new run. A trainer that has started weir is that run's problem.
func (c *simCmd) loadNewConfig() (config.Config, error) {
	isProgram := func(cfg config.Config) bool { _, is := cfg.Problem.Config.(program.Config); return is }
	cfg, err := loadConfig(c.Config, c.Set)
	if _, unreadable := config.ReadFile(c.Config); len(c.Attach) == 0 || unreadable != nil || err == nil && isProgram(cfg) {
		return cfg, err
	}
	if cfg, err = config.LoadOver([]string{"problem.kind=program"}, c.Config, c.Set); err == nil && !isProgram(cfg) {
		err = cfg.Fault("problem.kind", "would not train the trainer that weir.simulate was given: remove the section problem")
	}
	return cfg, err
}

// beginRun creates the record of a new run in its folder.
func beginRun(cfg config.Config, folder *dirlock.Folder) (*folderRun, error) {
	rec, err := record.Create(folder.Dir, cfg.WrittenForSimulation())
	if errors.Is(err, record.ErrHoldsRun) {
		err = console.Usagef("%v", err)
	}
	if err != nil {
		return nil, errors.Join(err, folder.Remove())
	}
	if err := (fileDigests{}).save(folder.Dir, cfg); err != nil {
		return nil, errors.Join(err, rec.Abandon(), folder.Remove())
	}
	return &folderRun{cfg: cfg, dir: folder.Dir, folderLock: folder, runRecord: rec}, nil
}

// reopenRun resumes a run with its stored config. Only the stop conditions may change, since any
// other change would make it a different run.
func (c *simCmd) reopenRun() (*folderRun, error) {
	if c.Config != "" || c.Out != "" {
		return nil, console.Usagef("--resume continues a run with its own config: leave out CONFIG and --out")
	}
	if err := checkResumeOverrides(c.Set); err != nil {
		return nil, err
	}
	return resumeRun(c.Resume, c.Set)
}

// checkResumeOverrides rejects overrides other than stop conditions.
func checkResumeOverrides(sets []string) error {
	for _, set := range sets {
		if key, _, _ := strings.Cut(set, "="); !strings.HasPrefix(key, "stop.") {
			return console.Usagef("--set %s: would make it another run: --resume takes stop.versions, stop.time, stop.target and stop.patience, or stop.rounds", set)
		}
	}
	return nil
}

// resumeRun reopens the record of a simulation. The overrides change its stop conditions.
func resumeRun(dir string, sets []string) (*folderRun, error) {
	path := filepath.Join(dir, "config.yaml")
	cfg, err := config.LoadRun(path, sets)
	if err != nil {
		return nil, err
	}
	if record.OnCluster(dir) {
		return nil, console.Usagef("--resume %s: this is the run of a cluster: weir up --resume %s", dir, dir)
	}
	folder, err := lockFolderForResume(dir, cfg, sets)
	if err != nil {
		return nil, err
	}
	rec, err := record.Reopen(dir)
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	if len(sets) > 0 {
		rec.Config = cfg.WrittenForSimulation()
	}
	return &folderRun{cfg: cfg, dir: dir, folderLock: folder, runRecord: rec, resumed: true}, nil
}
