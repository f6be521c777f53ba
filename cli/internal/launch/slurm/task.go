package slurm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"weir/cli/internal/launch"
	"weir/config"
	"weir/internal/supervise"
	"weir/record"
)

// The tasks of a job signal each other through files, so that they can end in order: the workers first,
// and the nodes once they have written their records. A worker that has ended writes a file of its name.
const (
	signalsFolder  = "signals"
	haltSignal     = "halt"     // all processes must stop
	failureSignal  = "failure"  // the same; the file says why
	progressSignal = "progress" // the run's versions and updates
	doneSuffix     = ".done"    // a worker has finished
	stoppedSuffix  = ".stopped"

	progressInterval = 30 * time.Second
	// stableRunTime is how long a process must run for its earlier crashes to be forgotten.
	stableRunTime = 10 * time.Minute
	// slurmDrainTimeout leaves the nodes half a minute of the job's last two.
	slurmDrainTimeout = 90 * time.Second
	// slurmReachTimeout allows for tasks that start late, and for a slow shared disk.
	slurmReachTimeout = 2 * time.Minute
	// forwardDelay is how long a process has to act on Slurm's own SIGTERM. A second one kills it.
	forwardDelay = 20 * time.Second
)

// signals are the names of the files in signalsFolder.
type signals []string

func (j Job) readSignals() (s signals) {
	entries, _ := os.ReadDir(j.JoinPath(signalsFolder)) // the next poll tries again
	for _, e := range entries {
		s = append(s, e.Name())
	}
	return s
}

func (j Job) sendSignal(name, text string) error {
	if err := os.MkdirAll(j.JoinPath(signalsFolder), 0o700); err != nil {
		return err
	}
	return os.WriteFile(j.JoinPath(signalsFolder, name), []byte(text), 0o600)
}

func (s signals) isHalted() bool {
	return slices.Contains(s, haltSignal) || slices.Contains(s, failureSignal)
}

func (s signals) areAllDone(p launch.Plan) bool {
	return !slices.ContainsFunc(p.Workers, func(w config.Worker) bool { return !slices.Contains(s, w.ID+doneSuffix) })
}

func (s signals) haveAllEnded(p launch.Plan) bool {
	return !slices.ContainsFunc(p.Workers, func(w config.Worker) bool {
		return !slices.Contains(s, w.ID+doneSuffix) && !slices.Contains(s, w.ID+stoppedSuffix)
	})
}

// RunTask runs a task's worker and nodes until the run ends, or the job is halted. The failure of a
// process goes to the other tasks: as an error it would make srun kill them at once.
func (j Job) RunTask(ctx context.Context, t Task) error {
	if t.Rank >= len(j.Plan.Workers) {
		return fmt.Errorf("task %d has no worker: submit %s again", t.Rank, j.JoinPath(jobFile))
	}
	var processes sync.WaitGroup
	errs := make([]error, len(j.Plan.Nodes)+1)
	for i, id := range j.Plan.Nodes {
		if !t.hostsNode(i) {
			continue
		}
		lastRecord := time.Now()
		mustStop := func() bool {
			if time.Since(lastRecord) > progressInterval {
				lastRecord = time.Now()
				j.recordProgress(ctx)
			}
			s := j.readSignals()
			if !s.haveAllEnded(j.Plan) {
				return false
			}
			stage := launch.Failed
			if s.areAllDone(j.Plan) {
				stage = launch.Finished
			}
			j.recordProgress(ctx)
			launch.AwaitRecord(ctx, j.JoinPath(launch.StateFolder, id), launch.RecordTimeouts[stage])
			return true
		}
		processes.Go(func() {
			_, errs[i+1] = j.superviseProcess(ctx, id, mustStop, launch.AddResumeFlag(j.Launch, "coordinator", "--stay", "--job")...)
		})
	}
	id, devices := j.Plan.Workers[t.Rank].ID, strings.FieldsFunc(os.Getenv("CUDA_VISIBLE_DEVICES"), func(r rune) bool { return r == ',' })
	args := append(launch.AddResumeFlag(j.Launch, "worker", "--job", "--send-errors", "--drain="+slurmDrainTimeout.String()),
		j.Needs.BuildWorkerFlags(devices)...)
	reachCtx, cancel := context.WithCancel(ctx)
	processes.Go(func() {
		if err := launch.AwaitNodes(reachCtx, j.JoinPath(launch.ClusterFile), slurmReachTimeout); err != nil && reachCtx.Err() == nil {
			errs[0] = j.sendSignal(failureSignal, fmt.Sprintf("%s on %s %v: open these ports between the machines",
				id, os.Getenv("SLURMD_NODENAME"), err))
		}
	})
	hasFinished, err := j.superviseProcess(ctx, id, func() bool { return j.readSignals().isHalted() }, args...)
	cancel()
	suffix := stoppedSuffix
	if hasFinished {
		suffix = doneSuffix
	}
	if err := errors.Join(err, j.sendSignal(id+suffix, "")); err != nil {
		return err
	}
	processes.Wait()
	return errors.Join(errs...)
}

