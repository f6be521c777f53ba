package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// The timeouts are generous: only a hung process reaches them, even on a busy machine.
const (
	commandTimeout = 10 * time.Minute
	buildTimeout   = 30 * time.Minute // also limits one test file
	pollInterval   = 50 * time.Millisecond
)

// command holds the folder and environment for programs. Each runs in its own process group.
type command struct {
	dir     string
	env     []string      // added to this process's environment
	timeout time.Duration // limits the output method; commandTimeout by default
}

func (c command) withEnv(env ...string) command {
	c.env = append(c.env[:len(c.env):len(c.env)], env...)
	return c
}

func (c command) prepare(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.WaitDelay = c.dir, time.Second
	cmd.Env = append(cmd.Environ(), c.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// output runs a program, and returns its standard output, also if it fails.
func (c command) output(ctx context.Context, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.timeout, commandTimeout))
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := c.prepare(ctx, name, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), cmp.Or(ctx.Err(), err),
			lastLines(cmp.Or(stderr.String(), stdout.String()), 8))
	}
	return stdout.String(), nil
}

// process is a program that runs in the background.
type process struct {
	cmd     *exec.Cmd
	logPath string
	done    chan struct{}
	err     error // valid once done is closed
}

// start starts a program, whose output is appended to the file log in the command's folder.
func (c command) start(ctx context.Context, log, name string, args ...string) (*process, error) {
	p := &process{cmd: c.prepare(ctx, name, args...), logPath: filepath.Join(c.dir, log), done: make(chan struct{})}
	file, err := os.OpenFile(p.logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	p.cmd.Stdout, p.cmd.Stderr = file, file
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

func (p *process) hasExited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// exitError describes the exit of a process that should still run, or should have succeeded.
func (p *process) exitError() error {
	text, _ := os.ReadFile(p.logPath) //nolint:errcheck // then it printed nothing
	return fmt.Errorf("%s: %s\n%s", filepath.Base(p.logPath), p.cmd.ProcessState, lastLines(string(text), 4))
}

// wait waits for the process to exit, with any status.
func (p *process) wait(ctx context.Context) error {
	return poll(ctx, "the exit of "+p.cmd.String(), func() (bool, error) { return p.hasExited(), nil })
}

// terminate sends SIGTERM, and waits for the exit.
func (p *process) terminate(ctx context.Context) error {
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return p.wait(ctx)
}

func (p *process) kill() {
	if !p.hasExited() {
		_ = p.cmd.Cancel() //nolint:errcheck // it may just have exited
	}
	<-p.done
}

// poll waits until the condition holds or fails.
func poll(ctx context.Context, what string, condition func() (bool, error)) error {
	for deadline := time.Now().Add(commandTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
		if ok, err := condition(); ok || err != nil || ctx.Err() != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
	return fmt.Errorf("waited %v for %s", commandTimeout, what)
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
