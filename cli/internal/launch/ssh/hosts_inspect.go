package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/cli/internal/launch"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/ending"
	"weir/internal/logline"
	"weir/internal/supervise"
)

// These parts of remote commands act on the process whose id is in $i.
const (
	// isAliveCommand also sets p to the process's number.
	// After a reboot, the number may be that of a shell that quotes the process's command, such as the one that starts it.
	isAliveCommand = `{ p=$(cat $i.pid 2>/dev/null) && case $(ps -ww -p "$p" -o args= 2>/dev/null) in ` +
		`*" -c "*"--id $i "*) false ;; *"--id $i "*) true ;; *) false ;; esac; }`
	// readReasonCommand prints the stop reason in the summary whose path follows.
	readReasonCommand = `sed -n 's/^ *"stopped_by": *"\(.*\)".*/\1/p'`
	// inspectCommand reports on the run in the folder $r, unless the process is alive in another. Releases up to 0.3.0
	// had one folder, state. The command sleeps because the exit status is written a moment after the process has ended.
	inspectCommand = `s=$r; if ` + isAliveCommand + `; then s=$(cat $i.run || echo state); l=$s/$i.log; ` +
		`else l=$s/$i.log; [ -f $l ] || continue; for t in 0.1 0.3 0.6; do [ -s $s/$i.exit ] || sleep $t; done; ` +
		isAliveCommand + ` || p=; fi; ` +
		`echo "process|$i|$s|$p|$(cat $s/$i.exit)|$(ls $s/$i/ending)|$(tail -n 1 $s/$i/run/versions.csv | cut -d , -f 1)|` +
		`$(` + readReasonCommand + ` $s/$i/run/summary.json)"; ` +
		`n=$(cat $s/$i.begin); tail -n +$((${n:-0} + 1)) $l | tail -n 8 | awk '{ print "|" $0 }'`
)

func loopOver(processes []Process, command string) string {
	return "for i in " + strings.Join(listIDs(processes), " ") + "; do " + command + "; done"
}

// processState is what a machine says of a process. A value that does not exist is empty.
type processState struct {
	Process
	err                 error // why the machine does not answer
	runDir, pid, status string
	isSaving            bool
	version             uint64
	endedBy, logEnd     string
	otherRunDir         string // in which a process with this id is alive
}

// inspection has the state of each process, the nodes first.
type inspection []processState

func (h *Hosts) inspectProcesses(ctx context.Context, processes []Process) (all inspection) {
	for _, p := range append(selectRole(processes, nodeRole), selectRole(processes, workerRole)...) {
		all = append(all, processState{Process: p})
	}
	_ = h.visitMachines(processes, io.Discard, func(machine string, own []Process, _ io.Writer) error { // each state has its error
		var out strings.Builder
		err := h.runRemotely(ctx, machine, nil, &out, "exec 2>/dev/null; cd "+h.Dir+" || exit 0; r="+h.runDir+"; "+
			loopOver(own, inspectCommand))
		for i := range all {
			if all[i].Machine == machine {
				all[i].err = err
				all[i].parseReport(out.String())
				if dir := all[i].runDir; dir != "" && dir != h.runDir {
					all[i] = processState{Process: all[i].Process, otherRunDir: dir}
				}
			}
		}
		return nil
	})
	return all
}

// parseReport reads the process's part of what inspectCommand has printed.
func (s *processState) parseReport(text string) {
	isOwn := false
	for line := range strings.SplitSeq(text, "\n") {
		if f := strings.SplitN(line, "|", 8); len(f) == 8 && f[0] == "process" {
			if isOwn = f[1] == s.ID && plainPathPattern.MatchString(f[2]); isOwn {
				s.runDir, s.pid, s.status, s.isSaving, s.endedBy = f[2], f[3], f[4], f[5] != "", f[7]
				s.version, _ = strconv.ParseUint(f[6], 10, 64) // the header means no version
			}
		} else if rest, isLog := strings.CutPrefix(line, "|"); isLog && isOwn {
			s.logEnd += "\n    " + rest
		}
	}
}

func isAlive(s processState) bool     { return s.pid != "" }
func isAnswering(s processState) bool { return s.err == nil }

func (in inspection) selectProcesses(isWanted func(processState) bool) (found []Process) {
	for _, s := range in {
		if isWanted(s) {
			found = append(found, s.Process)
		}
	}
	return found
}

func (in inspection) countAlive(role string) int {
	return len(selectRole(in.selectProcesses(isAlive), role))
}

func (in inspection) hasVersion() bool {
	return slices.ContainsFunc(in, func(s processState) bool { return s.version > 0 })
}

// findOutcome returns why the run has ended, or "".
func (in inspection) findOutcome() (outcome string) {
	for _, s := range in {
		outcome = cmp.Or(outcome, s.endedBy)
	}
	return outcome
}

