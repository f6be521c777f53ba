package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"weir/config"
	"weir/coordinator/web"
	"weir/keys"
)

// diskSize is the size of a node's disk.
const diskSize = "600M"

// cluster is the processes under test.
type cluster struct {
	options
	binary       string
	topology     config.Cluster
	statusClient *web.StatusClient
	tlsConfig    *tls.Config
	token        string
	nodes        []string
	workers      []string

	memorySamples, goroutineSamples metricSeries
	lastNodeFault                   fault // latest node fault; the soak may end before the cluster recovers from it

	workerFaultMu  sync.Mutex // held during worker faults and changes of keys or the cluster file
	startMu        sync.Mutex // serialises process starts, which both fault loops perform
	mu             sync.Mutex // guards what follows
	processes      map[string]*process
	findingLog     []string
	restartSeconds []float64 // seconds until a node was ready
}

// process is a process that was started.
type process struct {
	child        *exec.Cmd
	exitExpected atomic.Bool   // the soak sent SIGTERM or SIGKILL, so an exit is expected
	exited       chan struct{} // closed when the process has exited
	err          error         // exit error; valid after the exit
}

func newCluster(o options) (*cluster, error) {
	c := &cluster{options: o, binary: os.Getenv("WEIR"), processes: map[string]*process{}}
	if err := o.writeRunConfig(); err != nil {
		return nil, err
	}
	var err error
	if c.topology, err = config.LoadCluster(c.labPath("cluster.yaml")); err != nil {
		return nil, err
	}
	operator, err := keys.Load(c.labPath("keys", "operator"))
	if err != nil {
		return nil, err
	}
	c.tlsConfig, c.token = operator.ClientTLS(), operator.Token
	var urls []string
	for _, n := range c.topology.Nodes {
		c.nodes = append(c.nodes, n.ID)
		urls = append(urls, "https://"+n.HTTPAddr())
		if err := c.mountNodeDisk(n.ID); err != nil {
			return nil, err
		}
	}
	for _, w := range c.topology.Workers {
		c.workers = append(c.workers, w.ID)
	}
	c.statusClient = web.NewStatusClient(urls, c.token, c.tlsConfig)
	return c, os.MkdirAll("logs", 0o777)
}

// labPath returns a path in the lab's folder.
func (c *cluster) labPath(path ...string) string {
	return filepath.Join(append([]string{c.Name}, path...)...)
}

// runLabCommand runs a scripts/lab command, and reports a failure as a finding.
func (c *cluster) runLabCommand(args ...string) {
	if out, err := exec.Command(c.Lab, append([]string{"-n", c.Name}, args...)...).CombinedOutput(); err != nil {
		c.reportFinding("scripts/lab %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// folder returns the folder of a process's persistent state. The folders of nodes are where weir
// replay looks for them.
func (c *cluster) folder(name string) string {
	if slices.Contains(c.nodes, name) {
		return filepath.Join("state", name)
	}
	return filepath.Join("workers", name)
}

// mountNodeDisk gives a node its own disk.
func (c *cluster) mountNodeDisk(node string) error {
	at := filepath.Join("disks", node)
	if err := os.MkdirAll(at, 0o777); err != nil {
		return err
	}
	for _, command := range [][]string{
		{"truncate", "-s", diskSize, at + ".img"}, {"mkfs.ext4", "-q", at + ".img"}, {"mount", "-o", "loop", at + ".img", at},
	} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, out)
		}
	}
	if err := os.MkdirAll("state", 0o777); err != nil {
		return err
	}
	return errors.Join(os.Mkdir(filepath.Join(at, "node"), 0o777), os.Symlink(filepath.Join("..", at, "node"), c.folder(node)))
}

// close ends all processes, and unmounts the disks.
func (c *cluster) close() {
	for _, name := range slices.Concat(c.nodes, c.workers) {
		c.kill(name)
	}
	for _, node := range c.nodes {
		_ = exec.Command("umount", filepath.Join("disks", node)).Run() //nolint:errcheck // the mount ends with this process
	}
	c.statusClient.Close()
}

