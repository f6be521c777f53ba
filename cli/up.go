package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"weir/config"
	"weir/coordinator/web"
	"weir/internal/atomicfile"
	"weir/internal/dirlock"
	"weir/internal/json"
	"weir/internal/supervise"
	"weir/record"
	"weir/report"
)

type upCmd struct {
	Config string   `arg:"" optional:"" help:"The config of the run, a YAML file."`
	Set    []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key, such as stop.versions=10. May be repeated."`
	Out    string   `placeholder:"DIR" help:"Folder for the run (default: runs/NAME-N, with the next free N)."`
	dataFlag
	Workers      int    `placeholder:"N" help:"Number of worker processes; each hosts a share of the clients (default: 8; for trainers one per GPU, or else one per core)."`
	Coordinators int    `placeholder:"N" help:"Number of coordinator nodes (default: coordinator.nodes of the config)."`
	Record       string `placeholder:"frames" enum:",frames" default:"" help:"Record the whole log, for weir replay. The only value is frames."`
	Keep         bool   `help:"Keep the folders of the nodes and workers after the run."`
	Quiet        bool   `short:"q" help:"Print only the run's folder, and no progress."`
	JSON         bool   `name:"json" help:"Print the run's summary as JSON."`
	Resume       string `placeholder:"DIR" help:"Resume the run in DIR; takes no CONFIG. A finished run needs a later stop condition, such as --set stop.versions=2000."`
	logFlags
}

func (upCmd) Help() string {
	return `Starts coordinator nodes and workers, each in its own process, and waits for the run to finish. The nodes replicate the
run with raft, and messages go through NATS. The run folder has the same files as with weir sim.

Rounds are slowed down to match clients.speed, and transfers to match clients.link, both in real time. With
clients.durations time is simulated, and the cluster makes the same decisions as weir sim.

A process that crashes is restarted and resumes. Ctrl-C stops the run cleanly, and --resume continues it.

Examples:

  weir up configs/quickstart.yaml
  weir up configs/quickstart.yaml --coordinators 1 --workers 2
  weir top runs/quickstart-1
  weir logs runs/quickstart-1 --follow
  weir up --resume runs/quickstart-1
  weir up --resume runs/quickstart-1 --set stop.versions=2000`
}

// clusterRun is a run on a local cluster, as weir up starts it.
type clusterRun struct {
	*upCmd
	cfg             config.Config
	dir             string
	folderLock      *dirlock.Folder // this process's lock on dir
	cluster         config.Cluster
	supervisor      *supervise.Group
	alreadyFinished bool // the run finished earlier, but its record may not be collected yet
}

// Run starts a local cluster and waits for its run to finish.
func (c *upCmd) Run(ctx context.Context, term terminal) error {
	r, err := c.openRun()
	if err != nil {
		return err
	}
	defer r.folderLock.Close() //nolint:errcheck // the lock is also released when the process exits
	ctx, end := r.folderLock.Until(ctx)
	defer end()
	printWarnings(term, r.cfg)
	printWarnings(term, r.cluster)
	p := newProgress(term.err, r.cfg, c.Quiet)
	p.printPolicy(r.cfg)
	r.supervisor.OnEvent = (&notifier{runDir: r.dir, notify: p.printNotice}).handleEvent
	if !r.alreadyFinished {
		err = r.run(ctx, p)
	}
	p.clearLine()
	if ctx.Err() != nil {
		fmt.Fprintf(term.err, "weir: interrupted; go on with: weir up --resume %s%s\n", shellQuote(r.dir), c.repeatDataFlag())
		return errAlreadyReported
	}
	if err != nil {
		return fmt.Errorf("%w (the logs of all processes are in %s)", err, filepath.Join(r.dir, "logs"))
	}
	loaded, err := r.collectResults()
	if err != nil {
		return err
	}
	j := &localRun{
		cfg: r.cfg, dir: r.dir, dataFlag: c.repeatDataFlag(),
		command: formatCommand("up", cmp.Or(c.Config, filepath.Join(r.dir, "config.yaml")), c.Set),
	}
	if c.Resume != "" { // the stored config already includes the overrides
		j.command = formatCommand("up", filepath.Join(r.dir, record.ConfigFile), nil)
	}
	if err := j.printSummary(term, loaded, c.Quiet, c.JSON); err != nil {
		return err
	}
	if summary := loaded.Summary; summary.StoppedBy == "diverged" || summary.StoppedBy == "error" {
		fmt.Fprintf(term.err, "weir: %s%sits record is in %s\n", summary.Error, separatorAfter(summary.Error), r.dir)
		return errAlreadyReported
	}
	return nil
}

