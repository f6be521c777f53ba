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
	"weir/record"
	"weir/report"
)

type upCmd struct {
	Config string   `arg:"" optional:"" help:"The config of the run, a YAML file."`
	Set    []string `sep:"none" placeholder:"KEY=VALUE" help:"Change one key of the config, such as stop.versions=10. May be repeated."`
	Out    string   `placeholder:"DIR" help:"Folder for the run (default: runs/NAME-N, with the next free N)."`
	dataFolder
	Workers      int    `placeholder:"N" help:"Number of worker processes; each hosts a part of the clients (default: 8; for trainers one a GPU, or else one a core)."`
	Coordinators int    `placeholder:"N" help:"Number of coordinator nodes (default: coordinator.nodes of the config)."`
	Record       string `placeholder:"frames" enum:",frames" default:"" help:"Record the whole log, for weir replay. The only value is frames."`
	Keep         bool   `help:"Keep the folders of the nodes and workers after the run."`
	Quiet        bool   `short:"q" help:"Print only the run's folder, and no progress."`
	JSON         bool   `name:"json" help:"Print the run's summary as JSON."`
	Resume       string `placeholder:"DIR" help:"Continue the run in DIR; takes no CONFIG. One that is over needs a later end, such as --set stop.versions=2000."`
	logFlags
}

func (upCmd) Help() string {
	return `Starts coordinator nodes and workers, each a process of its own, and waits for the run to end. The nodes replicate the
run by raft, and messages go through NATS. The run's folder has the same files as that of weir sim.

Rounds take as long as clients.speed says, and transfers as long as clients.link says, both in real time. With
clients.durations time is simulated, and the cluster makes the same decisions as weir sim.

A process that dies is restarted and continues. Ctrl-C ends the run cleanly, and --resume continues it.

Examples:

  weir up configs/quickstart.yaml
  weir up configs/quickstart.yaml --coordinators 1 --workers 2
  weir top runs/quickstart-1
  weir logs runs/quickstart-1 --follow
  weir up --resume runs/quickstart-1
  weir up --resume runs/quickstart-1 --set stop.versions=2000`
}

// upRun is the run of a cluster on this machine.
type upRun struct {
	*upCmd
	cfg     config.Config
	dir     string
	folder  *dirlock.Folder // dir, claimed by this process
	cluster config.Cluster
	all     *supervisor
	ended   bool // an earlier process was killed while it collected the run's record
}

// Run brings a cluster up and waits for its run to end.
func (c *upCmd) Run(ctx context.Context, term terminal) error {
	r, err := c.open()
	if err != nil {
		return err
	}
	defer r.folder.Close() //nolint:errcheck // the end of the process releases it too
	ctx, end := r.folder.Until(ctx)
	defer end()
	warn(term, r.cfg)
	warn(term, r.cluster)
	p := newProgress(term.err, r.cfg, c.Quiet)
	p.policy(r.cfg)
	r.all.note = p.note
	if !r.ended {
		err = r.run(ctx, p)
	}
	p.done()
	if ctx.Err() != nil {
		fmt.Fprintf(term.err, "weir: interrupted; go on with: weir up --resume %s%s\n", quoted(r.dir), c.again())
		return errSilent
	}
	if err != nil {
		return fmt.Errorf("%w (%s has what every process said)", err, r.all.logs)
	}
	loaded, err := r.collect()
	if err != nil {
		return err
	}
	j := &job{cfg: r.cfg, dir: r.dir, command: repeat("up", cmp.Or(c.Config, filepath.Join(r.dir, "config.yaml")), c.Set), data: c.again()}
	if c.Resume != "" { // its config has the settings
		j.command = repeat("up", filepath.Join(r.dir, record.ConfigFile), nil)
	}
	if err := j.tell(term, loaded, c.Quiet, c.JSON); err != nil {
		return err
	}
	if summary := loaded.Summary; summary.StoppedBy == "diverged" || summary.StoppedBy == "error" {
		fmt.Fprintf(term.err, "weir: %s%sits record is in %s\n", summary.Error, after(summary.Error), r.dir)
		return errSilent
	}
	return nil
}

// open prepares the run's folder, with its config and its cluster file.
func (c *upCmd) open() (*upRun, error) {
	r := &upRun{upCmd: c, dir: c.Resume}
	path := filepath.Join(c.Resume, "config.yaml")
	if c.Resume == "" {
		if c.Config == "" {
			return nil, usage("which config? Try: weir up quickstart")
		}
		path = c.Config
	} else if c.Config != "" || c.Out != "" {
		return nil, usage("--resume continues a run with its own config: leave out CONFIG and --out")
	} else if err := checkResumeSets(c.Set); err != nil {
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
		r.all, err = newSupervisor(filepath.Join(r.dir, "logs"))
	}
	if err == nil && c.Resume != "" && len(c.Set) > 0 {
		err = r.changeStop()
	}
	if err != nil {
		return nil, errors.Join(err, r.folder.Close())
	}
	return r, nil
}

