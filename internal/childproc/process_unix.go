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
	cmd   *exec.Cmd
	guard *exec.Cmd // leads the group; nil if the child does

	mu   sync.Mutex
	gone bool // the number of its group may belong to another one
}

// watch is the guard's script. Signals for the group are meant for the others.
const watch = `trap '' HUP INT TERM USR1; echo; read -r _; kill -s KILL 0`

// Start starts cmd. The caller must be locked to its thread until Wait returns: for Linux the
// parent is a thread.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := &Process{cmd: cmd}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if Portable() {
		if err := p.startGuard(); err != nil {
			return nil, fmt.Errorf("starting /bin/sh, which ends it with weir: %w", err)
		}
		cmd.SysProcAttr.Pgid = p.guard.Process.Pid
	} else {
		dieWithParent(cmd.SysProcAttr)
	}
	if err := cmd.Start(); err != nil {
		if p.guard != nil {
			p.endGroup()
		}
		return nil, err
	}
	return p, nil
}

func (p *Process) startGuard() error {
	p.guard = exec.Command("/bin/sh", "-c", watch)
	p.guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if _, err := p.guard.StdinPipe(); err != nil { // the command holds it until Wait
		return err
	}
	ready, err := p.guard.StdoutPipe()
	if err != nil {
		return err
	}
	if err := p.guard.Start(); err != nil {
		return err
	}
	if _, err = ready.Read(make([]byte, 1)); err != nil { // until then a signal would end it
		p.endGroup()
	}
	return err
}

// Wait is cmd.Wait, and kills what is left of the child's group. The number of a group stays its
// own until its leader is waited for, so that comes last.
func (p *Process) Wait() error {
	if p.guard != nil {
		defer p.endGroup()
		return p.cmd.Wait()
	}
	awaitEnd(p.cmd.Process.Pid)
	p.endGroup()
	return p.cmd.Wait()
}

func (p *Process) endGroup() {
	p.Signal(syscall.SIGKILL)
	p.mu.Lock()
	p.gone = true
	p.mu.Unlock()
	if p.guard != nil {
		_ = p.guard.Wait() // it was killed
	}
}

// Signal sends a signal to the child and to what it has started, unless they have ended.
func (p *Process) Signal(s syscall.Signal) {
	leader := p.cmd
	if p.guard != nil {
		leader = p.guard
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.gone {
		_ = syscall.Kill(-leader.Process.Pid, s) // all may have ended
	}
}
