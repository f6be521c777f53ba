package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/build"
	"weir/trainer"
	"weir/transport"
	"weir/worker"
)

// clusterFlags are the flags of every process of a cluster.
type clusterFlags struct {
	Config   string   `required:"" placeholder:"F" help:"The config of the run, a YAML file; the same on every machine."`
	Set      []string `sep:"none" placeholder:"KEY=VALUE" help:"Change one key of the config, such as stop.versions=10. May be repeated."`
	Cluster  string   `required:"" placeholder:"F" help:"The cluster file: nodes, workers and their addresses."`
	ID       string   `required:"" name:"id" placeholder:"NAME" help:"This process's name in the cluster file."`
	Keys     string   `placeholder:"DIR" help:"This process's folder of keys, made by weir keys."`
	Insecure bool     `help:"Run without keys on addresses that others can reach. Only for trusted networks."`
	JSONLog  bool     `name:"json-log" help:"Log in JSON."`
	logFlags
}

type workerCmd struct {
	clusterFlags
	Clients config.ClientIDs `placeholder:"IDS" help:"Clients to host, such as 0-12,20 (default: those of the cluster file)."`
	Dir     string           `placeholder:"DIR" help:"Folder for the clients' state; one for each run (default: workers/RUN/NAME)."`
	dataFolder
	Processes int           `placeholder:"N" help:"Processes of a trainer on this machine (default: problem.processes)."`
	Devices   []string      `name:"device" sep:"none" placeholder:"GPU" help:"A GPU for this worker's trainers (default: problem.devices). May be repeated."`
	Emulate   bool          `help:"Wait as long as clients.speed and clients.link say."`
	Drain     time.Duration `default:"25s" placeholder:"TIME" help:"How long the first Ctrl-C or SIGTERM waits for rounds under way (default: ${default})."`
	Rules     string        `hidden:"" help:"File with the rules of a site, which weir join writes."`
}

func (workerCmd) Help() string {
	return `A worker hosts clients: it trains on their data on this machine and sends the updates to the leading coordinator node.
It waits for a cluster that is not there yet, reconnects to one that was away, and ends with the run.

Pending updates lie in --dir. A worker that was killed continues when it is started again with the same folder. Ctrl-C
or SIGTERM ends it cleanly: its clients finish their rounds, for at most --drain, and leave the run, which continues
without them. A second one ends it at once.

A worker is as fast as its machine. With --emulate it is as slow as the clients' machines and links in the config;
clients.dropout has no effect.

Examples:

  weir worker --config run.yaml --cluster cluster.yaml --id worker-1 --keys keys/worker-1
  weir worker --config run.yaml --cluster cluster.yaml --id worker-2 --data datasets --json-log`
}

// Run hosts clients until the run has stopped.
func (c *workerCmd) Run(ctx context.Context, term terminal) error {
	cfg, cluster, folder, err := c.open()
	if err != nil {
		return err
	}
	clients, err := c.clients(cluster)
	if err != nil {
		return err
	}
	if c.Dir == "" {
		c.Dir = filepath.Join("workers", transport.Token(cfg.Name), c.ID)
	}
	private(c.Dir)
	w := worker.Config{
		Name: c.ID, Clients: clients, Dir: c.Dir, Data: c.Data, Processes: c.Processes, Run: cfg,
		Subjects: transport.NewSubjects(cluster.Run),
		Emulate:  c.Emulate, Drain: c.Drain, Log: c.newLog(term.err, c.JSONLog).With(zap.String("worker", c.ID)),
	}
	if w.Rules, err = worker.ReadRules(c.Rules); err != nil {
		return usage("--rules: %v", err)
	}
	if w.Rules.Devices == nil { // a site's rules come first
		w.Rules.Devices = c.Devices
	}
	if err := w.Validate(); err != nil {
		return usage("%v", err)
	}
	if isTerminal(term.err) && !c.JSONLog {
		fmt.Fprintf(term.err, "%s hosts %d clients of %s; Ctrl-C lets them finish their rounds and leave, a second one ends at once\n", c.ID, len(clients), cfg.Name)
	}
	w.Log.Info("worker starts", zap.String("build", build.Version()), zap.Int("clients", len(clients)))
	dial := transport.DialConfig{Cluster: cluster, Name: c.ID, Keys: folder, Log: w.Log}
	for _, conn := range []*transport.Conn{&w.Conn, &w.Bulk} {
		if *conn, err = transport.Dial(ctx, dial); err != nil {
			return unlessLeaving(err)
		}
		defer (*conn).Close()
	}
	err = worker.Run(ctx, w)
	if errors.Is(err, trainer.ErrUnsupported) { // a supervisor must not start the worker again
		return usage("%v", err)
	}
	return unlessLeaving(err)
}

// unlessLeaving returns err, or nil if the process was asked to end.
func unlessLeaving(err error) error {
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// clients returns the clients to host.
func (c *workerCmd) clients(cluster config.Cluster) ([]uint32, error) {
	if c.Clients.Len() > 0 {
		return slices.Collect(c.Clients.All()), nil
	}
	w, known := cluster.Worker(c.ID)
	if !known {
		return nil, usage("--id %s: %s names no such worker: add it there, or say which --clients it hosts", c.ID, c.Cluster)
	}
	return slices.Collect(w.Clients.All()), nil
}
