package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"weir/cli/console"
	"weir/config"
	"weir/coordinator"
	"weir/coordinator/quorum"
	"weir/internal/build"
	"weir/internal/ending"
	"weir/keys"
	"weir/record"
	"weir/transport"
	"weir/worker"
)

type coordinatorCmd struct {
	clusterFlags
	Dir string `placeholder:"DIR" help:"Folder for the node's log, snapshots and record; each run needs its own (default: nodes/RUN/NAME)."`
	dataFlag
	Stay   bool   `help:"Keep serving the run's pages after it finishes, until Ctrl-C or SIGTERM. Useful where finished processes are restarted, as on Kubernetes."`
	Resume bool   `help:"Apply this config's stop conditions to the run in --dir, and resume it if it has finished or failed. Pass it to all nodes together."`
	Record string `placeholder:"frames" enum:",frames" default:"" help:"Record the whole log, for weir replay. The only value is frames."`

	RestartsWorkers bool `hidden:"" help:"A supervisor starts every worker again that has exited, as weir up does."`
}

func (coordinatorCmd) Help() string {
	return `Coordinator nodes replicate the run's log and model with raft. One of them is the leader, and another takes over if it
fails. Start every node that the cluster file names, in any order.

A node that was killed resumes when it is restarted with the same --dir. If a node's folder is lost, start the node with an
empty one: it copies the state from the others.

The node embeds a NATS server, unless the cluster file names an external one, and serves the run's live page on its http port.
It exits when the run finishes, unless --stay is set. Ctrl-C or SIGTERM shuts it down cleanly.

To add a node to a running cluster, name it in the cluster file, start it, and run weir nodes add.

Examples:

  weir coordinator --config run.yaml --cluster cluster.yaml --id node-1 --keys keys/node-1
  weir coordinator --config run.yaml --cluster cluster.yaml --id node-2 --record frames`
}

// Run runs one node until the run has finished.
func (c *coordinatorCmd) Run(ctx context.Context, term console.Terminal) error {
	cfg, cluster, folder, err := c.load()
	if err != nil {
		return err
	}
	c.Dir = cmp.Or(c.Dir, filepath.Join("nodes", transport.Token(cfg.Name), c.ID))
	node := coordinator.Config{
		Node: c.ID, Dir: c.Dir, Data: c.Data, Run: coordinator.InheritFromFolder(cfg, c.Dir), Written: &cfg,
		Workers: cluster.Workers, Subjects: transport.NewSubjects(cluster.Run), Shared: cluster.NATS.URL != "",
		RecordFrames: c.Record == "frames", Stay: c.Stay, Resume: c.Resume, AwaitsWorkers: c.Job, RestartsWorkers: c.RestartsWorkers,
		Log: c.newLogger(term.Err, c.JSONLog), OwnProcess: true,
	}
	logDescription(node.Log, node.Run)
	for _, w := range append(cfg.Warnings(), cluster.Warnings()...) {
		node.Log.Warn(w.Error())
	}
	for {
		err := c.runNode(ctx, node, cluster, folder)
		restart := (*coordinator.RestartError)(nil)
		if !errors.As(err, &restart) || ctx.Err() != nil {
			return c.reportEnd(ctx, err)
		}
		node.Log.Info(restart.Error())
		node.Run = restart.Run
	}
}

// reportEnd returns the error of a node that has ended with err. With --job, its record decides.
func (c *coordinatorCmd) reportEnd(ctx context.Context, err error) error {
	if !c.Job || err != nil {
		return c.reportSignal(ctx, err)
	}
	summary, hasFinished, err := record.ReadSummary(filepath.Join(c.Dir, "run"))
	if err != nil || !hasFinished {
		return cmp.Or(err, errTerminated)
	}
	return checkRunResult(summary)
}

// checkRunResult returns an error if a finished run has failed or diverged.
func checkRunResult(s record.Summary) error {
	if ending.Reason(s.StoppedBy).HasFailed() {
		return fmt.Errorf("%w: %s", worker.ErrRunFailed, cmp.Or(s.Error, s.StoppedBy))
	}
	return nil
}

