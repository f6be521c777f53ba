package launch

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"weir/cli/console"
)

// Runner runs ssh, kubectl or a command of Slurm. A nil env is that of this process. Tests replace it.
type Runner func(ctx context.Context, env []string, in io.Reader, out io.Writer, name string, args ...string) error

// RunProgram is the Runner of real programs. Its error has what the program has said.
func RunProgram(ctx context.Context, env []string, in io.Reader, out io.Writer, name string, args ...string) error {
	var said bytes.Buffer
	c := exec.CommandContext(ctx, name, args...)
	c.Env, c.Stdin, c.Stderr, c.WaitDelay = env, in, &said, outputIdleTimeout
	switch err := runAndCopyOutput(c, out); {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, exec.ErrNotFound):
		return console.Usagef("%s is not installed, or not on the PATH", name)
	case err != nil:
		return fmt.Errorf("%s: %w: %s", name, err, TakeLastLines(said.String()))
	}
	return nil
}

// outputIdleTimeout is how long the output of a program that has exited may stay open and empty. A shared
// connection of ssh keeps it open.
const outputIdleTimeout = time.Second

// runAndCopyOutput runs a program, and copies all its output, however slowly out takes it. Package exec would
// drop what is left in the pipe after WaitDelay.
func runAndCopyOutput(c *exec.Cmd, out io.Writer) error {
	if out == nil {
		out = io.Discard
	}
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	c.Stdout = w
	if err := errors.Join(c.Start(), w.Close()); err != nil {
		return errors.Join(err, r.Close())
	}
	output, copied := &programOutput{pipe: r}, make(chan error, 1)
	go func() {
		_, err := io.Copy(out, output)
		r.Close() // a program whose output is refused must not block
		copied <- err
	}()
	if err = c.Wait(); errors.Is(err, exec.ErrWaitDelay) { // only its stderr has stayed open
		err = nil
	}
	output.hasExited.Store(true)
	output.limitWait()
	return cmp.Or(<-copied, err)
}

// programOutput ends when its pipe is closed, or stays empty after the program has exited.
type programOutput struct {
	pipe      *os.File
	hasExited atomic.Bool
}

func (o *programOutput) limitWait() {
	if o.hasExited.Load() {
		_ = o.pipe.SetReadDeadline(time.Now().Add(outputIdleTimeout)) // without deadlines, reading waits until the pipe is closed
	}
}

func (o *programOutput) Read(p []byte) (int, error) {
	o.limitWait()
	n, err := o.pipe.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = io.EOF
	}
	return n, err
}

// maxQuotedLines limits the part of a log that an error repeats.
const maxQuotedLines = 12

// TakeLastLines returns the end of a log, indented for an error.
func TakeLastLines(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-maxQuotedLines):], "\n    ")
}

// UnreachableError is a failed attempt to ask a cluster.
type UnreachableError struct{ Cause error }

func (e UnreachableError) Error() string { return e.Cause.Error() }
func (e UnreachableError) Unwrap() error { return e.Cause }

// PollUntil calls check until it is done or fails. A cluster that has answered once may be unreachable
// for MaxSilence.
func PollUntil(ctx context.Context, check func() (isDone bool, err error)) error {
	var lastAnswer time.Time
	for began := time.Now(); ; {
		isDone, err := check()
		switch {
		case !isDone && errors.As(err, new(UnreachableError)) && time.Since(lastAnswer) < MaxSilence:
		case isDone || err != nil:
			return err
		default:
			lastAnswer = time.Now()
		}
		if err := AwaitDelay(ctx, chooseWaitInterval(began)); err != nil {
			return err
		}
	}
}
