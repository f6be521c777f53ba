package supervise

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"weir/internal/childproc"
)

// stopTimeout is the time from SIGTERM to SIGKILL when a Group stops a process.
const stopTimeout = 5 * time.Second

// Group supervises named child processes of this binary, each with its own log file. The children
// die with this process.
type Group struct {
	// OnEvent, if set, receives the events of all processes. It may be called concurrently.
	OnEvent func(name string, e Event)

	// Env has variables, as NAME=VALUE, that the processes get besides those of this one.
	Env []string

	executable string
	logDir     string

	mu   sync.Mutex
	pids map[string]int // PIDs of the running processes, by name
}

// NewGroup returns a Group that writes the logs of its processes into logDir, which it creates.
func NewGroup(logDir string) (*Group, error) {
	executable, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return &Group{executable: executable, logDir: logDir, pids: map[string]int{}}, os.MkdirAll(logDir, 0o777)
}

// Run runs a process with the given niceness, and restarts it as RestartPolicy says. It returns nil
// when the process exits with status 0, or has been stopped because ctx was cancelled. The error
// for a process that keeps crashing wraps ErrCrashLoop.
func (g *Group) Run(ctx context.Context, name string, nice int, args ...string) error {
	runtime.LockOSThread() // required by childproc.Start
	defer runtime.UnlockOSThread()
	var policy RestartPolicy
	for {
		out := new(outputCapture)
		exit, runErr := g.runOnce(ctx, name, nice, args, out)
		if runErr == nil || ctx.Err() != nil && exit.Code != ExitPermanent { // a request to stop hides no refusal
			return nil
		}
		delay, err := policy.Next(exit)
		if errors.Is(err, ErrPermanent) {
			return fmt.Errorf("%s: %s", name, out.lastMessage())
		} else if err != nil {
			return fmt.Errorf("%s %w: %w: %s (full log: %s)", name, err, runErr, out.lastMessage(), g.LogPath(name))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(delay):
		}
		if g.OnEvent != nil && (exit.Code < 0 || exit.Panicked) && !exit.DiskFull {
			g.OnEvent(name, Event{Kind: Crashed, Error: runErr.Error()})
		}
	}
}

// runOnce starts a process and waits for it to exit. The error is nil only for exit status 0.
func (g *Group) runOnce(ctx context.Context, name string, nice int, args []string, out *outputCapture) (Exit, error) {
	notStarted := Exit{Code: -1}
	onEvent := func(e Event) {
		if g.OnEvent != nil {
			g.OnEvent(name, e)
		}
	}
	log, err := os.OpenFile(g.LogPath(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil && !IsDiskFull(err) {
		return notStarted, err
	}
	defer log.Close()
	out.log, out.onDiskFull = log, func() { onEvent(Event{Kind: DiskFull}) }
	child := exec.CommandContext(ctx, g.executable, args...)
	child.Stdout, child.Stderr, child.Env = out, out, append(child.Environ(), g.Env...)
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) }
	child.WaitDelay = stopTimeout
	monitor, err := NewMonitor(child, onEvent)
	if err != nil {
		return notStarted, err
	}
	process, err := childproc.Start(child)
	if err != nil {
		monitor.Close()
		return notStarted, err
	}
	renice(child.Process.Pid, nice)
	g.setPID(name, child.Process.Pid)
	err = process.Wait()
	g.setPID(name, 0)
	exit := monitor.Exit(child.ProcessState, g.logDir)
	if exit.DiskFull {
		onEvent(Event{Kind: DiskFullExit}) // the child has not sent it if the probe found the full disk
	}
	return exit, err
}

// LogPath returns the path of a process's log file.
func (g *Group) LogPath(name string) string { return filepath.Join(g.logDir, name+".log") }

// setPID records the PID of a running process. A pid of 0 records that the process has exited.
func (g *Group) setPID(name string, pid int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if pid == 0 {
		delete(g.pids, name)
		return
	}
	g.pids[name] = pid
}

// PIDs returns the PIDs of the running processes, by name.
func (g *Group) PIDs() map[string]int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.pids)
}
