package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"weir/cli/console"
	"weir/cli/internal/runfolder"
	"weir/cli/local"
	"weir/config"
	"weir/coordinator"
	"weir/keys"
	"weir/protocol"
	"weir/transport"
)

type nodesCmd struct {
	Add    nodesAddCmd    `cmd:"" help:"Add a new coordinator node to the run."`
	Remove nodesRemoveCmd `cmd:"" help:"Remove a coordinator node permanently."`
	Lead   nodesLeadCmd   `cmd:"" help:"Make a node the leader."`
	Rescue nodesRescueCmd `cmd:"" help:"Recover from one node after a majority has lost its data."`
	Stop   nodesStopCmd   `cmd:"" help:"Stop the run. Every node writes its record."`
	Retire nodesRetireCmd `cmd:"" help:"Remove a client that will not return from the run."`
}

// operatorFlags are the flags of the commands with which an operator controls a run.
type operatorFlags struct {
	Config   string `required:"" placeholder:"F" builtin:"" help:"The config of the run, a YAML file."`
	Cluster  string `required:"" placeholder:"F" help:"The cluster file: nodes, workers and their addresses."`
	Keys     string `placeholder:"DIR" help:"The operator's key folder, created by weir keys."`
	Insecure bool   `help:"Allow running without keys on addresses that other machines can reach."`
}

type nodesAddCmd struct {
	operatorFlags
	ID string `arg:"" help:"The node's name in the cluster file."`
}

func (nodesAddCmd) Help() string {
	return `First add the node to the cluster file, create its keys with weir keys add, and start it. The leader then sends it a
snapshot of the run. The node becomes a voter once it has caught up.

Example:

  weir nodes add node-4 --config run.yaml --cluster cluster.yaml --keys keys/operator`
}

// Run adds a node.
func (c *nodesAddCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.sendControlRequest(ctx, term, c.ID+" is added", func(cluster config.Cluster) (protocol.Control, error) {
		if _, known := cluster.Node(c.ID); !known {
			return protocol.Control{}, console.Usagef("%s has no node %s: add it to that file first", c.Cluster, c.ID)
		}
		return protocol.Control{Add: c.ID}, nil
	})
}

type nodesRemoveCmd struct {
	operatorFlags
	ID string `arg:"" help:"The node's name."`
}

// Run removes a node.
func (c *nodesRemoveCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.sendControlRequest(ctx, term, c.ID+" is removed", func(config.Cluster) (protocol.Control, error) {
		return protocol.Control{Remove: c.ID}, nil
	})
}

type nodesLeadCmd struct {
	operatorFlags
	ID string `arg:"" help:"The node's name."`
}

func (nodesLeadCmd) Help() string {
	return `The leader receives every update and sends it to all other nodes, so it should have the fastest link. The run pauses
until the node has the whole log, and loses no update. A later election may choose any node.

Example:

  weir nodes lead node-2 --config run.yaml --cluster cluster.yaml --keys keys/operator`
}

// Run moves the leadership.
func (c *nodesLeadCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.sendControlRequest(ctx, term, c.ID+" is the leader", func(config.Cluster) (protocol.Control, error) {
		return protocol.Control{Lead: c.ID}, nil
	})
}

type nodesRescueCmd struct {
	ID  string `arg:"" help:"The node's name."`
	Dir string `required:"" placeholder:"DIR" help:"The node's folder, its --dir. The node must be stopped."`
}

func (nodesRescueCmd) Help() string {
	return `Raft needs a majority of the nodes to commit. If a majority loses its folders permanently, the remaining nodes cannot know
what was committed, and the run stalls. To recover, choose the node with the newest log (weir status shows each node's
version, or for an unreachable node its version at the last contact), stop every node, and run this command. The chosen node
then forms a cluster on its own.

Updates that only the lost folders held are lost. Start the chosen node, and then the others with empty folders: they copy
its state and become voters. Never start a node from any other old folder again.

A run with privacy.kind client ends instead, and keeps its model: repeating the lost versions would exceed its budget.

Example:

  weir nodes rescue node-1 --dir nodes/quickstart/node-1`
}

// Run makes one node the only voter of its cluster.
func (c *nodesRescueCmd) Run(term console.Terminal) error {
	umask(0o077)
	r, err := coordinator.Rescue(c.Dir, c.ID)
	if err != nil {
		return err
	}
	if r.Lost > 0 {
		fmt.Fprintf(term.Out, "at least %d log entries that the other nodes had committed are lost\n", r.Lost)
	}
	_, err = fmt.Fprintf(term.Out,
		"%s is now the only voter, with the log up to entry %d: start it, then the other nodes with empty folders\n", r.Node, r.Last)
	return err
}

type nodesStopCmd struct {
	operatorFlags
	Why string `default:"by hand" help:"The reason to store in the run's record (default ${default})."`
}

// Run stops the run.
func (c *nodesStopCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.sendControlRequest(ctx, term, "the run is stopping", func(config.Cluster) (protocol.Control, error) {
		return protocol.Control{Stop: c.Why}, nil
	})
}

type nodesRetireCmd struct {
	operatorFlags
	Client uint32 `arg:"" help:"The client's number."`
}

func (nodesRetireCmd) Help() string {
	return `An offline client keeps its share of the model: its data still counts, and with aggregate.memory mean so does its last
update. Once the client is retired, neither counts. It may rejoin later as a new client.

Example:

  weir nodes retire 17 --config run.yaml --cluster cluster.yaml --keys keys/operator`
}

// Run retires a client.
func (c *nodesRetireCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.sendControlRequest(ctx, term, fmt.Sprintf("client %d is retired", c.Client), func(config.Cluster) (protocol.Control, error) {
		return protocol.Control{Retire: &c.Client}, nil
	})
}

// controlRequestTimeout limits a control request, including any leader election in the meantime.
const controlRequestTimeout = 15 * time.Second

// sendControlRequest sends the request made by build to the leader, and prints success once it is
// applied.
func (c *operatorFlags) sendControlRequest(ctx context.Context, term console.Terminal, success string,
	build func(config.Cluster) (protocol.Control, error),
) error {
	cfg, err := config.Load(c.Config, nil)
	if err != nil {
		return err
	}
	cluster, err := config.LoadCluster(c.Cluster)
	if err != nil {
		return err
	}
	if cluster, err = cluster.For(cfg); err != nil {
		return err
	}
	if ofUp := local.LocateOperatorKeys(filepath.Dir(c.Cluster)); c.Keys == "" && runfolder.PathExists(ofUp, "") {
		c.Keys = ofUp
	}
	folder, err := keys.Open(c.Keys, c.Insecure, cluster)
	if err != nil {
		return console.Usagef("%v", err)
	}
	order, err := build(cluster)
	if err != nil {
		return err
	}
	order.Name = cfg.Name
	ctx, cancel := context.WithTimeout(ctx, controlRequestTimeout)
	defer cancel()
	if err := transport.SendControl(ctx, cluster, folder, order); err != nil {
		return err
	}
	_, err = fmt.Fprintln(term.Out, success)
	return err
}
