package slurm

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/config"
)

// A job learns its machines only when it starts, and may get others after a requeue. So it begins by
// asking them for their names and for free ports, and writes its cluster file from the answers.

// Task is a task's place in its job.
type Task struct {
	Job, Rank         int
	Machine, Machines int
	IsFirstOnMachine  bool
}

// ReadTask reads the variables that srun sets.
func ReadTask() (t Task, err error) {
	read := func(name string) int {
		n, parseErr := strconv.Atoi(os.Getenv(name))
		if parseErr != nil {
			err = console.Usagef("%s is not set: only the job's script calls this command, through srun", name)
		}
		return n
	}
	t = Task{
		Job: read("SLURM_JOB_ID"), Rank: read("SLURM_PROCID"), Machine: read("SLURM_NODEID"), Machines: read("SLURM_STEP_NUM_NODES"),
		IsFirstOnMachine: read("SLURM_LOCALID") == 0,
	}
	return t, err
}

// hostsNode reports whether the task runs the node with this index. Nodes are spread over the machines.
func (t Task) hostsNode(index int) bool {
	return t.IsFirstOnMachine && index%t.Machines == t.Machine
}

// Each job begins its search at a block of its own, so jobs that start together choose different
// ports. All blocks lie below the ports of outgoing connections.
const (
	firstPort    = 20000
	portsPerNode = 4
	portsPerJob  = portsPerNode * launch.MaxNodes
	portBlocks   = 331
	blockStride  = 97 // keeps a search away from the blocks of the next jobs
)

// findFreePorts returns the first of the ports for a job's node.
func findFreePorts(job, node int) (int, error) {
	for attempt := range portBlocks {
		first := firstPort + (job+attempt*blockStride)%portBlocks*portsPerJob + node*portsPerNode
		if arePortsFree(first) {
			return first, nil
		}
	}
	return 0, fmt.Errorf("no %d ports in a row are free between %d and %d", portsPerNode, firstPort, firstPort+portBlocks*portsPerJob)
}

func arePortsFree(first int) bool {
	for port := first; port < first+portsPerNode; port++ {
		listener, err := net.Listen("tcp", fmt.Sprintf(":%d", port))
		if err != nil || listener.Close() != nil {
			return false
		}
	}
	return true
}

const probeFormat = "weir-node %d %s %d\n"

// ProbeMachine prints the address of each node that the task will run.
func (j Job) ProbeMachine(ctx context.Context, out io.Writer, t Task) error {
	host, err := os.Hostname()
	for i := range j.Plan.Nodes {
		if err == nil && t.hostsNode(i) {
			// The machines reach each other at Slurm's address. A host name need not resolve.
			host = cmp.Or(j.readFields(ctx, "node", os.Getenv("SLURMD_NODENAME"))["NodeAddr"], host)
			var port int
			if port, err = findFreePorts(t.Job, i); err == nil {
				_, err = fmt.Fprintf(out, probeFormat, i, host, port)
			}
		}
	}
	return err
}

// PlaceNodes records the job, and writes the cluster file and the keys for the addresses that ProbeMachine has printed.
func (j Job) PlaceNodes(ctx context.Context, probes io.Reader) error {
	if err := j.settleStartModel(); err != nil {
		return fmt.Errorf("problem.start: %w", err)
	}
	if err := j.recordJob(ctx); errors.As(err, new(*launch.Failure)) {
		return errors.Join(err, j.sendSignal(failureSignal, err.Error()))
	} else if err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(j.JoinPath(signalsFolder)), os.MkdirAll(j.JoinPath(signalsFolder), 0o700)); err != nil {
		return err
	}
	nodes := make([]config.Node, len(j.Plan.Nodes))
	for lines := bufio.NewScanner(probes); lines.Scan(); { // a prolog may print other lines
		var i, port int
		var host string
		if _, err := fmt.Sscanf(lines.Text()+"\n", probeFormat, &i, &host, &port); err == nil && i >= 0 && i < len(nodes) {
			nodes[i] = config.Node{ID: j.Plan.Nodes[i], Host: host, Raft: port, NATS: port + 1, Routes: port + 2, HTTP: port + 3}
		}
	}
	for i, n := range nodes {
		if n.ID == "" {
			return fmt.Errorf("no machine has reported an address for %s: every machine must see %s, and weir", j.Plan.Nodes[i], j.Dir)
		}
	}
	if err := os.MkdirAll(j.JoinPath(launch.StateFolder), 0o700); err != nil {
		return err
	}
	return launch.WriteCluster(j.JoinPath(launch.ClusterFile), j.JoinPath(launch.KeysFolder), nodes, j.Plan.Workers)
}
