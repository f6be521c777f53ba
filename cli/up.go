package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/builtin"
	"weir/cli/internal/display"
	"weir/cli/internal/flower"
	"weir/cli/internal/runfolder"
	"weir/cli/local"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/agreement"
	"weir/internal/atomicfile"
	"weir/internal/dirlock"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/internal/semantics"
	"weir/internal/sourcecode"
	"weir/problem/learn/dataset"
	"weir/record"
	"weir/replica"
)

type upCmd struct {
	Config string   `arg:"" optional:"" builtin:"" help:"The config of the run, a YAML file, or the folder of a Flower app (experimental)."`
	Set    []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key, such as stop.versions=10. May be repeated."`
	Out    string   `placeholder:"DIR" help:"Folder for the run (default: runs/NAME-N, with the next free N)."`
	dataFlag
	Workers      int    `placeholder:"N" help:"Number of worker processes; each hosts a share of the clients (default: 8; for trainers one per GPU, or else one per core)."`
	Coordinators int    `placeholder:"N" help:"Number of coordinator nodes (default: coordinator.nodes of the config)."`
	Record       string `placeholder:"frames" enum:",frames" default:"" help:"Record the whole log, for weir replay. The only value is frames."`
	Keep         bool   `help:"Keep the folders of the nodes and workers after the run."`
	Quiet        bool   `short:"q" help:"Print only the run's folder, and no progress."`
	JSON         bool   `name:"json" help:"Print the run's summary as JSON."`
	Resume       string `placeholder:"DIR" help:"Resume the run in DIR; takes no CONFIG. A finished run needs a later stop condition, such as --set stop.versions=2000. --set may also change local.lr."`
	logFlags
}

func (upCmd) Help() string {
	return `Starts coordinator nodes and workers, each in its own process, and waits for the run to finish. The nodes replicate the
run with raft, and messages go through NATS. The run folder has the same files as with weir sim.

A trainer runs at its real speed, unless the config sets clients.speed. Built-in models always follow that key, and
transfers follow clients.link. Such times are labelled as emulated. With clients.durations time is simulated, and the
cluster makes the same decisions as weir sim. Dropouts and outages are not emulated.

A process that crashes is restarted and resumes. Ctrl-C stops the run cleanly, and --resume continues it.

Examples:

  weir up configs/quickstart.yaml
  weir up configs/quickstart.yaml --coordinators 1 --workers 2
  weir top runs/quickstart-1
  weir logs runs/quickstart-1 --follow
  weir up --resume runs/quickstart-1
  weir up --resume runs/quickstart-1 --set stop.versions=2000 --set local.lr=0.01`
}

// clusterRun is a run on a local cluster, as weir up starts it.
type clusterRun struct {
	*upCmd
	cfg             config.Config
	dir             string
	folderLock      *dirlock.Folder // this process's lock on dir
	cluster         *local.Cluster
	rateNotice      string // describes the learning rate with which the run resumes, if that was set
	alreadyFinished bool   // the run finished earlier, but its record may not be collected yet
	hasFailed       bool   // it finished with the error of a program
}