// superviseProcess runs a process, and restarts it after a crash. It reports whether the process has
// ended with status 0.
func (j Job) superviseProcess(ctx context.Context, id string, mustStop func() bool, args ...string) (bool, error) {
	state := j.JoinPath(launch.StateFolder, id)
	log, err := os.OpenFile(state+".log", os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return false, err
	}
	defer log.Close()
	args = append(args, "--id="+id, "--config="+j.JoinPath(launch.ProjectFolder, record.ConfigFile),
		"--cluster="+j.JoinPath(launch.ClusterFile), "--keys="+j.JoinPath(launch.KeysFolder, id), "--dir="+state, "--data="+j.Data)
	policy := supervise.RestartPolicy{FailureWindow: stableRunTime}
	for {
		c := exec.Command(j.JoinPath(launch.BinaryFile), args...)
		c.Stdout, c.Stderr, c.Env = log, log, slices.DeleteFunc(os.Environ(), isRankVariable)
		monitor, err := supervise.NewMonitor(c, nil)
		if err != nil {
			return false, err
		}
		if err := c.Start(); err != nil {
			monitor.Close()
			return false, err
		}
		wasStopped := awaitExit(ctx, c, mustStop)
		exit := monitor.Exit(c.ProcessState, j.JoinPath(launch.StateFolder))
		if wasStopped || exit.Code == 0 && args[0] == "worker" {
			return exit.Code == 0, nil
		}
		if exit.Code < 0 || exit.DiskFull { // a job must not spend its allocation waiting for memory or space
			exit.Code, exit.DiskFull = 1, false
		}
		delay, err := policy.Next(exit)
		if err != nil {
			return false, j.sendSignal(failureSignal, fmt.Sprintf("%s has failed (%s):\n    %s", id, exit.Status, readLogEnd(log)))
		}
		if launch.AwaitDelay(ctx, delay) != nil {
			return false, nil
		}
	}
}

// isRankVariable reports whether a variable would make a trainer take the job's tasks for its own ranks.
func isRankVariable(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	isOfJob := slices.Contains([]string{"SLURM_JOB_ID", "SLURM_CONF", "SLURM_TMPDIR", "SLURM_SUBMIT_DIR", "SLURM_CPUS_PER_TASK"}, name)
	return !isOfJob && (strings.HasPrefix(name, "SLURM_") || strings.HasPrefix(name, "PMI"))
}

// awaitExit waits for a process, and asks it to exit when it must. It reports whether anybody has asked.
func awaitExit(ctx context.Context, c *exec.Cmd, mustStop func() bool) (wasStopped bool) {
	exited := make(chan struct{})
	go func() {
		c.Wait() //nolint:errcheck // the caller reads the exit status
		close(exited)
	}()
	for !wasStopped {
		select {
		case <-exited:
			return ctx.Err() != nil
		case <-time.After(launch.SignalPollInterval):
			wasStopped = ctx.Err() == nil && mustStop()
		case <-ctx.Done():
			select {
			case <-exited:
				return true
			case <-time.After(forwardDelay):
				wasStopped = true
			}
		}
	}
	c.Process.Signal(syscall.SIGTERM) //nolint:errcheck // it may just have exited
	<-exited
	return true
}

// readLogEnd returns the last lines of a log.
func readLogEnd(log *os.File) string {
	const maxBytes = 2000
	size, _ := log.Seek(0, io.SeekEnd) // an unreadable log gives no lines
	text, _ := io.ReadAll(io.NewSectionReader(log, max(0, size-maxBytes), maxBytes))
	return launch.TakeLastLines(string(text))
}
