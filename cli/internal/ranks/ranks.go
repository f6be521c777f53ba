// Package ranks starts the ranks of one machine as torchrun does, for weir run --ddp. Each loads weir's Python package with torch.
package ranks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"time"

	"weir/internal/childproc"
	"weir/internal/json"
	"weir/problem/program"
	"weir/python"
)

// terminationTimeout is how long a rank gets between SIGTERM and SIGKILL. Some scripts write a checkpoint then.
const terminationTimeout = 20 * time.Second

// ErrRankFailed is the error of a job whose output names the rank that has failed.
var ErrRankFailed = errors.New("a rank has failed")

// Run returns when all ranks have exited. The first failure ends the others, and so does the end of ctx.
func Run(ctx context.Context, command []string, stdout, stderr io.Writer) error {
	var job program.Job
	machine, err := strconv.Atoi(os.Getenv("WEIR_MACHINE"))
	if err = errors.Join(err, json.Unmarshal([]byte(os.Getenv(program.JobVariable)), &job)); err != nil {
		return fmt.Errorf("only weir run --ddp calls this command: %w", err)
	}
	folder, err := os.MkdirTemp("", "weir-ranks-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder) //nolint:errcheck // in the system's temporary folder
	place, err := newPlacement(job, machine, folder)
	if err = cmp.Or(err, unpackPackage(folder)); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var ranks sync.WaitGroup
	for local := range job.Ranks[machine] {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Env, cmd.Stdout, cmd.Stderr = place.listVariables(local), stdout, stderr
		ranks.Go(func() {
			if err := runRank(ctx, cmd); err != nil && ctx.Err() == nil {
				fmt.Fprintf(stderr, "weir trainer failed in rank %d: %v\n", place.firstRank+local, err) // see trainer/PROTOCOL.md
				fail(ErrRankFailed)
			}
		})
	}
	ranks.Wait()
	return context.Cause(ctx)
}

// unpackPackage makes a folder for PYTHONPATH, from which Python loads sitecustomize at its start.
func unpackPackage(folder string) error {
	if err := os.CopyFS(folder, python.Files); err != nil {
		return err
	}
	return os.Rename(filepath.Join(folder, "weir", "_ddp", "sitecustomize.py"), filepath.Join(folder, "sitecustomize.py"))
}

func runRank(ctx context.Context, cmd *exec.Cmd) error {
	runtime.LockOSThread() // see childproc.Start
	defer runtime.UnlockOSThread()
	process, err := childproc.Start(cmd)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() {
		process.Signal(syscall.SIGTERM)
		time.AfterFunc(terminationTimeout, func() { process.Signal(syscall.SIGKILL) })
	})()
	return process.Wait()
}