// openRun prepares the run's folder, with its config and its cluster file.
func (c *upCmd) openRun() (*clusterRun, error) {
	r := &clusterRun{upCmd: c, dir: c.Resume}
	path := filepath.Join(c.Resume, "config.yaml")
	if c.Resume == "" {
		if c.Config == "" {
			return nil, usageErrorf("which config? Try: weir up quickstart")
		}
		path = c.Config
	} else if c.Config != "" || c.Out != "" {
		return nil, usageErrorf("--resume continues a run with its own config: leave out CONFIG and --out")
	} else if err := checkResumeOverrides(c.Set); err != nil {
		return nil, err
	}
	var err error
	if r.cfg, err = config.Load(path, c.Set); err != nil {
		return nil, err
	}
	if c.Resume == "" {
		err = r.create()
	} else {
		err = r.reopen()
	}
	if err != nil {
		return nil, err
	}
	if r.cluster, err = config.LoadCluster(filepath.Join(r.dir, record.ClusterFile)); err == nil {
		r.supervisor, err = supervise.NewGroup(filepath.Join(r.dir, "logs"))
	}
	if err == nil && c.Resume != "" && len(c.Set) > 0 {
		err = r.applyStopOverrides()
	}
	if err != nil {
		return nil, errors.Join(err, r.folderLock.Close())
	}
	return r, nil
}

// ledgerFolder holds the logs of a recorded run. It is created at the start, since recording is a
// property of the run and not of the command that resumes it.
const ledgerFolder = "ledger"

func (r *clusterRun) create() error {
	nodes := r.Coordinators
	if nodes == 0 {
		nodes = r.cfg.Coordinator.Nodes
	}
	if nodes < 1 {
		return usageErrorf("--coordinators %d: must be at least 1", nodes)
	}
	clients := r.cfg.Clients.Count
	switch {
	case r.Workers < 0 || r.Workers > clients:
		return usageErrorf("--workers %d: must be from 1 to %d, one for each client (clients.count)", r.Workers, clients)
	case r.Workers == 0:
		r.Workers = defaultWorkerCount(&r.cfg)
	}
	cluster, err := newLocalClusterFile(nodes, r.Workers, clients)
	if err != nil {
		return err
	}
	if r.folderLock, err = createRunFolder(r.Out, runsFolder, r.cfg.Name); err != nil {
		return err
	}
	r.dir = r.folderLock.Dir
	err = record.Begin(r.dir, r.cfg.Written())
	if errors.Is(err, record.ErrHoldsRun) {
		return errors.Join(usageErrorf("%v", err), r.folderLock.Close())
	}
	if err == nil && r.Record != "" {
		err = os.Mkdir(filepath.Join(r.dir, ledgerFolder), 0o700)
	}
	if err == nil {
		err = atomicfile.WriteBytes(filepath.Join(r.dir, record.ClusterFile), cluster)
	}
	if err == nil {
		err = (fileDigests{}).save(r.dir, r.cfg)
	}
	if err != nil { // the run has not started
		for _, made := range []string{"config.yaml", digestsFile, ledgerFolder} {
			os.Remove(filepath.Join(r.dir, made)) //nolint:errcheck // the file may not exist
		}
		return errors.Join(err, r.folderLock.Remove())
	}
	return nil
}

// reopen prepares to resume a run with its stored config.
func (r *clusterRun) reopen() (err error) {
	if !record.OnCluster(r.dir) {
		return usageErrorf("--resume %s: this run is a simulation: use weir sim --resume %s", r.dir, r.dir)
	}
	if r.folderLock, err = lockFolderForResume(r.dir, r.cfg, r.Set); err != nil {
		return err
	}
	by, err := record.StoppedBy(r.dir)
	r.alreadyFinished = by != ""
	s, _, _ := record.ReadSummary(r.dir) // StoppedBy has already returned any error
	switch {
	case err != nil:
	case s.StoppedBy == "error":
		err = usageErrorf("--resume %s: the run has failed: fix the error shown in its summary.json, and start a new run from %s", r.dir,
			filepath.Join(r.dir, record.ConfigFile))
	case isRecorded(r.dir):
		r.Record = "frames"
		err = os.MkdirAll(filepath.Join(r.dir, ledgerFolder), 0o700)
	case r.Record != "":
		err = usageErrorf("--record: %s was started without --record, so its log would be incomplete and could not be replayed", r.dir)
	}
	if err == nil {
		err = replaceBusyPorts(filepath.Join(r.dir, record.ClusterFile))
	}
	if err != nil {
		return errors.Join(err, r.folderLock.Close())
	}
	return nil
}

// isRecorded reports whether the run in dir records its log. Its ledgerFolder is empty until the
// run finishes, and may be missing from copies of the run.
func isRecorded(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, ledgerFolder))
	nodes, _ := fs.Glob(os.DirFS(dir), "nodes/*/"+ledgerFolder) // the pattern is valid
	return err == nil || len(nodes) > 0
}

