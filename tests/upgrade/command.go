package main

import (
	"bytes"
	"cmp"
	"context"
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
	buildTimeout   = 30 * time.Minute
)

// command holds the folder and environment for programs. Each runs in its own process group.
type command struct {
	dir     string
	env     []string      // added to this process's environment
	timeout time.Duration // commandTimeout by default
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

// runScript runs a shell script with its output in the file program.log, and then ends the processes that it has left.
// A pipe in place of that file would stay open for as long as any of them runs.
func (c command) runScript(ctx context.Context, script string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.timeout, commandTimeout))
	defer cancel()
	log, err := os.Create(filepath.Join(c.dir, "program.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := c.prepare(ctx, "bash", append([]string{"-c", script, "bash"}, args...)...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	defer cmd.Cancel() //nolint:errcheck // most scripts leave no process
	if err := cmd.Wait(); err != nil {
		text, _ := os.ReadFile(log.Name()) //nolint:errcheck // then it printed nothing
		return fmt.Errorf("%w\n%s", cmp.Or(ctx.Err(), err), lastLines(string(text), 8))
	}
	return nil
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
