package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// rollingUpgradeCasePrefix begins the names of the cases with which a whole cluster is upgraded.
const rollingUpgradeCasePrefix = "cluster-"

// checkJoin starts a run on a node and a worker of the release. Today's worker, and then today's
// node, must continue it with the same files.
func (p *releasePair) checkJoin(ctx context.Context, dir string, rc runCase, ref *referenceSimulation) error {
	c, err := p.newCluster(dir, rc, 1, 1, ref.result.Clients)
	if err != nil {
		return err
	}
	defer c.close()
	if err := c.startAll(ctx, p.old); err != nil {
		return fmt.Errorf("the release fails on this case: %w", err)
	}
	order := []string{"worker-1", "node-1"}
	// With clients.durations and fedfix, a node before 0.4.0 may answer nobody once its last worker has left.
	config, err := os.ReadFile(rc.configPath)
	if err != nil {
		return err
	}
	if !slices.Contains(p.earlierVersions, "0.3.0") &&
		bytes.Contains(config, []byte("durations:")) && bytes.Contains(config, []byte("fedfix")) {
		slices.Reverse(order)
	}
	for _, name := range order {
		if err := c.restartWithBuild(ctx, p.current, name); err != nil {
			return fmt.Errorf("after the upgrade of %s: %w", name, err)
		}
	}
	return nil
}

// checkRollingUpgrade starts a run with the release, upgrades every process, and downgrades it
// again. Then it stops the run, and checks that nothing was lost.
func (p *releasePair) checkRollingUpgrade(ctx context.Context, dir string, rc runCase, ref *referenceSimulation) error {
	c, err := p.newCluster(dir, rc, 3, 2, ref.result.Clients)
	if err != nil {
		return err
	}
	defer c.close()
	c.auditEnabled = true
	if err := c.startAll(ctx, p.old); err != nil {
		return fmt.Errorf("the release fails on this case: %w", err)
	}
	// Each worker meets a leader of the other build, in both directions.
	order := []string{"worker-1", "node-1", "node-2", "worker-2", "node-3"}
	for i, b := range []build{p.current, p.old} {
		for _, name := range order {
			if err := c.restartWithBuild(ctx, b, name); err != nil {
				return fmt.Errorf("after the %s of %s: %w", []string{"upgrade", "downgrade"}[i], name, err)
			}
		}
	}
	if _, err := p.current.runWeir(ctx, dir, "nodes", "stop", "--config", rc.configPath, "--cluster", "cluster.yaml"); err != nil {
		return err
	}
	for _, process := range c.processes {
		if err := process.wait(ctx); err != nil {
			return err
		} else if process.err != nil {
			return process.exitError()
		}
	}
	return c.audit(ctx, p.old, p.current)
}

// audit compares the nodes' records with each other, with the commits acknowledged to workers, and
// with each build's replay of the log.
func (c *cluster) audit(ctx context.Context, builds ...build) error {
	var records [3][]byte
	for i, file := range []string{"versions.csv", "updates.csv", "model.safetensors"} {
		for _, node := range c.nodes {
			b, err := os.ReadFile(filepath.Join(c.dir, node, "run", file))
			if err != nil {
				return err
			}
			if records[i] != nil && !bytes.Equal(records[i], b) {
				return fmt.Errorf("%s: %s differs from the copy on %s", node, file, c.nodes[0])
			}
			records[i] = b
		}
	}
	if err := c.requireAckedUpdatesRecorded(records[1]); err != nil {
		return err
	}
	versions := bytes.Count(records[0], []byte("\n")) - 2 // without the header and the initial model
	for _, b := range builds {
		out, err := b.runWeir(ctx, c.dir, "replay", "--json", c.nodes[0])
		if err != nil {
			return err
		}
		if want := fmt.Sprintf(`"versions": %d,`, versions); !strings.Contains(out, want) {
			return fmt.Errorf("%s replay: %s, want %s", b.binary(), out, want)
		}
	}
	return nil
}

// These patterns extract client, round and version from a worker's log and from updates.csv.
var (
	commitLogLinePattern = regexp.MustCompile(`\tcommitted\t.*"client": (\d+), "round": (\d+), .*"version": (\d+)`)
	updatesCSVRowPattern = regexp.MustCompile(`(?m)^(\d+),(\d+),(?:[^,]*,){7}(\d+),`)
)

// requireAckedUpdatesRecorded requires that the record has every update that was acknowledged to a
// worker, exactly once.
func (c *cluster) requireAckedUpdatesRecorded(updates []byte) error {
	in := map[string]string{}
	for _, row := range updatesCSVRowPattern.FindAllSubmatch(updates, -1) {
		id := string(row[1]) + "," + string(row[2])
		if before, twice := in[id]; twice {
			return fmt.Errorf("update %s is in the versions %s and %s", id, before, row[3])
		}
		in[id] = string(row[3])
	}
	for _, worker := range c.workers {
		log, err := os.ReadFile(filepath.Join(c.dir, worker+".log"))
		if err != nil {
			return err
		}
		all := commitLogLinePattern.FindAllSubmatch(log, -1)
		if len(all) == 0 {
			return fmt.Errorf("no update was acknowledged to %s", worker)
		}
		for _, update := range all {
			if id := string(update[1]) + "," + string(update[2]); in[id] != string(update[3]) {
				return fmt.Errorf("%s was told that update %s is in version %s, the record has it in %q", worker, id, update[3], in[id])
			}
		}
	}
	return nil
}
