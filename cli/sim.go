package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"weir/config"
	"weir/internal/dirlock"
	"weir/problem"
	"weir/record"
	"weir/report"
	"weir/simulate"
)

type simCmd struct {
	Config string   `arg:"" optional:"" help:"The config of the run, a YAML file; or quickstart, which is built in."`
	Set    []string `sep:"none" placeholder:"KEY=VALUE" help:"Change one key of the config, such as stop.versions=10. May be repeated."`
	Out    string   `placeholder:"DIR" help:"Folder for the run (default: runs/NAME-N, with the next free N)."`
	dataFolder
	Quiet  bool   `short:"q" help:"Print only the run's folder, and no progress."`
	JSON   bool   `name:"json" help:"Print the run's summary as JSON."`
	Resume string `placeholder:"DIR" help:"Continue the run in DIR; takes no CONFIG. One that is over needs a later end, such as --set stop.versions=2000."`
	Attach []int  `hidden:"" help:"Descriptors of a socket and of shared memory: the program that started weir does the clients' work (trainer/PROTOCOL.md)."`
}

func (simCmd) Help() string {
	return `The clients' speed and network are simulated; the training is real. The run's folder gets
report.html, summary.json, versions.csv, updates.csv and the model. The same config and seed give the same model.

Ctrl-C ends a run cleanly, and --resume continues it. A run that was killed continues from its last checkpoint
(checkpoint.every).

Examples:

  weir sim configs/quickstart.yaml
  weir sim configs/quickstart.yaml --set aggregate.kind=fedavg --set seed=2
  weir sim configs/fashion-fedfix.yaml --data datasets --out runs/first
  weir sim --resume runs/first
  weir sim --resume runs/first --set stop.versions=2000`
}

// Run simulates one config.
func (c *simCmd) Run(ctx context.Context, term terminal) error {
	j, err := c.open()
	if err != nil {
		return err
	}
	j.command, j.data = repeat("sim", cmp.Or(c.Config, filepath.Join(j.dir, "config.yaml")), c.Set), c.again()
	warn(term, j.cfg)
	p := newProgress(term.err, j.cfg, c.Quiet)
	p.policy(j.cfg)
	live := newLivePage(j.rec, p)
	loaded, result, err := j.simulate(ctx, simulate.Options{
		Machine: problem.Machine{Data: c.Data, Attached: c.Attach, Print: p.printed},
		Opened:  func(d *problem.Description) { p.data(d.Source()) },
		Progress: func(at simulate.Progress) {
			p.show(at)
			live.renew()
		},
		Warn: func(err error) { p.note(err.Error()) },
	})
	p.done()
	if loaded == nil {
		return err
	}
	if c.Resume != "" { // its config has the settings
		j.command = repeat("sim", filepath.Join(j.dir, "config.yaml"), nil)
	}
	if err := j.tell(term, loaded, c.Quiet, c.JSON); err != nil {
		return err
	}
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintf(term.err, "weir: interrupted after version %d; %s\n", result.Summary.Versions, j.goOn(result.Saved))
		return errSilent
	case err != nil:
		fmt.Fprintf(term.err, "weir: %v; its record is in %s\n", err, j.dir)
		return errSilent
	}
	return nil
}

// simulate runs a job and completes its folder. It returns the run also with a
// *simulate.DivergedError and with context.Canceled; after any other error there is none.
func (j *job) simulate(ctx context.Context, opt simulate.Options) (*record.Loaded, simulate.Result, error) {
	defer j.folder.Close() //nolint:errcheck // the end of the process releases it too
	ctx, end := j.folder.Until(ctx)
	defer end()
	opt.Machine.Logs, opt.Machine.Warn = filepath.Join(j.dir, "trainers"), opt.Warn
	opt.Rows, opt.Sync, opt.Keep = j.rec, j.rec.Sync, j.rec.Keep
	opt.Checkpoint, opt.Resume = j.checkpoint(), j.resumed
	result, err := simulate.Run(ctx, j.cfg, opt)
	if result.Summary.Kind == "" { // the run did not start or resume
		return nil, result, j.abandon(err)
	}
	var diverged *simulate.DivergedError
	interrupted := errors.Is(err, context.Canceled)
	states := keepStates(j.dir, result.States) // before the summary, which says that the folder is complete
	loaded, finish := report.Finish(j.rec, result.Summary, result.Model)
	finish = cmp.Or(finish, states)
	if failed := err != nil && !interrupted && !errors.As(err, &diverged); failed || finish != nil {
		if !failed {
			err = finish
		}
		return nil, result, fmt.Errorf("%w\n  its record so far is in %s%s; %s", err, j.dir, room(err), j.goOn(result.Saved))
	}
	if diverged != nil || !interrupted && (j.sweeps || size(j.checkpoint()) > keptCheckpoint) { // nobody goes on with it
		if err := os.Remove(j.checkpoint()); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, result, err
		}
	}
	return loaded, result, err
}

