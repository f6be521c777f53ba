// Package local runs a whole cluster on this machine, for weir up: it chooses ports and devices,
// supervises a process for each node and worker, and collects their results into one run folder.
package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"weir/config"
	"weir/coordinator/web"
	"weir/internal/atomicfile"
	"weir/internal/finding"
	"weir/internal/json"
	"weir/internal/supervise"
	"weir/record"
	"weir/trainer"
	"weir/worker"
)

// Options describe a run on a local cluster.
type Options struct {
	Dir      string // the run's folder, which already has its config and cluster file
	Config   config.Config
	DataDir  string // folder of the data sets
	LogLevel string // passed to the processes, unless it is empty
	Record   bool   // the nodes record the whole log, for weir replay
	Resume   bool   // the run was started earlier
	Keep     bool   // keep the folders of the nodes and workers after the run
	Finished bool   // the run finished earlier, but its record may not be collected yet
}

// Cluster is the set of node and worker processes of one run.
type Cluster struct {
	Options
	Layout config.Cluster // the content of the run's cluster file

	supervisor *supervise.Group
}

// Observer receives what the user should see of a running cluster.
type Observer struct {
	Notice func(text string)                  // called for problems that the run survives
	Shown  *finding.Shown                     // the findings that the user has seen; Notice gets only others
	Status func(liveURL string, s web.Status) // called every statusPollInterval while a node answers
}

// Open reads the cluster file in the run's folder. It starts no process.
func Open(o Options) (c *Cluster, err error) {
	c = &Cluster{Options: o}
	if c.Layout, err = config.LoadCluster(filepath.Join(o.Dir, record.ClusterFile)); err != nil {
		return nil, err
	}
	if c.supervisor, err = supervise.NewGroup(c.LogDir()); err != nil {
		return nil, err
	}
	return c, nil
}

// LogDir returns the folder with the log files of the processes.
func (c *Cluster) LogDir() string { return filepath.Join(c.Dir, "logs") }

// workerNiceness lowers the workers' priority, so that training does not delay the nodes'
// heartbeats.
const workerNiceness = 5

// Run starts all processes, and supervises them until the nodes have finished, a worker fails
// permanently, or ctx is cancelled.
func (c *Cluster) Run(ctx context.Context, o Observer) error {
	// A worker can start later than the run's first version, and scripts expect its folder by then.
	for _, w := range c.Layout.Workers {
		if err := os.MkdirAll(filepath.Join(c.Dir, "workers", w.ID), 0o755); err != nil {
			return err
		}
		moveLogs(filepath.Join(c.LogDir(), w.ID), filepath.Join(c.Dir, "workers", w.ID, "trainers")) // an extended run continues them
	}
	folders, err := filepath.Abs(filepath.Join(c.Dir, "trainers"))
	if err != nil {
		return err
	}
	access, err := openAccess(c.Dir, c.Layout)
	if err != nil {
		return err
	}
	defer access.close() //nolint:errcheck // keys that are left open nothing
	c.supervisor.Env = []string{trainer.OwnFoldersVariable + "=" + folders}
	c.supervisor.OnEvent = (&notifier{runDir: c.Dir, notify: o.Notice, shown: cmp.Or(o.Shown, new(finding.Shown))}).handleEvent
	group, ctx := errgroup.WithContext(ctx)
	workers, stopWorkers := context.WithCancel(ctx)
	shared := []string{
		"--config", filepath.Join(c.Dir, "config.yaml"),
		"--cluster", filepath.Join(c.Dir, record.ClusterFile), "--data", c.DataDir,
	}
	if c.LogLevel != "" {
		shared = append(shared, "--log-level", c.LogLevel)
	}
	nodes, stopNodes := context.WithCancel(ctx)
	ended := make(chan nodeExit, len(c.Layout.Nodes))
	for _, n := range c.Layout.Nodes {
		args := append([]string{"coordinator", "--id", n.ID, "--dir", filepath.Join(c.Dir, "nodes", n.ID), "--restarts-workers"}, shared...)
		args = append(args, "--keys", filepath.Join(access.keysDir, n.ID))
		if c.Record {
			args = append(args, "--record", "frames")
		}
		if c.Resume {
			args = append(args, "--resume")
		}
		group.Go(func() error {
			ended <- nodeExit{n.ID, c.supervisor.Run(nodes, n.ID, 0, args...)}
			return nil
		})
	}
	for i, w := range c.Layout.Workers {
		dir := filepath.Join(c.Dir, "workers", w.ID)
		args := append([]string{"worker", "--id", w.ID, "--dir", dir, "--drain", "0s", "--send-errors"}, shared...)
		args = append(args, "--keys", filepath.Join(access.keysDir, w.ID))
		if e := c.Config.LocalEmulation(); e.Speeds || e.Links {
			args = append(args, "--emulate", fmt.Sprint("--real-speed=", !e.Speeds))
		}
		args = append(args, trainerFlags(&c.Config, i, len(c.Layout.Workers))...)
		args = append(args, scriptDeviceFlags(&c.Config, w.Clients)...)
		group.Go(func() error { return c.supervisor.Run(workers, w.ID, workerNiceness, args...) })
	}
	watching, stopWatching := context.WithCancel(ctx)
	group.Go(func() error {
		c.watchProgress(watching, access.urls, o.Status)
		return nil
	})
	group.Go(func() error {
		defer stopWatching()
		defer stopWorkers()
		defer stopNodes()
		err := c.waitForNodes(ended, o.Notice)
		if err == nil {
			c.waitForScripts(ctx)
		}
		return err
	})
	return group.Wait()
}