func (in inspection) hasRunFailed() bool {
	return ending.Reason(in.findOutcome()).HasFailed()
}

// phase is what has become of a process.
type phase int

const (
	phaseRunning phase = iota
	phaseSaving
	phaseFinished
	phaseUnreachable
	phaseStopped
	phaseKilled
	phaseFailed
)

// describeProcess returns the phase of one of the processes, and a sentence about it.
func (in inspection) describeProcess(s processState) (phase, string) {
	isWorkerDone := s.Role == workerRole && (in.findOutcome() != "" && s.status == "0" || logline.RunHasStopped.IsIn(s.logEnd))
	switch {
	case s.err != nil:
		return phaseUnreachable, fmt.Sprintf("%s is on a machine that does not answer: %v", s.ID, s.err)
	case isAlive(s) && s.isSaving:
		return phaseSaving, s.ID + " runs, process " + s.pid + ": its scripts are saving their results"
	case isAlive(s):
		return phaseRunning, s.ID + " runs, process " + s.pid
	case in.hasRunFailed():
		return phaseFailed, s.ID + " does not run: the run has failed (" + in.findOutcome() + ")" + s.logEnd
	case (s.status == "0" || s.status == "") && (s.endedBy != "" || isWorkerDone):
		return phaseFinished, s.ID + " has finished"
	case s.status == "0" || s.status == strconv.Itoa(supervise.ExitTerminated):
		return phaseStopped, s.ID + " does not run: it was stopped, and start continues the run"
	case s.status == "":
		return phaseKilled, s.ID + " does not run: it was never started, or was killed" + s.logEnd
	}
	return phaseFailed, s.ID + " does not run: it has failed with exit status " + s.status + s.logEnd
}

// hasBrokenWorker reports whether a worker has failed. Unlike a node, it has no replicas.
func (in inspection) hasBrokenWorker() bool {
	return slices.ContainsFunc(in, func(s processState) bool {
		p, _ := in.describeProcess(s)
		return p == phaseFailed && s.Role == workerRole
	})
}

// listInPhases returns a sentence for each process in one of these phases.
func (in inspection) listInPhases(phases ...phase) (sentences []string) {
	for _, s := range in {
		if p, sentence := in.describeProcess(s); slices.Contains(phases, p) {
			sentences = append(sentences, launch.MaskLines(sentence))
		}
	}
	return sentences
}

// findInPhases returns the first process in one of these phases as an error.
func (in inspection) findInPhases(phases ...phase) error {
	if sentences := in.listInPhases(phases...); len(sentences) > 0 {
		return errors.New(sentences[0])
	}
	return nil
}

// readStatus asks the nodes that are alive.
func (h *Hosts) readStatus(ctx context.Context, in inspection) *web.Status {
	nodes := selectRole(in.selectProcesses(isAlive), nodeRole)
	if len(nodes) == 0 {
		return nil
	}
	return h.queryStatus(ctx, nodes[0], nodes)
}

// readFirstStatus asks from the machines of all nodes at once, and returns the first answer.
func (h *Hosts) readFirstStatus(ctx context.Context) *web.Status {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first atomic.Pointer[web.Status]
	var queries sync.WaitGroup
	nodes := selectRole(h.Processes, nodeRole)
	for _, asker := range nodes {
		queries.Go(func() {
			if s := h.queryStatus(ctx, asker, nodes); s != nil && first.CompareAndSwap(nil, s) {
				cancel()
			}
		})
	}
	queries.Wait()
	return first.Load()
}

// queryStatus asks from a node's machine, since this one may reach only the port of ssh.
func (h *Hosts) queryStatus(ctx context.Context, asker Process, nodes []Process) *web.Status {
	cluster, err := config.LoadCluster(h.ClusterFile)
	if err != nil {
		return nil
	}
	keysDir := ""
	if h.Keys != "" {
		keysDir = launch.KeysFolder + "/" + asker.ID
	}
	asked := slices.DeleteFunc(cluster.Nodes, func(n config.Node) bool { return !slices.Contains(listIDs(nodes), n.ID) })
	return launch.QueryStatus(ctx, asked, keysDir, func(ctx context.Context, out io.Writer, args ...string) error {
		return h.runRemotely(ctx, asker.Machine, nil, out, h.inDir("./weir "+quoteWords(args...)))
	})
}

// lingerTimeout is how long a process may take to notice the end of its run. One that has missed it
// would wait for ever.
const lingerTimeout = time.Minute

// stopwatch measures for how long a condition has held.
type stopwatch struct{ since time.Time }

func (w *stopwatch) measureDuration(holds bool) time.Duration {
	if !holds {
		w.since = time.Time{}
		return 0
	}
	if w.since.IsZero() {
		w.since = time.Now()
	}
	return time.Since(w.since)
}