// Run starts a local cluster and waits for its run to finish.
func (c *upCmd) Run(ctx context.Context, term console.Terminal) error {
	if c.Resume != "" {
		if err := runfolder.FollowMovedFiles(c.Resume, c.Data, term.Err); err != nil {
			return err
		}
	}
	r, err := c.openRun()
	if err != nil {
		return err
	}
	defer r.folderLock.Close() //nolint:errcheck // the lock is also released when the process exits
	defer runfolder.WarnOfSecretFolders(term, r.dir, r.cfg)
	ctx, end := r.folderLock.WithStopRequest(ctx)
	defer end()
	printWarnings(term, r.cfg)
	printWarnings(term, r.cluster.Layout)
	for _, warning := range []error{agreement.Check(r.cfg), agreement.CheckFaults(r.cfg)} {
		if warning != nil {
			fmt.Fprintf(term.Err, "weir: warning: %v\n", warning)
		}
	}
	p := display.NewProgress(term.Err, r.cfg, c.Quiet)
	p.PrintMethods(r.cfg)
	p.PrintChoices(r.cfg.DescribeRun().Choices)
	if text := r.cfg.DescribeEmulation(); text != "" {
		p.PrintLine("emulated: " + text)
	}
	if r.rateNotice != "" {
		p.PrintNotice(r.rateNotice)
	}
	server, err := flower.OpenServer(r.cfg, flower.Run{IsResumed: c.Resume != "", Print: p.PrintLine, Notify: p.PrintNotice})
	if err != nil {
		server.Close()
		return err
	}
	defer server.Close()
	if server != nil { // the nodes and workers inherit it
		os.Setenv(flower.ServerVariable, server.Plan.Address) //nolint:errcheck // the name is valid
	}
	j := &runfolder.Run{Config: r.cfg, Dir: r.dir, DataFlag: c.formatDataFlag(), FlowerServer: server}
	if !r.cluster.Finished {
		if err := runfolder.RecordClusterCode(ctx, r.dir, r.cfg, c.Resume != "", p.PrintNotice); err != nil {
			return err
		}
		modules := runfolder.NewModuleList(r.cfg, nil)
		defer modules.Remove()
		os.Setenv(sourcecode.ModuleListVariable, modules.Path) //nolint:errcheck // the name is valid
		err = r.cluster.Run(ctx, r.newObserver(p, &j.Shown))
		err = cmp.Or(err, modules.AmendCode(r.dir, c.Resume != ""))
	}
	p.ClearLine()
	if ctx.Err() != nil {
		if err := record.PublishInterim(r.dir); err != nil {
			fmt.Fprintf(term.Err, "weir: warning: %v\n", err)
		}
		runfolder.SettleModelBackup(r.dir, false, p.PrintNotice)
		fmt.Fprintf(term.Err, "weir: interrupted; go on with: weir up --resume %s%s\n", display.ShellQuote(r.dir), c.formatDataFlag())
		return errAlreadyReported
	}
	if err != nil {
		return fmt.Errorf("%w (the logs of all processes are in %s)", err, r.cluster.LogDir())
	}
	loaded, err := r.cluster.CollectResults()
	if err != nil {
		return err
	}
	runfolder.SettleModelBackup(r.dir, checkRunResult(loaded.Summary) == nil, p.PrintNotice)
	if err := setFirstStageAside(loaded); err != nil {
		return err
	}
	j.RerunCommand = display.FormatCommand("up", cmp.Or(c.Config, filepath.Join(r.dir, "config.yaml")), c.Set)
	if c.Resume != "" { // the stored config already includes the overrides
		j.RerunCommand = display.FormatCommand("up", filepath.Join(r.dir, record.ConfigFile), nil)
	}
	if err := printSummary(term, j, loaded, c.Quiet, c.JSON); err != nil {
		return err
	}
	if summary := loaded.Summary; checkRunResult(summary) != nil {
		fmt.Fprintf(term.Err, "weir: %s%sits record is in %s\n", summary.Error, errorHintSeparator(summary.Error), r.dir)
		if summary.StoppedBy == ending.Error && semantics.Has(r.cfg.Rules(), semantics.ResumedFailures) {
			fmt.Fprintf(term.Err, "  correct the program, and go on with: weir up --resume %s%s\n", display.ShellQuote(r.dir), c.formatDataFlag())
		}
		return errAlreadyReported
	}
	err = flower.RunPostTraining(ctx, term, j.FlowerServer, j.Config, j.Dir)
	return cmp.Or(err, checkWholeLocalResult(loaded, r.cfg.Problem.IsPrepared()))
}