// keepStates writes the clients' states of the final model.
func keepStates(dir string, states [][]byte) error {
	for i, state := range states {
		if state != nil {
			if err := record.WriteState(dir, uint32(i), state); err != nil {
				return err
			}
		}
	}
	return nil
}

const (
	checkpointFile = "checkpoint.bin"
	keptCheckpoint = 1 << 30 // bytes, at most, of that of a finished run
)

// size is that of a file, and 0 if there is none.
func size(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// checkpoint returns the path of the simulation's checkpoint.
func (j *job) checkpoint() string { return filepath.Join(j.dir, checkpointFile) }

// goOn returns a hint on how to continue an unfinished simulation.
func (j *job) goOn(saved bool) string {
	if saved {
		return "go on with: weir sim --resume " + quoted(j.dir) + j.data
	}
	return "it has no checkpoint: begin again with: " + repeat("sim", filepath.Join(j.dir, "config.yaml"), nil) + j.data
}

// room returns a hint for a full disk.
func room(err error) string {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return ": make room there"
	}
	return ""
}

// abandon closes the record of a run that did not start, and removes its files. A run that could
// not be resumed stays as it is.
func (j *job) abandon(err error) error {
	if !j.resumed {
		os.Remove(filepath.Join(j.dir, digestsFile)) //nolint:errcheck // it may not be there
		return errors.Join(err, j.rec.Abandon(), j.folder.Remove())
	}
	by, _ := record.StoppedBy(j.dir) // it was read before
	s, _, _ := record.ReadSummary(j.dir)
	switch nothing := errors.Is(err, simulate.ErrNothingToResume); {
	case nothing && by != "":
		err = usage("--resume %s: the run has no checkpoint, as those that an earlier weir or a sweep ended, and very large ones: begin again with: %s",
			j.dir, j.command+j.data)
	case nothing && s.StoppedBy == "error":
		err = usage("--resume %s: the run failed before its first checkpoint: correct the error in its summary.json, and begin again with: %s",
			j.dir, j.command+j.data)
	case nothing:
		err = usage("--resume %s: the run was killed before its first checkpoint (checkpoint.every: %v): begin again with: weir sim %s",
			j.dir, j.cfg.Checkpoint.Every.Time, filepath.Join(j.dir, "config.yaml"))
	}
	return errors.Join(err, j.rec.Close())
}

// open reads the config and prepares the run's folder.
func (c *simCmd) open() (*job, error) {
	if c.Resume != "" {
		return c.reopen()
	}
	if c.Config == "" {
		return nil, usage("which config? Try: weir sim quickstart")
	}
	cfg, err := config.Load(c.Config, c.Set)
	if err != nil {
		return nil, err
	}
	folder, err := newFolder(c.Out, runsFolder, cfg.Name)
	if err != nil {
		return nil, err
	}
	return begin(cfg, folder)
}

// begin begins the record of a new run in its folder.
func begin(cfg config.Config, folder *dirlock.Folder) (*job, error) {
	rec, err := record.Create(folder.Dir, cfg.Written())
	if errors.Is(err, record.ErrHoldsRun) {
		err = usage("%v", err)
	}
	if err != nil {
		return nil, errors.Join(err, folder.Remove())
	}
	if err := (digests{}).save(folder.Dir, cfg); err != nil {
		return nil, errors.Join(err, rec.Abandon(), folder.Remove())
	}
	return &job{cfg: cfg, dir: folder.Dir, folder: folder, rec: rec}, nil
}

// reopen resumes a run with its own config, in which only the end may change: else it would be
// another run.
func (c *simCmd) reopen() (*job, error) {
	if c.Config != "" || c.Out != "" {
		return nil, usage("--resume continues a run with its own config: leave out CONFIG and --out")
	}
	if err := checkResumeSets(c.Set); err != nil {
		return nil, err
	}
	return resume(c.Resume, c.Set)
}

// checkResumeSets refuses settings of a resumed run that are not stop conditions.
func checkResumeSets(sets []string) error {
	for _, set := range sets {
		if key, _, _ := strings.Cut(set, "="); !strings.HasPrefix(key, "stop.") {
			return usage("--set %s: would make it another run: --resume takes stop.versions, stop.time, stop.target and stop.patience", set)
		}
	}
	return nil
}

// resume reopens the record of a simulation. Sets change what ends it.
func resume(dir string, sets []string) (*job, error) {
	path := filepath.Join(dir, "config.yaml")
	cfg, err := config.LoadRun(path, sets)
	if err != nil {
		return nil, err
	}
	if record.OnCluster(dir) {
		return nil, usage("--resume %s: this is the run of a cluster: weir up --resume %s", dir, dir)
	}
	folder, err := reopenFolder(dir, cfg, sets)
	if err != nil {
		return nil, err
	}
	rec, err := record.Reopen(dir)
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	if len(sets) > 0 {
		rec.Config = cfg.Written()
	}
	return &job{cfg: cfg, dir: dir, folder: folder, rec: rec, resumed: true}, nil
}