// runNode opens the ports and connections of a node, and runs it once.
func (c *coordinatorCmd) runNode(ctx context.Context, node coordinator.Config, cluster config.Cluster, folder *keys.Folder) (err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	at, known := cluster.Node(c.ID)
	if !known {
		return console.Usagef("--id %s: %s names no such node", c.ID, c.Cluster)
	}
	log := node.Log
	restrictToOwner(node.Dir)
	node.Timeouts = quorum.Timeouts{
		Heartbeat: time.Duration(cluster.Timeouts.Heartbeat),
		Election:  time.Duration(cluster.Timeouts.Election),
	}
	node.HTTPPublic = folder == nil // on loopback, or with --insecure
	for _, n := range cluster.Nodes {
		node.Members = append(node.Members, quorum.Member{ID: n.ID, Raft: n.RaftAddr(), HTTP: n.HTTPAddr()})
	}
	if node.HTTP, err = net.Listen("tcp", net.JoinHostPort(at.Bind(), strconv.Itoa(at.HTTP))); err != nil {
		return fmt.Errorf("%s: http: %w%s", c.ID, err, portInUseHint(err, "http"))
	}
	if folder != nil {
		node.HTTP, node.Keys = tls.NewListener(node.HTTP, folder.HTTPServerTLS()), folder
	}
	peers, err := quorum.ListenTCP(net.JoinHostPort(at.Bind(), strconv.Itoa(at.Raft)), folder.PeerTLS(), log)
	if err != nil {
		return fmt.Errorf("%s: raft: %w%s", c.ID, err, portInUseHint(err, "raft"))
	}
	defer peers.Close()
	node.Raft = peers
	dial := transport.DialConfig{Cluster: cluster, Name: c.ID, Keys: folder, Log: log}
	if cluster.NATS.URL == "" {
		dial.Server, err = transport.StartServer(ctx, transport.ServerConfig{Cluster: cluster, Node: c.ID, Keys: folder, Log: log})
		if err != nil {
			return fmt.Errorf("%w%s", err, portInUseHint(err, "nats, routes"))
		}
		defer dial.Server.Close()
		node.Bar = dial.Server.Ban
	}
	if folder != nil {
		go folder.Users.Watch(ctx, func(err error) { reloadUsers(err, dial.Server, log) })
	}
	if node.Conn, err = transport.Dial(ctx, dial); err != nil {
		return ignoreCanceled(err)
	}
	defer node.Conn.Close()
	log.Info("node starts", zap.String("node", c.ID), zap.String("build", build.Version()), zap.String("raft", at.RaftAddr()),
		zap.String("http", at.HTTPAddr()))
	return ignoreCanceled(coordinator.Run(ctx, node))
}

// reloadUsers applies a changed users.json to the NATS server. err is the error of reading the
// file.
func reloadUsers(err error, server *transport.Server, log *zap.Logger) {
	if err == nil && server != nil {
		err = server.ReloadUsers()
	}
	if err != nil {
		log.Warn("cannot apply the new users.json", zap.Error(err))
		return
	}
	log.Info("applied the new users.json; removed users no longer have access")
}

// portInUseHint returns a hint if err says that a port is in use, or else "". It searches the text
// of err, since the NATS server's error has no type.
func portInUseHint(err error, key string) string {
	if strings.Contains(err.Error(), "address already in use") {
		return " (another node or run may be using this port; give weir launch ssh another --port, or change it in the cluster file: " +
			key + ")"
	}
	return ""
}

// load reads what every process of a cluster needs: the config, the cluster file, and its keys.
func (c *clusterFlags) load() (config.Config, config.Cluster, *keys.Folder, error) {
	cfg, err := config.Load(c.Config, c.Set)
	if err != nil {
		return cfg, config.Cluster{}, nil, err
	}
	cluster, err := config.LoadCluster(c.Cluster)
	if err != nil {
		return cfg, cluster, nil, err
	}
	if cluster, err = cluster.For(cfg); err != nil {
		return cfg, cluster, nil, err
	}
	folder, err := keys.Open(c.Keys, c.Insecure, cluster)
	if err != nil {
		return cfg, cluster, nil, console.Usagef("%v", err)
	}
	if folder != nil && folder.Name != c.ID {
		return cfg, cluster, nil, console.Usagef("--keys %s: has the keys of %s, this is %s", c.Keys, folder.Name, c.ID)
	}
	return cfg, cluster, folder, nil
}
