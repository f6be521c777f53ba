package trainer

import (
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/internal/finding"
	"weir/internal/phase"
	"weir/internal/retry"
	"weir/problem"
)

// baseRestartDelay is the delay before restarting a process that failed to start. It doubles each
// time.
const baseRestartDelay = 100 * time.Millisecond

// superviseProcess runs the process with the given number, and restarts it until the pool ends.
func (p *pool) superviseProcess(number int) {
	runtime.LockOSThread() // see childproc.Start
	defer runtime.UnlockOSThread()
	var loop crashLoop
	var repeated repeatedError
	var backoff retry.Backoff
	previousStart := "" // of the last process that a successor may resume from
	for failures, hasTrained := 0, false; ; {
		startedAt := time.Now()
		s, exitErr := p.runProcess(number, previousStart)
		if p.run.IsDDP {
			p.endJob(number, s, exitErr)
			return
		}
		if s != nil && s.hasFinalModel.Load() {
			return
		}
		if s != nil && s.ready {
			failures, backoff, hasTrained = 0, retry.Backoff{}, hasTrained || s.progress.hasTrained
			if repeated.recordExit(s.progress, time.Now()) {
				p.noteStuck(number, s.progress.failure)
			} else {
				p.noteStuck(number, nil)
			}
			if s.progress.startsOver {
				previousStart = strconv.FormatInt(startedAt.UnixNano(), 10)
			}
			if warning, err := loop.recordExit(s.progress, exitErr, number, p.run.IsUnlimited); err != nil {
				p.shutDown(err)
			} else {
				p.warnOnce(warning)
			}
		} else {
			failures++
		}
		cannotStart := p.isUndescribed() && (s == nil || !s.killed) // the program itself cannot start
		delay, shouldRetry := baseRestartDelay<<failures>>1, !cannotStart && exitErr.retryable && failures <= p.config.Retries
		hasStoppedStarting := hasTrained && failures > 0
		if !shouldRetry && p.config.BacksOff && hasStoppedStarting && exitErr.mayPass() {
			delay, shouldRetry = backoff.RecordFailure(time.Now())
			p.markFailingStart(number)
			p.warnOnce(finding.New(finding.Restarting, nil).Quoting(problem.Brief(exitErr.Error())))
		}
		if !shouldRetry {
			p.shutDown(exitErr)
		}
		select {
		case <-p.done:
			return
		case <-time.After(delay):
		}
	}
}

func (p *pool) markFailingStart(number int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failingStarts == nil {
		p.failingStarts = map[int]bool{}
	}
	p.failingStarts[number] = true
}

// IsRetryingStart reports whether a client's round has no process, because those that could train it keep failing to start.
func (p *pool) IsRetryingStart(client int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.config.Isolate {
		return p.failingStarts[client]
	}
	return len(p.failingStarts) > 0 && !slices.ContainsFunc(p.sessions, func(s *session) bool { return s.ready })
}

// runProcess runs one process from start to exit, and returns why it exited.
func (p *pool) runProcess(number int, previousStart string) (*session, *Error) {
	p.forgetExit(number)
	p.phases.enter(number, phase.Loading, "")
	env := slices.Concat(p.rankEnvironment(number), p.scriptEnvironment(number), []string{"WEIR_PREVIOUS_START=" + previousStart})
	endLoadingTurn := p.takeLoadingTurn()
	defer endLoadingTurn()
	program, err := startProgram(&p.config, number, env)
	if err != nil {
		return nil, &Error{What: "could not be run: " + err.Error()}
	}
	s := &session{program: program, pool: p, number: number, ended: make(chan struct{}), endLoadingTurn: endLoadingTurn}
	if !p.addSession(s) {
		p.goroutines.Go(func() { s.terminate(0) })
	}
	var goroutines sync.WaitGroup
	goroutines.Go(s.readMessages)
	if s.log != nil {
		goroutines.Go(func() { s.log.limitSize(s.exited) })
	}
	exitDescription := s.wait()
	goroutines.Wait()
	p.removeSession(s)
	s.exitErr = s.explainExit(exitDescription)
	s.recordEnd()
	close(s.ended)
	s.activeSlotUsers.Wait()
	for i := range s.slots {
		stopTimer(s.slots[i].watchdog)
	}
	s.close(s.slotMemory, s.updateMemory)
	return s, s.exitErr
}

// logPathPrefix precedes the path of a process's log, at the end of Error.What.
const logPathPrefix = "; its log: "

// explainExit returns why the process exited, with the end of its log.
func (s *session) explainExit(exitDescription string) *Error {
	e, output, reason, rankFailure := s.killReason, "", "", ""
	if s.log != nil {
		output, reason, rankFailure = s.log.tail(), s.log.findReason(startupFailurePrefix), s.log.findReason(rankFailurePrefix)
	}
	if e == nil {
		e = &Error{What: exitDescription, retryable: s.cmd != nil}
		last := problem.Brief(output[strings.LastIndex(output, "\n")+1:])
		switch {
		case reason != "" && (s.exitStatus != 0 || s.killed): // the rest of the log is only a launcher's reaction
			e.What, e.retryable = "cannot run: "+reason, false
		case rankFailure != "":
			e.What = "failed in rank " + rankFailure
		case s.exitStatus != 0 && strings.Contains(output, "Signal 9 (SIGKILL) received by PID"): // in torchrun's report
			e.What, s.killed = "had a rank that was killed (signal 9): out of memory?", true
		case s.exitStatus != 0 && last != "":
			if e.What += ": " + last; s.pool.run.IsPrepared {
				e.What += adviseOnRanks(output)
			}
		case !s.helloReceived && !s.killed && s.pool.run.IsDDP:
			e.What += ", but none of its Python processes has loaded weir with torch: keep PYTHONPATH, and leave out python -I, -E and -S"
		case !s.helloReceived && !s.killed && s.pool.run.IsPrepared:
			e.What += " without a call of weir.prepare. " + prepareAdvice
		case !s.helloReceived && !s.killed:
			e.What += " before sending hello: does it call weir.serve or weir.join?"
		}
	}
	if s.log != nil && s.log.path != "" {
		e.What += logPathPrefix + s.log.path
	}
	if e.Details == "" {
		e.Details = output
	}
	e.fatal = !e.retryable
	return e
}
