package launch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"weir/cli/console"
)

// runProgram runs ssh, kubectl or a command of Slurm. Its error has what the program has said.
func runProgram(ctx context.Context, in io.Reader, out io.Writer, name string, args ...string) error {
	return runProgramWithEnv(ctx, nil, in, out, name, args...)
}

func runProgramWithEnv(ctx context.Context, env []string, in io.Reader, out io.Writer, name string, args ...string) error {
	var said bytes.Buffer
	c := exec.CommandContext(ctx, name, args...)
	c.Env, c.Stdin, c.Stdout, c.Stderr, c.WaitDelay = env, in, out, &said, time.Second
	switch err := c.Run(); {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, exec.ErrNotFound):
		return console.Usagef("%s is not installed, or not on the PATH", name)
	case err != nil && !errors.Is(err, exec.ErrWaitDelay): // a shared connection of ssh keeps the output open
		return fmt.Errorf("%s: %w: %s", name, err, takeLastLines(said.String()))
	}
	return nil
}

// maxQuotedLines limits the part of a log that an error repeats.
const maxQuotedLines = 12

func takeLastLines(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-maxQuotedLines):], "\n    ")
}

// unreachableError is a failed attempt to ask a cluster.
type unreachableError struct{ error }

func (e unreachableError) Unwrap() error { return e.error }

// pollUntil calls check until it is done or fails. A cluster that has answered once may be unreachable
// for maxSilence.
func pollUntil(ctx context.Context, check func() (isDone bool, err error)) error {
	var lastAnswer time.Time
	for began := time.Now(); ; {
		isDone, err := check()
		switch {
		case !isDone && errors.As(err, new(unreachableError)) && time.Since(lastAnswer) < maxSilence:
		case isDone || err != nil:
			return err
		default:
			lastAnswer = time.Now()
		}
		if err := awaitDelay(ctx, chooseWaitInterval(began)); err != nil {
			return err
		}
	}
}