// newObserver returns the callbacks that show the cluster's notices and progress.
func (r *clusterRun) newObserver(p *display.Progress, shown *finding.Shown) local.Observer {
	announced, data, hasShownGuesses, shownWait := r.Quiet, "", false, ""
	var attendance display.Attendance
	// A worker shows its failure itself, with the traceback.
	isSkipped := func(kind finding.Kind) bool { return r.Quiet || kind == finding.FailingClient }
	findings := display.FindingNotices{Shown: shown, Skips: isSkipped}
	return local.Observer{Notice: p.PrintNotice, Shown: shown, Status: func(liveURL string, s web.Status) {
		if !announced {
			announced = true
			p.PrintNotice("the run's live page is " + liveURL + ", and its folder " + r.dir)
		}
		if s.Data != data {
			data = s.Data
			p.PrintDataSummary(data, s.Partition)
		}
		if !hasShownGuesses && s.Choices != nil {
			hasShownGuesses = true
			p.PrintChoices(s.Choices)
		}
		for _, notice := range append(attendance.TakeNotices(&s, time.Now()), findings.TakeNotices(&s)...) {
			p.PrintNotice(notice)
		}
		if s.Wait != nil && s.Stall != "" {
			s.Stall = s.Wait.Reason // without the remedy: weir up restarts its workers itself
		}
		awaitsClients := s.Wait != nil && len(s.Wait.Clients) > 0 && s.Wait.Code != replica.WaitForRestart
		isNewStall := awaitsClients && s.Stall != "" && s.Wait.Reason != shownWait
		if isNewStall && !r.Quiet {
			shownWait = s.Wait.Reason
			p.PrintNotice(display.ReplaceUnprintable(shownWait))
		}
		p.Update(s.Done, func() string { return display.FormatClusterProgress(s) })
	}}
}

// openRun prepares the run's folder, with its config and its cluster file.
func (c *upCmd) openRun() (*clusterRun, error) {
	r := &clusterRun{upCmd: c, dir: c.Resume}
	path := filepath.Join(c.Resume, "config.yaml")
	if c.Resume == "" {
		if c.Config == "" {
			return nil, console.Usagef("which config? Try: weir up quickstart\n%s", builtin.DescribeConfigs())
		}
		path = c.Config
	} else if c.Config != "" || c.Out != "" {
		return nil, console.Usagef("--resume continues a run with its own config: leave out CONFIG and --out")
	} else if err := runfolder.Steering(c.Set).CheckKeys(); err != nil {
		return nil, err
	}
	var err error
	if c.Resume == "" {
		r.cfg, err = flower.LoadConfig(path, c.Set)
	} else {
		r.cfg, r.rateNotice, err = runfolder.Steering(c.Set).LoadConfig(path, r.dir)
	}
	if err != nil {
		return nil, err
	}
	if err := r.cfg.CheckRunsWithoutSites(); err != nil {
		return nil, err
	}
	if r.cfg.HasOwnTables() {
		return nil, r.cfg.Fault("problem.dataset", "%w", dataset.ErrNeedsSites)
	}
	if c.Resume == "" {
		err = r.create()
	} else {
		err = r.reopen()
	}
	if err != nil {
		return nil, err
	}
	stored, err := config.ReadFile(filepath.Join(r.dir, record.ConfigFile))
	if err != nil {
		return nil, errors.Join(err, r.folderLock.Close())
	}
	r.cfg = r.cfg.UnderRules(config.RulesOf(stored))
	r.cluster, err = local.Open(local.Options{
		Dir: r.dir, Config: r.cfg, DataDir: c.Data, LogLevel: c.LogLevel,
		Record: c.Record != "", Resume: c.Resume != "", Keep: c.Keep, Finished: r.alreadyFinished,
	})
	if err == nil && c.Resume != "" && (len(c.Set) > 0 || r.hasFailed) {
		err = r.applyStopOverrides()
	}
	if err != nil {
		return nil, errors.Join(err, r.folderLock.Close())
	}
	return r, nil
}

