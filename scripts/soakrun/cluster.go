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
	binary  string
	file    config.Cluster
	asker   *web.Asker
	trust   *tls.Config
	token   string
	nodes   []string
	workers []string

	memory, routines series
	last             fault // of nodes; the end of the faults may come before the cluster has recovered

	working   sync.Mutex // held by a fault of workers, and by one that changes keys or the cluster file
	starting  sync.Mutex // held while a process is started: both lanes may do so
	mu        sync.Mutex // guards what follows
	processes map[string]*process
	found     []string
	restarts  []float64 // seconds until a node was ready
}

// process is a process that was started.
type process struct {
	child *exec.Cmd
	told  atomic.Bool   // the soak has told it to end
	ended chan struct{} // closed when it has
	err   error         // of its end, once it has ended
}

func open(o options) (*cluster, error) {
	c := &cluster{options: o, binary: os.Getenv("WEIR"), processes: map[string]*process{}}
	if err := o.writeRun(); err != nil {
		return nil, err
	}
	var err error
	if c.file, err = config.LoadCluster(c.lab("cluster.yaml")); err != nil {
		return nil, err
	}
	operator, err := keys.Load(c.lab("keys", "operator"))
	if err != nil {
		return nil, err
	}
	c.trust, c.token = operator.Client(), operator.Token
	var urls []string
	for _, n := range c.file.Nodes {
		c.nodes = append(c.nodes, n.ID)
		urls = append(urls, "https://"+n.HTTPAddr())
		if err := c.mount(n.ID); err != nil {
			return nil, err
		}
	}
	for _, w := range c.file.Workers {
		c.workers = append(c.workers, w.ID)
	}
	c.asker = web.NewAsker(urls, c.token, c.trust)
	return c, os.MkdirAll("logs", 0o777)
}

// lab returns a path in the lab's folder.
func (c *cluster) lab(path ...string) string {
	return filepath.Join(append([]string{c.Name}, path...)...)
}

// host runs a command of the lab's script on hosts.
func (c *cluster) host(args ...string) {
	if out, err := exec.Command(c.Lab, append([]string{"-n", c.Name}, args...)...).CombinedOutput(); err != nil {
		c.find("the lab's %s: %v: %s", strings.Join(args, " "), err, out)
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

// mount gives a node its own disk.
func (c *cluster) mount(node string) error {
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
		_ = exec.Command("umount", filepath.Join("disks", node)).Run() //nolint:errcheck // it goes with this process
	}
	c.asker.Close()
}

func (c *cluster) startAll() {
	for _, name := range slices.Concat(c.nodes, c.workers) {
		c.start(name)
	}
}

// arguments returns the arguments of a process.
func (c *cluster) arguments(name, dir string) []string {
	args := []string{"coordinator"}
	if c.records() {
		args = append(args, "--record", "frames")
	}
	if slices.Contains(c.workers, name) {
		args = []string{"worker", "--emulate", "--log-level", "debug"}
	}
	return append(args, "--config", "run.yaml", "--cluster", c.lab("cluster.yaml"), "--keys", c.lab("keys", name),
		"--id", name, "--dir", dir)
}

// start starts a process on its host, unless it runs.
func (c *cluster) start(name string) {
	c.starting.Lock()
	defer c.starting.Unlock()
	if c.running(name) {
		return
	}
	p := c.launch(name, name, c.folder(name), logOf(name))
	c.mu.Lock()
	again := c.processes[name] != nil
	c.processes[name] = p
	c.mu.Unlock()
	if again && slices.Contains(c.nodes, name) {
		go c.timeRestart(name, p)
	}
}

// launch starts the process that has this name on a host, with a folder and a log file.
func (c *cluster) launch(name, host, dir, file string) *process {
	p := &process{ended: make(chan struct{})}
	p.child = exec.Command("ip", slices.Concat([]string{"netns", "exec", c.Name + "-" + host, c.buildOf(name)}, c.arguments(name, dir))...)
	log, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err == nil {
		defer log.Close()
		p.child.Stdout, p.child.Stderr = log, log
		p.child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C is for the soak alone
		err = p.child.Start()
	}
	if err != nil {
		c.find("%s does not start: %v", name, err)
		p.err = err
		close(p.ended)
		return p
	}
	go func() { // ends with the process, which close kills
		p.err = p.child.Wait()
		close(p.ended)
	}()
	return p
}

func logOf(name string) string { return filepath.Join("logs", name+".log") }

func (c *cluster) process(name string) *process {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.processes[name]
}

func (c *cluster) running(name string) bool {
	p := c.process(name)
	if p == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

func (c *cluster) signal(name string, s syscall.Signal) {
	if p := c.process(name); p != nil && c.running(name) {
		p.told.Store(p.told.Load() || s == syscall.SIGKILL || s == syscall.SIGTERM)
		_ = p.child.Process.Signal(s) //nolint:errcheck // it may have ended just now
	}
}

// kill kills a process and waits for its end.
func (c *cluster) kill(name string) { c.end(name, syscall.SIGKILL) }

// end signals a process and waits for its end; after 15 s it is killed.
func (c *cluster) end(name string, s syscall.Signal) {
	p := c.process(name)
	if p == nil {
		return
	}
	c.signal(name, s)
	c.signal(name, syscall.SIGCONT)
	select {
	case <-p.ended:
	case <-time.After(40 * time.Second): // a worker that cannot deliver tries for 25 s
		c.find("%s did not end within 40 s of signal %v", name, s)
		c.signal(name, syscall.SIGKILL)
		<-p.ended
	}
}

// find records a finding: something that should not have happened.
func (c *cluster) find(format string, args ...any) {
	text := time.Now().Format("15:04:05 ") + fmt.Sprintf(format, args...)
	fmt.Fprintln(os.Stderr, "soak: finding: "+text)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.found = append(c.found, text)
}

func (c *cluster) findings() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.found)
}

// status returns the cluster's status; false if no node answers.
func (c *cluster) status(ctx context.Context) (web.Status, bool) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	s, err := c.asker.Status(ctx)
	return s, err == nil
}
