package cli

import (
	"bufio"
	"context"
	"encoding/csv"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/cli/local"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/childproc"
	"weir/internal/json"
	"weir/internal/suite"
	"weir/keys"
)

// A run of quick small updates, that ends when it is told to.
const endless = `
seed: 11
problem: {kind: none, dim: 2000}
clients: {count: 4, concurrency: 0, speed: {kind: fixed, median: 50ms}, link: {}}
compress: {kind: topk, density: 0.05, values: int8, feedback: ec}
aggregate: {kind: fedasync, alpha: 1, weights: identical}
staleness: {kind: constant}
evaluate: {every: 1000000}
stop: {versions: 1000000}
`

// machines are processes of the real binary, each started and killed by itself.
type machines struct {
	t       *testing.T
	dir     string
	cluster config.Cluster
	nodes   []string
	all     map[string]*machine
	keys    *keys.Folder // the operator's; nil for a cluster without
	under   []string     // the command that runs nodes, with its arguments; empty for none
}

type machine struct {
	*exec.Cmd
	ended chan struct{} // closed when it has
}

// newMachines prepares three nodes and two workers of a run.
func newMachines(t *testing.T) *machines {
	t.Helper()
	m := &machines{t: t, dir: t.TempDir(), all: map[string]*machine{}}
	text, err := local.NewClusterFile(3, 2, 4)
	if err != nil {
		t.Fatal(err)
	}
	m.write("run.yaml", endless)
	m.write("cluster.yaml", string(text))
	m.read()
	t.Cleanup(func() {
		for name := range m.all {
			m.kill(name)
		}
	})
	return m
}

func (m *machines) path(parts ...string) string {
	return filepath.Join(append([]string{m.dir}, parts...)...)
}

func (m *machines) write(name, text string) {
	m.t.Helper()
	if err := os.WriteFile(m.path(name), []byte(text), 0o666); err != nil {
		m.t.Fatal(err)
	}
}

// read reads the cluster file.
func (m *machines) read() {
	m.t.Helper()
	var err error
	if m.cluster, err = config.LoadCluster(m.path("cluster.yaml")); err != nil {
		m.t.Fatal(err)
	}
	m.nodes = nil
	for _, n := range m.cluster.Nodes {
		m.nodes = append(m.nodes, n.ID)
	}
}

