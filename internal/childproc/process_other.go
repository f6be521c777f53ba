//go:build !unix

package childproc

import (
	"os/exec"
	"syscall"
)

// Process is a running child.
type Process struct{ cmd *exec.Cmd }

// Start starts cmd.
func Start(cmd *exec.Cmd) (*Process, error) { return &Process{cmd}, cmd.Start() }

// Wait waits for the child to exit.
func (p *Process) Wait() error { return p.cmd.Wait() }

// Signal ends the child, whatever the signal.
func (p *Process) Signal(syscall.Signal) { _ = p.cmd.Process.Kill() } // fails if the child has exited