// ledgerFolder has the logs of a recorded run. It exists from the start, since recording belongs to
// the run and not to the command that resumes it.
const ledgerFolder = "ledger"

func (r *upRun) create() error {
	nodes := r.Coordinators
	if nodes == 0 {
		nodes = r.cfg.Coordinator.Nodes
	}
	if nodes < 1 {
		return usage("--coordinators %d: must be at least 1", nodes)
	}
	clients := r.cfg.Clients.Count
	switch {
	case r.Workers < 0 || r.Workers > clients:
		return usage("--workers %d: must be from 1 to %d, one for each client (clients.count)", r.Workers, clients)
	case r.Workers == 0:
		r.Workers = defaultWorkers(&r.cfg)
	}
	cluster, err := localCluster(nodes, r.Workers, clients)
	if err != nil {
		return err
	}
	if r.folder, err = newFolder(r.Out, runsFolder, r.cfg.Name); err != nil {
		return err
	}
	r.dir = r.folder.Dir
	err = record.Begin(r.dir, r.cfg.Written())
	if errors.Is(err, record.ErrHoldsRun) {
		return errors.Join(usage("%v", err), r.folder.Close())
	}
	if err == nil && r.Record != "" {
		err = os.Mkdir(filepath.Join(r.dir, ledgerFolder), 0o700)
	}
	if err == nil {
		err = atomicfile.WriteBytes(filepath.Join(r.dir, record.ClusterFile), cluster)
	}
	if err == nil {
		err = (digests{}).save(r.dir, r.cfg)
	}
	if err != nil { // the run has not started
		for _, made := range []string{"config.yaml", digestsFile, ledgerFolder} {
			os.Remove(filepath.Join(r.dir, made)) //nolint:errcheck // it may not be there
		}
		return errors.Join(err, r.folder.Remove())
	}
	return nil
}

// reopen resumes a run with its own config.
func (r *upRun) reopen() (err error) {
	if !record.OnCluster(r.dir) {
		return usage("--resume %s: this is no run of a cluster: weir sim --resume %s", r.dir, r.dir)
	}
	if r.folder, err = reopenFolder(r.dir, r.cfg, r.Set); err != nil {
		return err
	}
	by, err := record.StoppedBy(r.dir)
	r.ended = by != ""
	s, _, _ := record.ReadSummary(r.dir) // StoppedBy has its error
	switch {
	case err != nil:
	case s.StoppedBy == "error":
		err = usage("--resume %s: the run has failed: correct the error in its summary.json, and begin another with its %s", r.dir,
			filepath.Join(r.dir, record.ConfigFile))
	case recorded(r.dir):
		r.Record = "frames"
		err = os.MkdirAll(filepath.Join(r.dir, ledgerFolder), 0o700)
	case r.Record != "":
		err = usage("--record: the log of %s was not kept from the beginning, so that it could not be replayed", r.dir)
	}
	if err == nil {
		err = freshPorts(filepath.Join(r.dir, record.ClusterFile))
	}
	if err != nil {
		return errors.Join(err, r.folder.Close())
	}
	return nil
}

// recorded reports whether the log of the run in dir is kept. Its ledgerFolder is empty until the
// end, and copies of the run may lack it.
func recorded(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, ledgerFolder))
	nodes, _ := fs.Glob(os.DirFS(dir), "nodes/*/"+ledgerFolder) // the pattern is valid
	return err == nil || len(nodes) > 0
}

// run keeps all processes running until await returns, or until a worker fails for good.
func (r *upRun) run(ctx context.Context, p *progress) error {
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
	ended := make(chan ending, len(r.cluster.Nodes))
	for _, n := range r.cluster.Nodes {
		args := append([]string{"coordinator", "--id", n.ID, "--dir", filepath.Join(r.dir, "nodes", n.ID)}, shared...)
		if r.Record != "" {
			args = append(args, "--record", r.Record)
		}
		if r.Resume != "" {
			args = append(args, "--resume")
		}
		group.Go(func() error {
			ended <- ending{n.ID, r.all.keep(nodes, n.ID, 0, args...)}
			return nil
		})
	}
	for i, w := range r.cluster.Workers {
		dir := filepath.Join(r.dir, "workers", w.ID)
		args := append([]string{"worker", "--id", w.ID, "--dir", dir, "--emulate", "--drain", "0s"}, shared...)
		args = append(args, trainerFlags(&r.cfg, i, len(r.cluster.Workers))...)
		group.Go(func() error { return r.all.keep(workers, w.ID, 5, args...) })
	}
	watching, endWatch := context.WithCancel(ctx)
	group.Go(func() error {
		r.watch(watching, p)
		return nil
	})
	group.Go(func() error {
		defer endWatch()
		defer endWorkers()
		defer endNodes()
		return r.await(ended, p)
	})
	return group.Wait()
}

// ending is the final result of a node's process.
type ending struct {
	node string
	err  error
}

// stragglers is the time that the other nodes have to finish once the first has finished.
const stragglers = 10 * time.Second