// create makes the folder of a new run, with its config and its cluster file.
func (r *clusterRun) create() error {
	nodes := r.Coordinators
	if nodes == 0 {
		nodes = r.cfg.Coordinator.Nodes
	}
	if nodes < 1 {
		return console.Usagef("--coordinators %d: must be at least 1", nodes)
	}
	clients := r.cfg.Clients.CountExpected()
	switch {
	case r.Workers < 0 || r.Workers > clients:
		return console.Usagef("--workers %d: must be from 1 to %d, one for each client (clients.count)", r.Workers, clients)
	case r.Workers == 0:
		r.Workers = local.DefaultWorkerCount(&r.cfg)
	}
	cluster, err := local.NewClusterFile(nodes, r.Workers, clients)
	if err != nil {
		return err
	}
	if r.folderLock, err = runfolder.Create(r.Out, runfolder.DefaultParent, r.cfg.Name); err != nil {
		return err
	}
	r.dir = r.folderLock.Dir
	err = record.Begin(r.dir, r.cfg.Written())
	if errors.Is(err, record.ErrHoldsRun) {
		return errors.Join(console.Usagef("%v", err), r.folderLock.Close())
	}
	if err == nil && r.Record != "" {
		err = os.Mkdir(filepath.Join(r.dir, local.LedgerFolder), 0o700)
	}
	if err == nil {
		err = atomicfile.WriteBytes(filepath.Join(r.dir, record.ClusterFile), cluster)
	}
	if err == nil {
		err = (runfolder.FileDigests{}).Save(r.dir, r.cfg)
	}
	if err != nil { // the run has not started
		for _, made := range []string{"config.yaml", runfolder.DigestsFile, local.LedgerFolder} {
			os.Remove(filepath.Join(r.dir, made)) //nolint:errcheck // the file may not exist
		}
		return errors.Join(err, r.folderLock.Remove())
	}
	return nil
}

// reopen prepares to resume a run with its stored config.
func (r *clusterRun) reopen() (err error) {
	if !record.OnCluster(r.dir) {
		if err := runfolder.RefuseFetchedRun(r.dir); err != nil {
			return err
		}
		return console.Usagef("--resume %s: this run is a simulation: use weir sim --resume %s", r.dir, r.dir)
	}
	if r.folderLock, err = runfolder.LockForResume(r.dir, r.cfg, r.Set); err != nil {
		return err
	}
	by, err := record.StoppedBy(r.dir)
	s, _, _ := record.ReadSummary(r.dir) // StoppedBy has already returned any error
	r.hasFailed = s.StoppedBy == ending.Error
	r.alreadyFinished = by != "" || r.hasFailed
	stored, _ := config.ReadFile(filepath.Join(r.dir, record.ConfigFile)) // openRun has read it
	switch {
	case err != nil:
	case r.hasFailed && (len(record.NodeFolders(r.dir)) == 0 || !semantics.Has(config.RulesOf(stored), semantics.ResumedFailures)):
		err = console.Usagef("--resume %s: the run has failed: fix the error shown in its summary.json, and start a new run from %s", r.dir,
			filepath.Join(r.dir, record.ConfigFile))
	case local.IsRecorded(r.dir):
		r.Record = "frames"
		err = os.MkdirAll(filepath.Join(r.dir, local.LedgerFolder), 0o700)
	case r.Record != "":
		err = console.Usagef("--record: %s was started without --record, so its log would be incomplete and could not be replayed", r.dir)
	}
	if err == nil {
		err = local.ReplaceBusyPorts(filepath.Join(r.dir, record.ClusterFile))
	}
	if err != nil {
		return errors.Join(err, r.folderLock.Close())
	}
	return nil
}

// applyStopOverrides gives a resumed run the settings of --set. It rejects a finished run
// that cannot continue.
func (r *clusterRun) applyStopOverrides() error {
	if r.alreadyFinished && !r.hasFailed {
		if _, err := os.Stat(filepath.Join(r.dir, record.ReportFile)); err != nil {
			return console.Usagef("--resume %s: the run's record is not collected yet: run weir up --resume %s without --set first",
				r.dir, display.ShellQuote(r.dir))
		}
		if _, err := os.Stat(filepath.Join(r.dir, local.CheckpointFolder)); err != nil {
			return console.Usagef("--resume %s: the run has no checkpoint, since it is from an older release, or very large and run without --keep: "+
				"warm-start a new run from its model: %s", r.dir,
				display.FormatCommand("up", filepath.Join(r.dir, record.ConfigFile),
					[]string{"problem.start=" + filepath.Join(r.dir, "model.safetensors")}))
		}
	}
	return r.cluster.ApplyStopConditions()
}

// errorHintSeparator returns the separator between an error and a following hint: a line break if
// the error has several lines.
func errorHintSeparator(text string) string {
	if strings.Contains(text, "\n") {
		return "\n  "
	}
	return "; "
}