// waitForScripts waits for the workers whose scripts run the code after their loops.
func (c *Cluster) waitForScripts(ctx context.Context) {
	for _, w := range c.Layout.Workers {
		for ctx.Err() == nil && worker.IsEnding(filepath.Join(c.Dir, "workers", w.ID)) && c.supervisor.PIDs()[w.ID] != 0 {
			time.Sleep(statusPollInterval / 10)
		}
	}
}

// nodeExit is the final result of a node's process, after any restarts.
type nodeExit struct {
	node string
	err  error
}

// remainingNodesExitTimeout is how long the other nodes may take to finish after the first has
// finished.
const remainingNodesExitTimeout = 10 * time.Second

// waitForNodes waits for the nodes to finish. It tolerates a failed minority, and nodes that finish
// late: it notifies the user, and the result comes from the other nodes.
func (c *Cluster) waitForNodes(ended <-chan nodeExit, notify func(text string)) error {
	var late <-chan time.Time
	exited := map[string]bool{}
	lost := 0
	for len(exited) < len(c.Layout.Nodes) {
		select {
		case e := <-ended:
			exited[e.node] = true
			switch {
			case e.err == nil && late == nil:
				late = time.After(remainingNodesExitTimeout)
			case errors.Is(e.err, supervise.ErrCrashLoop) && 2*(lost+1) < len(c.Layout.Nodes):
				lost++
				notify("the run continues without a node: " + e.err.Error())
			case e.err != nil:
				return e.err
			}
		case <-late:
			for _, n := range c.Layout.Nodes {
				if !exited[n.ID] {
					notify(fmt.Sprintf("%s did not finish with the other nodes: see %s", n.ID, c.supervisor.LogPath(n.ID)))
				}
			}
			return nil
		}
	}
	return nil
}

// statusPollInterval is the time between two queries of the run's progress.
const statusPollInterval = 250 * time.Millisecond

// Info is the content of cluster.json: the addresses of the nodes' pages, which are secret, and the PIDs of a run's processes.
type Info struct {
	HTTP []string       `json:"http"`
	PIDs map[string]int `json:"pids"`
}

// watchProgress keeps cluster.json up to date, and passes the cluster's status to show.
func (c *Cluster) watchProgress(ctx context.Context, urls []string, show func(liveURL string, s web.Status)) {
	at := Info{HTTP: urls}
	asker := web.NewStatusClient(at.HTTP, "", nil)
	defer asker.Close()
	tick := time.NewTicker(statusPollInterval)
	defer tick.Stop()
	for {
		at.PIDs = c.supervisor.PIDs()
		if text, err := json.Marshal(at); err == nil {
			_ = atomicfile.WriteSecretNoSync(filepath.Join(c.Dir, "cluster.json"), append(text, '\n'))
		}
		if s, err := asker.Status(ctx); err == nil {
			show(at.HTTP[0]+"/", s)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
