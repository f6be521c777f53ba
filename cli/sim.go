package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"weir/cli/console"
	"weir/cli/internal/builtin"
	"weir/cli/internal/delivery"
	"weir/cli/internal/display"
	"weir/cli/internal/flower"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/problem"
	"weir/problem/program"
	"weir/simulate"
)

type simCmd struct {
	Config string   `arg:"" optional:"" builtin:"" help:"The config of the run, a YAML file; the folder of a Flower app (experimental); or a built-in name, such as quickstart."`
	Set    []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key, such as stop.versions=10. May be repeated."`
	Out    string   `placeholder:"DIR" help:"Folder for the run (default: runs/NAME-N, with the next free N)."`
	dataFlag
	Quiet  bool   `short:"q" help:"Print only the run's folder, and no progress."`
	JSON   bool   `name:"json" help:"Print the run's summary as JSON."`
	Resume string `placeholder:"DIR" help:"Resume the run in DIR; takes no CONFIG. A finished run needs a later stop condition, such as --set stop.versions=2000. --set may also change local.lr."`
	Attach []int  `hidden:"" help:"Descriptors of a socket and of shared memory: the program that started weir does the clients' work (trainer/PROTOCOL.md)."`

	Code map[string]string `hidden:"" help:"Digests of what that program serves, by role: trainer, combine, select, and the values that they read."`

	showsOneScript bool // the terminal has only what the script of client 0 prints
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
  weir sim --resume runs/first --set stop.versions=2000 --set local.lr=0.01`
}

// Run simulates one config.
func (c *simCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Resume != "" {
		if err := runfolder.FollowMovedFiles(c.Resume, c.Data, term.Err); err != nil {
			return err
		}
	}
	j, err := c.openRun()
	if err != nil {
		return err
	}
	j.RerunCommand = display.FormatCommand("sim", cmp.Or(c.Config, filepath.Join(j.Dir, "config.yaml")), c.Set)
	if c.showsOneScript { // weir run deletes the file of the config
		j.RerunCommand = display.FormatCommand("sim", filepath.Join(j.Dir, "config.yaml"), nil)
	}
	j.DataFlag, j.CallerCode = c.formatDataFlag(), c.Code
	printWarnings(term, j.Config)
	p := display.NewProgress(term.Err, j.Config, c.Quiet)
	p.ShowsScript = c.showsOneScript
	p.PrintMethods(j.Config)
	defer func() { j.FlowerServer.Close() }()
	live := newLiveReportPage(j.Record, p)
	loaded, result, err := j.Simulate(ctx, simulate.Options{
		Machine: c.describeMachine(p),
		Opened: func(d *problem.Description) {
			p.PrintDataSummary(j.Config.DescribeData(d), d.Partition)
			p.PrintChoices(append(j.Config.DescribeRun().Choices, d.Choices...))
		},
		Progress: func(at simulate.Progress) {
			p.ShowVersion(at)
			live.refresh()
		},
		Warn: func(err error) { p.PrintNotice(err.Error()) },
	})
	p.ClearLine()
	if loaded == nil {
		return err
	}
	removePlaceholder(loaded)
	var scriptErr error
	var script delivery.Script
	if err == nil && j.Config.Problem.IsPrepared() {
		script = chooseSimulatedScript(j.Dir)
		if loaded, err = addDoubt(loaded, script); err != nil {
			return err
		}
		scriptErr = cmp.Or(setFirstStageAside(loaded), script.CheckStatus(j.Dir))
	}
	if c.Resume != "" { // the stored config already includes the overrides
		j.RerunCommand = display.FormatCommand("sim", filepath.Join(j.Dir, "config.yaml"), nil)
	}
	if err := printSummary(term, j, loaded, c.Quiet, c.JSON); err != nil {
		return err
	}
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintf(term.Err, "weir: interrupted after version %d; %s\n", result.Summary.Versions, j.ResumeHint(result.Saved))
		return errAlreadyReported
	case err != nil:
		fmt.Fprintf(term.Err, "weir: %v; its record is in %s\n", err, j.Dir)
		return errAlreadyReported
	}
	if scriptErr != nil {
		return scriptErr
	}
	return cmp.Or(flower.RunPostTraining(ctx, term, j.FlowerServer, j.Config, j.Dir), checkWholeResult(loaded, script))
}

// openRun loads the config and prepares the run's folder, for a new or a resumed run.
func (c *simCmd) openRun() (*runfolder.Run, error) {
	if c.Resume != "" {
		return c.reopenRun()
	}
	if c.Config == "" {
		return nil, console.Usagef("which config? Try: weir sim quickstart\n%s", builtin.DescribeConfigs())
	}
	cfg, err := c.loadNewConfig()
	if err != nil {
		return nil, err
	}
	folder, err := runfolder.Create(c.Out, runfolder.DefaultParent, cfg.Name)
	if err != nil {
		return nil, err
	}
	return runfolder.Begin(cfg, folder)
}

// loadNewConfig loads the config of a new run. A trainer that has started weir is that run's problem.
func (c *simCmd) loadNewConfig() (config.Config, error) {
	isProgram := func(cfg config.Config) bool { _, is := cfg.Problem.Config.(program.Config); return is }
	cfg, err := flower.LoadConfig(c.Config, c.Set)
	if _, unreadable := config.ReadFile(c.Config); !c.hasAttachedTrainer() || unreadable != nil || err == nil && isProgram(cfg) {
		return cfg, err
	}
	if cfg, err = config.LoadOver([]string{"problem.kind=program"}, c.Config, c.Set); err == nil && !isProgram(cfg) {
		err = cfg.Fault("problem.kind", "would not train the trainer that weir.simulate was given: remove the section problem")
	}
	return cfg, err
}

// reopenRun resumes a run with its stored config. Only the stop conditions and the rate may change, since any
// other change would make it a different run.
func (c *simCmd) reopenRun() (*runfolder.Run, error) {
	if c.Config != "" || c.Out != "" {
		return nil, console.Usagef("--resume continues a run with its own config: leave out CONFIG and --out")
	}
	if err := runfolder.Steering(c.Set).CheckKeys(); err != nil {
		return nil, err
	}
	if err := c.checkResumedRoles(); err != nil {
		return nil, err
	}
	return runfolder.Resume(c.Resume, c.Set)
}