// await waits for the nodes to finish. A minority may be lost, and nodes may be late. The user is
// told, and the run's result is that of the other nodes.
func (r *upRun) await(ended <-chan ending, p *progress) error {
	var late <-chan time.Time
	out := map[string]bool{}
	lost := 0
	for len(out) < len(r.cluster.Nodes) {
		select {
		case e := <-ended:
			out[e.node] = true
			var given *lostError
			switch {
			case e.err == nil && late == nil:
				late = time.After(stragglers)
			case errors.As(e.err, &given) && 2*(lost+1) < len(r.cluster.Nodes):
				lost++
				p.note("the run goes on without " + e.err.Error())
			case e.err != nil:
				return e.err
			}
		case <-late:
			for _, n := range r.cluster.Nodes {
				if !out[n.ID] {
					p.note(fmt.Sprintf("%s did not finish with the other nodes: see %s", n.ID, r.all.log(n.ID)))
				}
			}
			return nil
		}
	}
	return nil
}

// watchEvery is the time between two queries of the run's progress.
const watchEvery = 250 * time.Millisecond

// clusterFile has the addresses and the ids of a run's processes, for other programs.
type clusterFile struct {
	HTTP []string       `json:"http"`
	PIDs map[string]int `json:"pids"`
}

// watch keeps cluster.json and the progress up to date.
func (r *upRun) watch(ctx context.Context, p *progress) {
	var at clusterFile
	for _, n := range r.cluster.Nodes {
		at.HTTP = append(at.HTTP, "http://"+n.HTTPAddr())
	}
	asker := web.NewAsker(at.HTTP, "", nil)
	defer asker.Close()
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	told, data := p.out == nil, ""
	for {
		at.PIDs = r.all.running()
		if text, err := json.Marshal(at); err == nil {
			_ = atomicfile.SwapBytes(filepath.Join(r.dir, "cluster.json"), append(text, '\n'))
		}
		if s, err := asker.Status(ctx); err == nil {
			if !told {
				told = true
				p.note("the run's live page is " + at.HTTP[0] + ", and its folder " + r.dir)
			}
			if s.Data != data {
				data = s.Data
				p.data(data)
			}
			p.say(s.Done, func() string { return clusterLine(s) })
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// collect moves the record of one node and the clients' states into the run's folder, puts the files
// of the processes away, and returns the run.
func (r *upRun) collect() (*record.Loaded, error) {
	if err := r.agree(); err != nil {
		return nil, err
	}
	if err := r.moveRecord(); err != nil {
		return nil, err
	}
	for _, other := range r.records() {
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
		return nil, fmt.Errorf("keeping the state from which the run can continue: %w", err)
	}
	if !r.Keep { // before the report is written, which needs space
		if err := r.clear(); err != nil {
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
func (r *upRun) moveRecord() error {
	if r.ended {
		return nil
	}
	var last error
	for _, from := range r.records() {
		if _, last = os.Stat(filepath.Join(from, "summary.json")); last == nil {
			return record.Move(from, r.dir)
		}
	}
	return fmt.Errorf("no node left a record: %w", last)
}

// records returns the folders of the nodes' records. Those with the best model come first: a node
// that was away when it was made has none.
func (r *upRun) records() (folders []string) {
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

// clear removes the files of the processes. Other files may lie beside them: --out may name a
// folder in which weir coordinator and weir worker keep theirs. Those of the workers stay if the
// run has failed: its error may name the log of a trainer.
func (r *upRun) clear() error {
	s, _, unread := record.ReadSummary(r.dir)
	failed := unread == nil && s.StoppedBy == "error"
	err := os.RemoveAll(filepath.Join(r.dir, "cluster.json")) // which may be gone already
	for _, n := range r.cluster.Nodes {
		err = errors.Join(err, os.RemoveAll(filepath.Join(r.dir, "nodes", n.ID)))
	}
	for _, w := range r.cluster.Workers {
		if !failed {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.dir, "workers", w.ID)))
		}
	}
	for _, name := range []string{"nodes", "workers"} {
		os.Remove(filepath.Join(r.dir, name)) //nolint:errcheck // it stays where it is not empty
	}
	return err
}

// agree checks that all nodes that finished the run have the same model.
func (r *upRun) agree() error {
	digest, first := "", ""
	for _, n := range r.cluster.Nodes {
		run, err := record.Open(filepath.Join(r.dir, "nodes", n.ID, "run"))
		switch {
		case err != nil || run.Summary.ModelDigest == "":
			continue // it did not finish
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
func (r *upRun) collectLogs() error {
	if r.Record == "" {
		return nil
	}
	for _, n := range r.cluster.Nodes {
		err := os.Rename(filepath.Join(r.dir, "nodes", n.ID, ledgerFolder), filepath.Join(r.dir, ledgerFolder, n.ID))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // a node that never started has none
			return err
		}
	}
	return nil
}

// after separates an error from what follows it: one with details has lines of its own.
func after(text string) string {
	if strings.Contains(text, "\n") {
		return "\n  "
	}
	return "; "
}
