package ssh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/cli/local"
	"weir/coordinator/web"
	"weir/transport"
)

// Script has the commands of scripts/cluster. Unlike a launch, its runs follow each other in one folder
// on each machine, beside that machine's own files.
type Script struct {
	Hosts
	HostsFile string
	Binary    string // the weir for the machines
}

// ErrReported is the error of a command that has printed its reasons.
var ErrReported = errors.New("not all processes run")

// printStates prints the state of each process, and fails unless all run or have finished.
func (s *Script) printStates(in inspection) (err error) {
	if s.IsDryRun {
		return nil
	}
	for _, p := range in {
		phase, sentence := in.describeProcess(p)
		fmt.Fprintln(s.Term.Out, launch.MaskLines(sentence))
		if phase > phaseFinished {
			fmt.Fprintf(s.Term.Err, "cluster: see %s on %s\n", p.ID, p.Machine)
			err = ErrReported
		}
	}
	return err
}

// Status also fails if a process has finished: job scripts wait with a loop on it.
func (s *Script) Status(ctx context.Context) error {
	in := s.inspectProcesses(ctx, s.Processes)
	if err := s.printStates(in); err != nil || in.findInPhases(phaseFinished) != nil {
		return ErrReported
	}
	return nil
}

// Wait returns when nothing runs. It tolerates a machine that does not answer for a while, and waits for
// a worker's scripts, which only problem.exit_timeout bounds.
func (s *Script) Wait(ctx context.Context, formatProgress func(web.Status) string) error {
	var silence, lingering stopwatch
	var attendance display.Attendance
	notes, lastLine := launch.NotePrinter{Out: s.Term.Err}, time.Now()
	return launch.PollUntil(ctx, func() (bool, error) {
		in := s.inspectProcesses(ctx, s.Processes)
		lost := in.listInPhases(phaseUnreachable)
		isActive := slices.ContainsFunc(in, func(p processState) bool {
			return isAlive(p) && (p.endedBy == "" || !slices.Contains(p.Flags, "--stay"))
		})
		isLingering := lingering.measureDuration(isActive && in.findOutcome() != "" && in.findInPhases(phaseSaving) == nil) > lingerTimeout
		isOver := silence.measureDuration(len(lost) > 0) > launch.MaxSilence || !isActive && len(lost) == 0
		switch {
		case s.IsDryRun || ctx.Err() != nil:
			return true, ctx.Err()
		case isOver || isLingering || in.findInPhases(phaseStopped, phaseKilled, phaseFailed) != nil:
			launch.PrintCurrentTrainerErrors(ctx, s.Term.Err, launch.WholeLog, func(ctx context.Context, dir string) error {
				return s.copyLogs(ctx, selectRole(in.selectProcesses(isAnswering), workerRole), dir)
			})
			if err := s.printStates(in); err != nil || in.hasRunFailed() {
				return true, ErrReported
			} else if isLingering {
				return true, errors.New("the run has ended, but some processes have not noticed within a minute: scripts/cluster stop ends them")
			}
			return true, nil
		}
		notes.PrintNew(lost...)
		if time.Since(lastLine) > launch.MaxWaitInterval {
			lastLine = time.Now()
			if status := s.readStatus(ctx, in); status != nil {
				notes.PrintNew(append(lost, attendance.TakeNotices(status, time.Now())...)...)
				fmt.Fprintln(s.Term.Err, launch.MaskLines(status.Run+": "+formatProgress(*status)))
			}
		}
		return false, nil
	})
}

// Stop ends every process.
func (s *Script) Stop(ctx context.Context) error {
	return s.stopProcesses(ctx, s.Processes, s.Term.Out)
}

// Watch follows all logs until ctx ends.
func (s *Script) Watch(ctx context.Context) error {
	var tails sync.WaitGroup
	for _, p := range s.Processes {
		tails.Go(func() {
			err := launch.PipeData(func(w io.Writer) error {
				return s.runRemotely(ctx, p.Machine, nil, w, "exec tail -n 2 -F "+s.Dir+"/"+p.ID+".log")
			}, func(r io.Reader) error {
				lines := bufio.NewScanner(r)
				for lines.Buffer(nil, launch.MaxLogLineBytes); lines.Scan(); {
					fmt.Fprintf(s.Term.Out, "%s  %s\n", p.ID, lines.Text())
				}
				return lines.Err()
			})
			if err != nil && ctx.Err() == nil {
				fmt.Fprintf(s.Term.Err, "cluster: %s: %v\n", p.ID, err)
			}
		})
		if s.IsDryRun {
			tails.Wait()
		}
	}
	tails.Wait()
	return nil
}

// Collect fetches the logs and the results of a run, or of the last one, into dir: not a node's raft log,
// nor a worker's pending updates. With privacy.kind client the recorded log stays too: it holds the noise keys.
func (s *Script) Collect(ctx context.Context, dir, run string) error {
	fetched, locate := filepath.Join(dir, local.FetchedFolder), locateCommand
	if run != "" {
		locate += "s=runs/" + transport.Token(run) + "; "
	}
	if !s.IsDryRun {
		if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(fetched, 0o777)); err != nil {
			return err
		}
		for _, sentence := range s.inspectProcesses(ctx, selectRole(s.Processes, workerRole)).listInPhases(phaseSaving) {
			fmt.Fprintf(s.Term.Err, "%s: wait, and collect again\n", sentence)
		}
	}
	return s.visitMachines(s.Processes, s.Term.Out, func(machine string, own []Process, out io.Writer) (failures error) {
		for _, p := range own {
			what := `$i/export $([ ! -e $i.public ] || echo $i/clients $i/models)`
			if p.Role == nodeRole {
				what = `$i/run $i/interim $(grep -qs 'kind: client' $i/run/config.yaml || echo $i/ledger)`
			}
			// During a run the files grow while tar reads them, for which it returns 1.
			command := "i=" + p.ID + "; " + locate + `cd $s || exit; [ $s != state ] || [ -e $i.log ] || ln -s ../$i.log .; ` +
				`tar -cf - -h $i.log $(ls -d $i.origin ` + what + ` 2>/dev/null) || [ $? = 1 ]`
			extract := []string{"-xof", "-", "-C", fetched}
			if s.IsDryRun {
				fmt.Fprintln(out, "ssh", quoteWords(buildSSHArgs(machine, s.inDir(command))...), "| tar", quoteWords(extract...))
				continue
			}
			err := launch.PipeData(launch.VerifyInTransit(s.newRemoteInput(ctx, machine, command).write),
				func(r io.Reader) error { return s.Run(ctx, nil, r, nil, "tar", extract...) })
			if err != nil {
				failures = errors.Join(failures, fmt.Errorf("%s: %w", p.ID, err))
			} else {
				fmt.Fprintf(out, "%s: in %s\n", p.ID, filepath.Dir(dir))
			}
		}
		return failures
	})
}

// ParseProcess reads a line of a hosts file, which scripts/cluster has checked.
func ParseProcess(line string) (Process, error) {
	f := strings.Fields(line)
	if len(f) < 3 || !plainPathPattern.MatchString(f[1]) || strings.HasPrefix(f[2], "-") {
		return Process{}, fmt.Errorf("%q: must be a role, an id and an ssh destination", line)
	}
	return Process{f[0], f[1], f[2], f[3:]}, nil
}
