//go:build !unix

package childproc

import "os/exec"

// Process is a running child.
type Process struct{ cmd *exec.Cmd }

// Start starts cmd.
func Start(cmd *exec.Cmd) (*Process, error) { return &Process{cmd}, cmd.Start() }

// Wait waits for the child to exit.
func (p *Process) Wait() error { return p.cmd.Wait() }