// run supervises all processes until waitForNodes returns, or until a worker fails permanently.
func (r *clusterRun) run(ctx context.Context, p *progress) error {
	group, ctx := errgroup.WithContext(ctx)
	workers, endWorkers := context.WithCancel(ctx)
	shared := []string{
		"--config", filepath.Join(r.dir, "config.yaml"),
		"--cluster", filepath.Join(r.dir, record.ClusterFile), "--data", r.Data,
	}
	if r.LogLevel != "" {
		shared = append(shared, "--log-level", r.LogLevel)
	}
	nodes, endNodes := context.WithCancel(ctx)
	ended := make(chan nodeExit, len(r.cluster.Nodes))
	for _, n := range r.cluster.Nodes {
		args := append([]string{"coordinator", "--id", n.ID, "--dir", filepath.Join(r.dir, "nodes", n.ID)}, shared...)
		if r.Record != "" {
			args = append(args, "--record", r.Record)
		}
		if r.Resume != "" {
			args = append(args, "--resume")
		}
		group.Go(func() error {
			ended <- nodeExit{n.ID, r.supervisor.Run(nodes, n.ID, 0, args...)}
			return nil
		})
	}
	for i, w := range r.cluster.Workers {
		dir := filepath.Join(r.dir, "workers", w.ID)
		args := append([]string{"worker", "--id", w.ID, "--dir", dir, "--emulate", "--drain", "0s"}, shared...)
		args = append(args, trainerFlags(&r.cfg, i, len(r.cluster.Workers))...)
		group.Go(func() error { return r.supervisor.Run(workers, w.ID, 5, args...) })
	}
	watching, endWatch := context.WithCancel(ctx)
	group.Go(func() error {
		r.watchProgress(watching, p)
		return nil
	})
	group.Go(func() error {
		defer endWatch()
		defer endWorkers()
		defer endNodes()
		return r.waitForNodes(ended, p)
	})
	return group.Wait()
}

// nodeExit is the final result of a node's process, after any restarts.
type nodeExit struct {
	node string
	err  error
}

// lateNodeTimeout is how long the other nodes may take to finish after the first has finished.
const lateNodeTimeout = 10 * time.Second

// waitForNodes waits for the nodes to finish. It tolerates a failed minority, and nodes that finish
// late: it notifies the user, and the result comes from the other nodes.
func (r *clusterRun) waitForNodes(ended <-chan nodeExit, p *progress) error {
	var late <-chan time.Time
	out := map[string]bool{}
	lost := 0
	for len(out) < len(r.cluster.Nodes) {
		select {
		case e := <-ended:
			out[e.node] = true
			switch {
			case e.err == nil && late == nil:
				late = time.After(lateNodeTimeout)
			case errors.Is(e.err, supervise.ErrCrashLoop) && 2*(lost+1) < len(r.cluster.Nodes):
				lost++
				p.printNotice("the run continues without a node: " + e.err.Error())
			case e.err != nil:
				return e.err
			}
		case <-late:
			for _, n := range r.cluster.Nodes {
				if !out[n.ID] {
					p.printNotice(fmt.Sprintf("%s did not finish with the other nodes: see %s", n.ID, r.supervisor.LogPath(n.ID)))
				}
			}
			return nil
		}
	}
	return nil
}

// statusPollInterval is the time between two queries of the run's progress.
const statusPollInterval = 250 * time.Millisecond

// clusterInfo is the content of cluster.json: the addresses and PIDs of a run's processes.
type clusterInfo struct {
	HTTP []string       `json:"http"`
	PIDs map[string]int `json:"pids"`
}

