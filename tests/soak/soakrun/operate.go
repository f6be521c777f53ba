package main

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"weir/config"
	"weir/internal/json"
)

// This file performs the operator procedures of docs/cluster.md on a running cluster. Worker faults
// pause meanwhile, since a worker might otherwise start while its keys are being replaced.

// runOperatorCommand retries a weir command until it succeeds, since the cluster may have no leader
// yet.
func (c *cluster) runOperatorCommand(args ...string) {
	if args[0] == "nodes" {
		args = append(args, "--config", "run.yaml", "--cluster", c.labPath("cluster.yaml"), "--keys", c.labPath("keys", "operator"))
	} else {
		args = append(args, c.labPath("cluster.yaml"), "--out", c.labPath("keys"))
	}
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		out, err := exec.Command(c.binary, args...).CombinedOutput()
		if err == nil || bytes.Contains(out, []byte("is not a node of this run")) { // the first answer was lost
			return
		}
		if time.Since(began) > recoveryTimeout {
			c.reportFinding("weir %v: %s", args, bytes.TrimSpace(out))
			return
		}
	}
}

// restart ends processes cleanly, and starts them again.
func (c *cluster) restart(names ...string) {
	for _, name := range names {
		c.signalAndWait(name, syscall.SIGTERM)
	}
	for _, name := range names {
		c.start(name)
	}
}

func (c *cluster) renewKeys(_ context.Context, node string, r *rand.Rand) {
	worker := c.workers[r.IntN(len(c.workers))]
	c.signalAndWait(worker, syscall.SIGTERM) // while its key still lets it deliver
	c.runOperatorCommand("keys", "add", "--renew", node, "--renew", worker)
	c.restart(node)
	c.start(worker)
}

func (c *cluster) replaceNode(_ context.Context, node string, _ *rand.Rand) {
	c.signalAndWait(node, syscall.SIGTERM)
	c.runOperatorCommand("nodes", "remove", node)
	c.clearFolder(node)
	c.start(node)
	c.runOperatorCommand("nodes", "add", node)
}

// writeClusterFile writes the cluster file with other workers.
func (c *cluster) writeClusterFile(workers []config.Worker) {
	file := map[string][]map[string]any{}
	for _, n := range c.topology.Nodes {
		file["nodes"] = append(file["nodes"], map[string]any{"id": n.ID, "host": n.Host, "raft": n.Raft, "routes": n.Routes})
	}
	for _, w := range workers {
		file["workers"] = append(file["workers"], map[string]any{"id": w.ID, "clients": w.Clients.String()})
	}
	text, err := json.MarshalIndent(file)
	if err == nil {
		err = os.WriteFile(c.labPath("cluster.yaml"), text, 0o666)
	}
	if err != nil {
		c.reportFinding("%v", err)
	}
}

// changeNodePorts changes a node's raft and route ports.
func (c *cluster) changeNodePorts(_ context.Context, node string, _ *rand.Rand) {
	n := &c.topology.Nodes[slices.Index(c.nodes, node)]
	n.Raft, n.Routes = n.Raft+1, n.Routes+1
	c.writeClusterFile(c.topology.Workers)
	c.restart(node)
}

// moveClient moves a client from the last worker to the first, and back.
func (c *cluster) moveClient(ctx context.Context, _ string, r *rand.Rand) {
	moved := slices.Clone(c.topology.Workers)
	from, to := &moved[len(moved)-1], &moved[0]
	own := slices.Collect(from.Clients.All())
	from.Clients, to.Clients = config.NewClientIDs(own[1:]), config.NewClientIDs(append(slices.Collect(to.Clients.All()), own[0]))
	for _, workers := range [][]config.Worker{moved, c.topology.Workers} {
		c.signalAndWait(from.ID, syscall.SIGTERM)
		c.signalAndWait(to.ID, syscall.SIGTERM)
		c.writeClusterFile(workers)
		c.runOperatorCommand("keys", "add")
		time.Sleep(1500 * time.Millisecond) // nodes read the list of users every second
		c.start(from.ID)
		c.start(to.ID)
		sleep(ctx, randomDuration(r, time.Second, 3*time.Second))
	}
}
