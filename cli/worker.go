package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/config"
	"weir/internal/build"
	"weir/internal/logline"
	"weir/trainer"
	"weir/transport"
	"weir/worker"
)

// clusterFlags are the flags that nodes and workers share.
type clusterFlags struct {
	Config   string   `required:"" placeholder:"F" builtin:"" help:"The config of the run, a YAML file; the same on every machine."`
	Set      []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key, such as stop.versions=10. May be repeated."`
	Cluster  string   `required:"" placeholder:"F" help:"The cluster file: nodes, workers and their addresses."`
	ID       string   `required:"" name:"id" placeholder:"NAME" help:"This process's name in the cluster file."`
	Keys     string   `placeholder:"DIR" help:"This process's key folder, created by weir keys."`
	Insecure bool     `help:"Allow running without keys on addresses that other machines can reach. Only for trusted networks."`
	JSONLog  bool     `name:"json-log" help:"Log in JSON."`
	Job      bool     `help:"For batch systems: exit with status 0 only if the run has finished well, with 2 if it has failed, and with 143 after a signal."`
	logFlags
}

// errTerminated ends a process with --job that a signal has stopped before the end of its run.
var errTerminated = errors.New("stopped by a signal; the same command continues the run")

// reportSignal returns the error of a process that may have been asked to stop.
func (c *clusterFlags) reportSignal(ctx context.Context, err error) error {
	if err = ignoreCanceled(err); c.Job && ctx.Err() != nil && !errors.Is(err, worker.ErrRunFailed) {
		return errors.Join(errTerminated, err)
	}
	return err
}

type workerCmd struct {
	clusterFlags
	Clients config.ClientIDs `placeholder:"IDS" help:"Clients to host, such as 0-12,20 (default: as in the cluster file)."`
	Dir     string           `placeholder:"DIR" help:"Folder for the clients' state; each run needs its own (default: workers/RUN/NAME)."`
	dataFlag
	Processes int           `placeholder:"N" help:"Number of trainer processes on this machine (default: problem.processes)."`
	Devices   []string      `name:"device" sep:"none" placeholder:"GPU" help:"A GPU for this worker's trainers (default: problem.devices). May be repeated."`
	Emulate   bool          `help:"Slow down rounds and transfers to match clients.speed and clients.link."`
	RealSpeed bool          `help:"With --emulate, slow down only the transfers."`
	Drain     time.Duration `default:"25s" placeholder:"TIME" help:"How long the first Ctrl-C or SIGTERM waits for rounds in progress (default: ${default})."`
	Resume    bool          `help:"If the run in --dir has failed, wait for the nodes to resume it, and do not exit."`
	Rules     string        `hidden:"" help:"File with the rules of a site, which weir join writes."`

	SendErrors bool `env:"WEIR_SEND_ERRORS" help:"Send the nodes the text of the trainer's errors and warnings, which may quote data."`
}

func (workerCmd) Help() string {
	return `A worker hosts clients: it trains on their data on this machine and sends the updates to the leading coordinator node.
It waits for the cluster to come up, reconnects after an outage, and exits when the run finishes. It also exits if no leader
responds and --dir belongs to a finished run, or to another config.

Pending updates lie in --dir. A worker that was killed resumes when it is restarted with the same folder. Ctrl-C or SIGTERM
stops it cleanly: its clients finish their rounds, for at most --drain, and leave the run, which continues without them. A
synchronous round first waits 10 s, in case the other workers stop too. A second signal stops the worker at once.

A worker runs at the speed of its machine. With --emulate it is slowed down to the machines and links in the config;
clients.dropout has no effect.

Examples:

  weir worker --config run.yaml --cluster cluster.yaml --id worker-1 --keys keys/worker-1
  weir worker --config run.yaml --cluster cluster.yaml --id worker-2 --data datasets --json-log`
}

// Run hosts clients until the run has stopped.
func (c *workerCmd) Run(ctx context.Context, term console.Terminal) error {
	cfg, cluster, folder, err := c.load()
	if err != nil {
		return err
	}
	clients, err := c.hostedClients(cluster)
	if err != nil {
		return err
	}
	if c.Dir == "" {
		c.Dir = filepath.Join("workers", transport.Token(cfg.Name), c.ID)
	}
	restrictToOwner(c.Dir)
	w := worker.Config{
		Name: c.ID, Clients: clients, Dir: c.Dir, Data: c.Data, Processes: c.Processes, Run: cfg, OwnProcess: true,
		ReportsFailure: c.Job, Subjects: transport.NewSubjects(cluster.Run), Emulate: c.Emulate, KeepsRealSpeed: c.RealSpeed,
		WillReturn: c.Job, AwaitsResume: c.Resume, Drain: c.Drain, Log: c.newLogger(term.Err, c.JSONLog).With(zap.String("worker", c.ID)),
	}
	if w.Rules, err = worker.ReadSitePolicy(c.Rules); err != nil {
		return console.Usagef("--rules: %v", err)
	}
	if c.Rules == "" { // at a site, only site.yaml decides
		w.Rules.OmitsText = !c.SendErrors
	}
	if w.Rules.Devices == nil { // a site's rules take precedence over --device
		w.Rules.Devices = c.Devices
	}
	if err := w.Validate(); err != nil {
		return console.Usagef("%v", err)
	}
	if display.IsTerminal(term.Err) && !c.JSONLog {
		fmt.Fprintf(term.Err, "%s hosts %d clients of %s; Ctrl-C stops it after the current rounds, a second Ctrl-C at once\n",
			c.ID, len(clients), cfg.Name)
	}
	w.Log.Info("worker starts", zap.String("build", build.Version()), zap.Int("clients", len(clients)), logline.WorkerStarts.Field())
	logDescription(w.Log, cfg)
	err = serveRun(ctx, w, transport.DialConfig{Cluster: cluster, Name: c.ID, Keys: folder, Log: w.Log}.WithSharedDetector())
	switch {
	case errors.Is(err, worker.ErrRunOver):
		w.Log.Warn(err.Error(), zap.String("folder", c.Dir))
		return nil
	case errors.Is(err, trainer.ErrUnsupported): // exit status 2 tells a supervisor not to restart the worker
		return console.Usagef("%v", err)
	}
	return c.reportSignal(ctx, err)
}

// serveRun connects a worker to its cluster, and runs it.
func serveRun(ctx context.Context, w worker.Config, to transport.DialConfig) error {
	dial := func(ctx context.Context) (transport.Conn, error) { return transport.Dial(ctx, to) }
	err := worker.CheckFolder(ctx, w, dial)
	if err != nil {
		return err
	}
	for _, conn := range []*transport.Conn{&w.Conn, &w.Bulk} {
		if *conn, err = dial(ctx); err != nil {
			return err
		}
		defer (*conn).Close()
	}
	return worker.Run(ctx, w)
}

// ignoreCanceled returns err, or nil if err says that the process was asked to stop.
func ignoreCanceled(err error) error {
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// hostedClients returns the clients to host, from --clients or else from the cluster file.
func (c *workerCmd) hostedClients(cluster config.Cluster) ([]uint32, error) {
	if c.Clients.Len() > 0 {
		return slices.Collect(c.Clients.All()), nil
	}
	w, known := cluster.Worker(c.ID)
	if !known {
		return nil, console.Usagef("--id %s: %s names no such worker: add it to that file, or pass --clients", c.ID, c.Cluster)
	}
	return slices.Collect(w.Clients.All()), nil
}