// start starts nodes and workers.
func (m *machines) start(names ...string) {
	m.t.Helper()
	for _, name := range names {
		args := append(slices.Clone(m.under), "weir", "coordinator", "--dir", m.path(name))
		if strings.HasPrefix(name, "worker") {
			args = []string{"weir", "worker", "--emulate", "--log-level", "debug", "--dir", m.path(name)}
		}
		if m.keys != nil {
			args = append(args, "--keys", m.path("keys", name))
		}
		log, err := os.OpenFile(m.path(name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
		if err != nil {
			m.t.Fatal(err)
		}
		args = append(args, "--id", name, "--config", m.path("run.yaml"), "--cluster", m.path("cluster.yaml"))
		p := &machine{exec.Command(args[0], args[1:]...), make(chan struct{})}
		p.Stdout, p.Stderr = log, log
		tied, err := childproc.Start(p.Cmd)
		if err != nil {
			m.t.Fatal(err)
		}
		log.Close()
		m.all[name] = p
		go func() { // ends with the process, which the test kills or waits for
			_ = tied.Wait()
			close(p.ended)
		}()
	}
}

// others are all nodes but one.
func (m *machines) others(but string) []string {
	return slices.DeleteFunc(slices.Clone(m.nodes), func(id string) bool { return id == but })
}

// kill ends a process with kill -9.
func (m *machines) kill(name string) {
	p := m.all[name]
	_ = p.Process.Signal(syscall.SIGKILL) // it may have ended
	<-p.ended
}

// hasEnded says whether a process has ended by itself.
func (m *machines) hasEnded(name string) bool {
	select {
	case <-m.all[name].ended:
		return true
	default:
		return false
	}
}

// log is what a process has said so far.
func (m *machines) log(name string) string {
	m.t.Helper()
	text, err := os.ReadFile(m.path(name + ".log"))
	if err != nil {
		m.t.Fatal(err)
	}
	return string(text)
}

// await waits for a condition, and prints the nodes' logs if it times out.
func (m *machines) await(what string, isTrue func() bool) {
	m.t.Helper()
	for began := time.Now(); time.Since(began) < suite.HangTimeout; time.Sleep(20 * time.Millisecond) {
		if isTrue() {
			return
		}
	}
	for _, name := range m.nodes {
		text := m.log(name)
		m.t.Logf("%s:\n%s", name, text[max(0, len(text)-3000):])
	}
	m.t.Fatalf("timed out waiting for %s", what)
}

func (m *machines) newStatusClient(n config.Node) *web.StatusClient {
	if m.keys != nil {
		return web.NewStatusClient([]string{"https://" + n.HTTPAddr()}, m.keys.Token, m.keys.ClientTLS())
	}
	return web.NewStatusClient([]string{"http://" + n.HTTPAddr()}, "", nil)
}

// status returns the status of the node with the newest version.
func (m *machines) status() (newest web.Status) {
	for _, n := range m.cluster.Nodes {
		ctx, cancel := context.WithTimeout(m.t.Context(), time.Second)
		asker := m.newStatusClient(n)
		if s, err := asker.Status(ctx); err == nil && s.Version >= newest.Version {
			newest = s
		}
		asker.Close()
		cancel()
	}
	return newest
}

// awaitVersions waits until a number of further versions are committed.
func (m *machines) awaitVersions(more uint64) {
	m.t.Helper()
	first := m.awaitLeader()
	m.await(fmt.Sprintf("%d versions after %d", more, first.Version), func() bool { return m.status().Version >= first.Version+more })
}

// awaitLeader waits for a leader, and returns the status at that time.
func (m *machines) awaitLeader() (s web.Status) {
	m.t.Helper()
	m.await("a leader", func() bool {
		s = m.status()
		return s.Leader != ""
	})
	return s
}

// weir runs a command to its end.
func (m *machines) weir(args ...string) (string, error) {
	out, err := exec.Command("weir", args...).CombinedOutput()
	return string(out), err
}

// stop ends the run.
func (m *machines) stop() {
	m.t.Helper()
	m.await("the end of the run", func() bool {
		_, err := m.weir("nodes", "stop", "--config", m.path("run.yaml"), "--cluster", m.path("cluster.yaml"))
		return err == nil
	})
	for _, name := range m.nodes {
		m.await("the end of "+name, func() bool { return m.hasEnded(name) })
	}
}

// told are the updates that workers were told are committed, each with its version.
func (m *machines) told() map[[2]uint64]uint64 {
	m.t.Helper()
	all := map[[2]uint64]uint64{}
	for _, w := range m.cluster.Workers {
		lines := bufio.NewScanner(strings.NewReader(m.log(w.ID)))
		for lines.Scan() {
			parts := strings.SplitN(lines.Text(), "\t", 4)
			var f struct {
				Client  uint64 `json:"client"`
				Round   uint64 `json:"round"`
				Version uint64 `json:"version"`
			}
			if len(parts) == 4 && parts[2] == "committed" && json.Unmarshal([]byte(parts[3]), &f) == nil {
				all[[2]uint64{f.Client, f.Round}] = f.Version
			}
		}
	}
	return all
}

// recorded are the updates that a node's record says are committed.
func (m *machines) recorded(node string) map[[2]uint64]uint64 {
	m.t.Helper()
	f, err := os.Open(m.path(node, "run", "updates.csv"))
	if err != nil {
		m.t.Fatal(err)
	}
	defer f.Close()
	rows, err := csv.NewReader(f).ReadAll()
	if err != nil || len(rows) == 0 {
		m.t.Fatal(err)
	}
	column := map[string]int{}
	for i, name := range rows[0] {
		column[name] = i
	}
	number := func(row []string, name string) uint64 {
		n, _ := strconv.ParseUint(row[column[name]], 10, 64) //nolint:errcheck // an empty cell is 0
		return n
	}
	all := map[[2]uint64]uint64{}
	for _, row := range rows[1:] {
		if version := number(row, "version"); version > 0 {
			all[[2]uint64{number(row, "client"), number(row, "seq")}] = version
		}
	}
	return all
}

// checkNothingIsLost compares the decisions that workers received with the record of every node.
func (m *machines) checkNothingIsLost() {
	m.t.Helper()
	told := m.told()
	if len(told) == 0 { // how many depends on when they were killed
		m.t.Error("workers were told of no update")
	}
	for _, node := range m.nodes {
		recorded, lost := m.recorded(node), 0
		for id, version := range told {
			if recorded[id] != version {
				lost++
			}
		}
		if lost > 0 {
			m.t.Errorf("%d of %d updates that workers were told are committed are not in the record of %s", lost, len(told), node)
		}
	}
	m.t.Logf("%d updates committed, and workers were told so", len(told))
}
