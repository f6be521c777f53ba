//go:build unix

package childproc

import (
	"fmt"
	"os/exec"
	"sync"
	"syscall"
)

// Process is a running child.
type Process struct {
	cmd      *exec.Cmd
	watchdog *exec.Cmd // leads the process group; nil if the child is the group leader

	mu          sync.Mutex
	groupKilled bool // the group was killed, so its ID may have been reused
}

// watchdogScript kills its process group on EOF. It ignores signals that are meant for the child.
const watchdogScript = `trap '' HUP INT TERM USR1; echo; read -r _; kill -s KILL 0`

// Start starts cmd. The calling goroutine must stay locked to its OS thread until Wait returns,
// since Linux sends the parent-death signal when that thread exits.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := &Process{cmd: cmd}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if IsPortable() {
		if err := p.startWatchdog(); err != nil {
			return nil, fmt.Errorf("starting the /bin/sh watchdog that stops the process when weir exits: %w", err)
		}
		cmd.SysProcAttr.Pgid = p.watchdog.Process.Pid
	} else {
		dieWithParent(cmd.SysProcAttr)
	}
	if err := cmd.Start(); err != nil {
		if p.watchdog != nil {
			p.killGroup()
		}
		return nil, err
	}
	return p, nil
}

func (p *Process) startWatchdog() error {
	p.watchdog = exec.Command("/bin/sh", "-c", watchdogScript)
	p.watchdog.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if _, err := p.watchdog.StdinPipe(); err != nil { // the command keeps the pipe open until Wait
		return err
	}
	ready, err := p.watchdog.StdoutPipe()
	if err != nil {
		return err
	}
	if err := p.watchdog.Start(); err != nil {
		return err
	}
	if _, err = ready.Read(make([]byte, 1)); err != nil { // until its trap is set, a signal would kill the shell
		p.killGroup()
	}
	return err
}

// Wait waits for the child to exit, and kills the rest of its process group. The group's ID cannot
// be reused until its leader is reaped, so the leader is reaped last.
func (p *Process) Wait() error {
	if p.watchdog != nil {
		defer p.killGroup()
		return p.cmd.Wait()
	}
	awaitExit(p.cmd.Process.Pid)
	p.killGroup()
	return p.cmd.Wait()
}

func (p *Process) killGroup() {
	p.Signal(syscall.SIGKILL)
	p.mu.Lock()
	p.groupKilled = true
	p.mu.Unlock()
	if p.watchdog != nil {
		_ = p.watchdog.Wait() // always fails, since the watchdog was killed
	}
}

// Signal sends a signal to the child and its descendants, unless they have exited.
func (p *Process) Signal(s syscall.Signal) {
	leader := p.cmd
	if p.watchdog != nil {
		leader = p.watchdog
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.groupKilled {
		_ = syscall.Kill(-leader.Process.Pid, s) // fails if all processes have already exited
	}
}