// watchProgress keeps cluster.json and the progress display up to date.
func (r *clusterRun) watchProgress(ctx context.Context, p *progress) {
	var at clusterInfo
	for _, n := range r.cluster.Nodes {
		at.HTTP = append(at.HTTP, "http://"+n.HTTPAddr())
	}
	asker := web.NewAsker(at.HTTP, "", nil)
	defer asker.Close()
	tick := time.NewTicker(statusPollInterval)
	defer tick.Stop()
	told, data := p.out == nil, ""
	for {
		at.PIDs = r.supervisor.PIDs()
		if text, err := json.Marshal(at); err == nil {
			_ = atomicfile.SwapBytes(filepath.Join(r.dir, "cluster.json"), append(text, '\n'))
		}
		if s, err := asker.Status(ctx); err == nil {
			if !told {
				told = true
				p.printNotice("the run's live page is " + at.HTTP[0] + ", and its folder " + r.dir)
			}
			if s.Data != data {
				data = s.Data
				p.printDataSummary(data)
			}
			p.update(s.Done, func() string { return formatClusterProgress(s) })
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// collectResults moves the record of one node and the clients' states into the run's folder, cleans
// up the processes' folders, and returns the record.
func (r *clusterRun) collectResults() (*record.Loaded, error) {
	if err := r.checkModelsAgree(); err != nil {
		return nil, err
	}
	if err := r.moveRecord(); err != nil {
		return nil, err
	}
	for _, other := range r.nodeRecordDirs() {
		if err := record.Gather(other, r.dir); err != nil {
			return nil, err
		}
	}
	for _, w := range r.cluster.Workers {
		if err := record.MoveStates(filepath.Join(r.dir, "workers", w.ID), r.dir); err != nil {
			return nil, err
		}
	}
	if err := r.collectLogs(); err != nil {
		return nil, err
	}
	if err := r.saveCheckpoint(); err != nil {
		return nil, fmt.Errorf("saving the checkpoint for --resume: %w", err)
	}
	if !r.Keep { // frees disk space before the report is written
		if err := r.removeProcessFolders(); err != nil {
			return nil, err
		}
	}
	loaded, err := record.Open(r.dir)
	if err != nil {
		return nil, err
	}
	return loaded, report.WriteFile(filepath.Join(r.dir, record.ReportFile), []*record.Loaded{loaded}, nil)
}

// moveRecord moves the record of one node into the run's folder.
func (r *clusterRun) moveRecord() error {
	if r.alreadyFinished {
		return nil
	}
	var last error
	for _, from := range r.nodeRecordDirs() {
		if _, last = os.Stat(filepath.Join(from, "summary.json")); last == nil {
			return record.Move(from, r.dir)
		}
	}
	return fmt.Errorf("no node wrote a complete record of the run: %w", last)
}

// nodeRecordDirs returns the folders of the nodes' records. Records that have the best model come
// first, since a node that was offline at that version lacks it.
func (r *clusterRun) nodeRecordDirs() (folders []string) {
	var others []string
	for _, n := range r.cluster.Nodes {
		dir := filepath.Join(r.dir, "nodes", n.ID, "run")
		if s, _, err := record.ReadSummary(dir); err == nil && s.BestModel != nil {
			folders = append(folders, dir)
		} else {
			others = append(others, dir)
		}
	}
	return append(folders, others...)
}

// removeProcessFolders removes the folders of this run's processes, and nothing else: --out may
// name a folder that weir coordinator and weir worker also use. The workers' folders are kept if
// the run failed, since its error may refer to a trainer's log.
func (r *clusterRun) removeProcessFolders() error {
	s, _, unread := record.ReadSummary(r.dir)
	failed := unread == nil && s.StoppedBy == "error"
	err := os.RemoveAll(filepath.Join(r.dir, "cluster.json")) // the file may already be gone
	for _, n := range r.cluster.Nodes {
		err = errors.Join(err, os.RemoveAll(filepath.Join(r.dir, "nodes", n.ID)))
	}
	for _, w := range r.cluster.Workers {
		if !failed {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.dir, "workers", w.ID)))
		}
	}
	for _, name := range []string{"nodes", "workers"} {
		os.Remove(filepath.Join(r.dir, name)) //nolint:errcheck // a folder that is not empty stays
	}
	return err
}

// checkModelsAgree checks that all nodes that finished the run have the same model.
func (r *clusterRun) checkModelsAgree() error {
	digest, first := "", ""
	for _, n := range r.cluster.Nodes {
		run, err := record.Open(filepath.Join(r.dir, "nodes", n.ID, "run"))
		switch {
		case err != nil || run.Summary.ModelDigest == "":
			continue // this node did not finish
		case digest == "":
			digest, first = run.Summary.ModelDigest, n.ID
		case digest != run.Summary.ModelDigest:
			return fmt.Errorf("the nodes' models differ: %s has %.12s, %s has %.12s", first, digest, n.ID, run.Summary.ModelDigest)
		}
	}
	return nil
}

// collectLogs moves the recorded logs of all nodes into the run's folder. One log may not be
// enough, since the log of a node that received a snapshot has a gap.
func (r *clusterRun) collectLogs() error {
	if r.Record == "" {
		return nil
	}
	for _, n := range r.cluster.Nodes {
		err := os.Rename(filepath.Join(r.dir, "nodes", n.ID, ledgerFolder), filepath.Join(r.dir, ledgerFolder, n.ID))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // a node that never started has no log
			return err
		}
	}
	return nil
}

// separatorAfter returns the separator between an error and a following hint: a line break if the
// error has several lines.
func separatorAfter(text string) string {
	if strings.Contains(text, "\n") {
		return "\n  "
	}
	return "; "
}
