package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"weir/internal/json"
)

// cluster is a run's processes, each with a folder of its name.
type cluster struct {
	dir            string
	runCase        runCase
	nodes, workers []string
	urls           []string // one for each node
	processes      map[string]*process
	auditEnabled   bool // nodes record their log, workers log every update, and every client must progress
}

// Ports come from below the range of outgoing connections, which could otherwise take the port of a
// node while it restarts.
const firstPort, portCount = 12000, 8000

var (
	portOffset = rand.Uint32N(portCount) // makes port collisions between concurrent invocations unlikely
	portsTaken atomic.Uint32
)

func reservePort() (uint32, error) {
	for range portCount {
		port := firstPort + (portOffset+portsTaken.Add(1))%portCount
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			return port, l.Close()
		}
	}
	return 0, errors.New("no port is free")
}

// reserveAdjacentPorts returns the first of some ports in a row.
func reserveAdjacentPorts(count uint32) (first uint32, err error) {
	for taken := uint32(0); taken < count && err == nil; taken++ {
		var port uint32
		if port, err = reservePort(); port != first+taken {
			first, taken = port, 0
		}
	}
	return first, err
}

// newCluster writes the cluster file.
func (p *releasePair) newCluster(dir string, rc runCase, nodes, workers, clients int) (*cluster, error) {
	c := &cluster{dir: dir, runCase: rc, processes: map[string]*process{}}
	var text strings.Builder
	text.WriteString("nodes:\n")
	for i := range nodes {
		c.nodes = append(c.nodes, fmt.Sprint("node-", i+1))
		fmt.Fprintf(&text, "- {id: %s, host: 127.0.0.1", c.nodes[i])
		for _, name := range []string{"raft", "nats", "routes", "http"} {
			port, err := reservePort()
			if err != nil {
				return nil, err
			}
			fmt.Fprintf(&text, ", %s: %d", name, port)
			if name == "http" {
				c.urls = append(c.urls, fmt.Sprint("http://127.0.0.1:", port))
			}
		}
		text.WriteString("}\n")
	}
	text.WriteString("workers:\n")
	for i := range workers {
		c.workers = append(c.workers, fmt.Sprint("worker-", i+1))
		fmt.Fprintf(&text, "- {id: %s, clients: %d-%d}\n", c.workers[i], clients*i/workers, clients*(i+1)/workers-1)
	}
	return c, errors.Join(
		os.Symlink(filepath.Join(p.inputsDir, "data"), filepath.Join(dir, "data")),
		os.WriteFile(filepath.Join(dir, "cluster.yaml"), []byte(text.String()), 0o666))
}

func (c *cluster) start(ctx context.Context, b build, name string) error {
	args := []string{"coordinator"}
	switch isWorker := slices.Contains(c.workers, name); {
	case isWorker && c.auditEnabled:
		args = []string{"worker", "--emulate", "--log-level", "debug"}
	case isWorker:
		args = []string{"worker", fmt.Sprint("--emulate=", c.runCase.emulate)}
	case c.auditEnabled:
		args = append(args, "--record", "frames")
	}
	args = append(args, "--config", cmp.Or(c.runCase.configPathWithoutStop, c.runCase.configPath),
		"--cluster", "cluster.yaml", "--id", name, "--dir", name)
	args = append(args, c.runCase.args("stop.versions=100000")...)
	p, err := b.commandInDir(c.dir).start(ctx, name+".log", b.binary(), args...)
	if err == nil {
		c.processes[name] = p
	}
	return err
}

func (c *cluster) startAll(ctx context.Context, b build) error {
	for _, name := range slices.Concat(c.nodes, c.workers) {
		if err := c.start(ctx, b, name); err != nil {
			return err
		}
	}
	return c.awaitProgress(ctx)
}

func (c *cluster) close() {
	for _, p := range c.processes {
		p.kill()
	}
}

// restartWithBuild terminates a process, and starts it again with another build.
func (c *cluster) restartWithBuild(ctx context.Context, b build, name string) error {
	if err := c.processes[name].terminate(ctx); err != nil {
		return err
	}
	if err := c.start(ctx, b, name); err != nil {
		return err
	}
	return c.awaitProgress(ctx)
}

// status is a part of what the releases' nodes serve. It is declared here, so that a renamed route
// or field fails the checks.
type status struct {
	Node    string `json:"node"`
	Leader  string `json:"leader"`
	Version uint64 `json:"version"`
	Updates struct {
		Committed uint64 `json:"committed"`
	} `json:"updates"`
	Workers []workerStatus `json:"workers"`
	Clients []struct {
		Updates uint64 `json:"updates"`
	} `json:"clients"`
}

type workerStatus struct {
	Gone bool `json:"gone"`
}

var statusClient = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{IdleConnTimeout: time.Second}}

func fetchStatus(ctx context.Context, url string) (s status, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/status.json", nil)
	if err != nil {
		return s, err
	}
	response, err := statusClient.Do(request)
	if err != nil {
		return s, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return s, err
	}
	err = json.Unmarshal(body, &s)
	return s, err
}

// awaitProgress waits until all processes have joined and new updates produce new versions.
func (c *cluster) awaitProgress(ctx context.Context) error {
	var first *status
	return poll(ctx, "further versions", func() (bool, error) {
		for _, p := range c.processes {
			if p.hasExited() {
				return false, p.exitError()
			}
		}
		var leader status
		for _, url := range c.urls {
			s, err := fetchStatus(ctx, url)
			// The next version may still consist of updates from before the restart.
			if err != nil || s.Leader == "" || first != nil && s.Version < first.Version+2 {
				return false, nil //nolint:nilerr // a node that starts does not answer yet
			}
			if s.Node == s.Leader {
				leader = s
			}
		}
		if len(leader.Workers) < len(c.workers) || slices.ContainsFunc(leader.Workers, func(w workerStatus) bool { return w.Gone }) {
			return false, nil
		}
		if first == nil {
			first = &leader
			return false, nil
		}
		for i, client := range leader.Clients {
			if c.auditEnabled && client.Updates <= first.Clients[i].Updates {
				return false, nil
			}
		}
		return leader.Updates.Committed > first.Updates.Committed, nil
	})
}