func (c *cluster) startAll() {
	for _, name := range slices.Concat(c.nodes, c.workers) {
		c.start(name)
	}
}

// arguments returns the arguments of a process.
func (c *cluster) arguments(name, dir string) []string {
	args := []string{"coordinator"}
	if c.recordsFullLog() {
		args = append(args, "--record", "frames")
	}
	if slices.Contains(c.workers, name) {
		args = []string{"worker", "--emulate", "--log-level", "debug"}
	}
	return append(args, "--config", "run.yaml", "--cluster", c.labPath("cluster.yaml"), "--keys", c.labPath("keys", name),
		"--id", name, "--dir", dir)
}

// start starts a process on its host, unless it runs.
func (c *cluster) start(name string) {
	c.startMu.Lock()
	defer c.startMu.Unlock()
	if c.isRunning(name) {
		return
	}
	p := c.launch(name, name, c.folder(name), logPath(name))
	c.mu.Lock()
	again := c.processes[name] != nil
	c.processes[name] = p
	c.mu.Unlock()
	if again && slices.Contains(c.nodes, name) {
		go c.measureRestartTime(name, p)
	}
}

// launch starts the process that has this name on a host, with a folder and a log file.
func (c *cluster) launch(name, host, dir, file string) *process {
	p := &process{exited: make(chan struct{})}
	p.child = exec.Command("ip",
		slices.Concat([]string{"netns", "exec", c.Name + "-" + host, c.binary}, c.arguments(name, dir))...)
	log, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err == nil {
		defer log.Close()
		p.child.Stdout, p.child.Stderr = log, log
		p.child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C is for the soak alone
		err = p.child.Start()
	}
	if err != nil {
		c.reportFinding("cannot start %s: %v", name, err)
		p.err = err
		close(p.exited)
		return p
	}
	go func() { // ends with the process, which close kills
		p.err = p.child.Wait()
		close(p.exited)
	}()
	return p
}

func logPath(name string) string { return filepath.Join("logs", name+".log") }

func (c *cluster) process(name string) *process {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.processes[name]
}

func (c *cluster) isRunning(name string) bool {
	p := c.process(name)
	if p == nil {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

func (c *cluster) signal(name string, s syscall.Signal) {
	if p := c.process(name); p != nil && c.isRunning(name) {
		p.exitExpected.Store(p.exitExpected.Load() || s == syscall.SIGKILL || s == syscall.SIGTERM)
		_ = p.child.Process.Signal(s) //nolint:errcheck // it may have ended just now
	}
}

// kill kills a process and waits for its end.
func (c *cluster) kill(name string) { c.signalAndWait(name, syscall.SIGKILL) }

// signalAndWait signals a process and waits for it to exit; after 40 s the process is killed.
func (c *cluster) signalAndWait(name string, s syscall.Signal) {
	p := c.process(name)
	if p == nil {
		return
	}
	c.signal(name, s)
	c.signal(name, syscall.SIGCONT)
	select {
	case <-p.exited:
	case <-time.After(40 * time.Second): // a worker retries undelivered updates for 25 s
		c.reportFinding("%s did not end within 40 s of signal %v", name, s)
		c.signal(name, syscall.SIGKILL)
		<-p.exited
	}
}

// reportFinding records a finding: something that should not have happened.
func (c *cluster) reportFinding(format string, args ...any) {
	text := time.Now().Format("15:04:05 ") + fmt.Sprintf(format, args...)
	fmt.Fprintln(os.Stderr, "soak: finding: "+text)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.findingLog = append(c.findingLog, text)
}

func (c *cluster) findings() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.findingLog)
}

// status returns the cluster's status; false if no node answers.
func (c *cluster) status(ctx context.Context) (web.Status, bool) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	s, err := c.statusClient.Status(ctx)
	return s, err == nil
}
