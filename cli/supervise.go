package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"weir/internal/childproc"
)

// supervisor keeps processes of this binary running, each with a log file. It restarts a process
// that dies. A process that ends with status 0 is done. A process that reports a wrong command line
// or config, or that dies repeatedly right after its start, is an error.
type supervisor struct {
	self string
	logs string // folder

	mu   sync.Mutex
	pids map[string]int    // of the running processes
	said map[string]string // the last line of each, or its last error with all details
	told time.Time         // when the user was last told of a full disk
	bad  complaints        // of the trainers
	note func(text string) // tells the user; nil tells nobody
}

// lostError reports that a process was given up because it died repeatedly. A cluster may continue
// without it.
type lostError struct{ error }

func (e *lostError) Unwrap() error { return e.error }

const (
	restartAfter = 100 * time.Millisecond // doubled with every successive short life
	restartLast  = 2 * time.Second
	shortLife    = 2 * time.Second  // a process that lives no longer than this failed at its start
	shortLives   = 10               // successive ones, before a process is given up
	graceTime    = 5 * time.Second  // from SIGTERM to SIGKILL
	tellAgain    = 10 * time.Second // between two messages about a full disk
)

func newSupervisor(logs string) (*supervisor, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return &supervisor{self: self, logs: logs, pids: map[string]int{}, said: map[string]string{}}, os.MkdirAll(logs, 0o777)
}

// keep runs a process, and restarts it, until it is done or ctx ends. It returns after the process
// has ended. Nice is added to the process's niceness.
func (s *supervisor) keep(ctx context.Context, name string, nice int, args ...string) error {
	runtime.LockOSThread() // see childproc.Start
	defer runtime.UnlockOSThread()
	short := 0
	for {
		began := time.Now()
		err := s.once(ctx, name, nice, args)
		if err == nil || ctx.Err() != nil {
			return nil
		}
		var exit *exec.ExitError
		if errors.As(err, &exit) && exit.ExitCode() == exitUsage {
			return fmt.Errorf("%s: %s", name, s.last(name))
		}
		if short++; time.Since(began) > shortLife || diskFull(s.last(name)) { // which the user must fix
			short = 0
		}
		if short == shortLives {
			return &lostError{fmt.Errorf("%s died %d times in a row: %w: %s (full log: %s)", name, short, err, s.last(name), s.log(name))}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(min(restartAfter<<max(short-1, 0), restartLast)):
		}
	}
}

// once runs a process to its end.
func (s *supervisor) once(ctx context.Context, name string, nice int, args []string) error {
	log, err := os.OpenFile(s.log(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil && !diskFull(err.Error()) {
		return err
	}
	defer log.Close()
	out := &output{log: log, line: func(text string) { s.hear(name, text) }}
	child := exec.CommandContext(ctx, s.self, args...)
	child.Stdout, child.Stderr = out, out
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) }
	child.WaitDelay = graceTime
	process, err := childproc.Start(child)
	if err != nil {
		return err
	}
	renice(child.Process.Pid, nice)
	s.set(name, child.Process.Pid)
	defer s.set(name, 0)
	return process.Wait()
}

func (s *supervisor) log(name string) string { return filepath.Join(s.logs, name+".log") }

// output writes a process's output to its log, and hands on every line, since a full disk takes no
// log.
type output struct {
	log  *os.File // nil where it could not be opened
	line func(text string)
	rest string // the start of an incomplete line
}

// longestLine limits the part of an incomplete line that is kept, in bytes.
const longestLine = 1 << 16

// Write never fails: a log that cannot be written must not end the process.
func (o *output) Write(b []byte) (int, error) {
	o.log.Write(b) //nolint:errcheck // see above
	o.rest += string(b)
	for {
		line, rest, whole := strings.Cut(o.rest, "\n")
		if !whole {
			break
		}
		o.line(line)
		o.rest = rest
	}
	o.rest = o.rest[max(0, len(o.rest)-longestLine):]
	return len(b), nil
}

// hear handles a line of a process's output.
func (s *supervisor) hear(name, line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	details := strings.HasPrefix(line, "  ") && strings.HasPrefix(s.said[name], "weir: ")
	if details && len(s.said[name]) < longestLine { // such as a traceback
		s.said[name] += "\n" + line
	} else {
		s.said[name] = line
	}
	if text := s.bad.hear(line); text != "" && s.note != nil {
		s.note(name + ": " + text)
	}
	if diskFull(line) && s.note != nil && time.Since(s.told) > tellAgain {
		s.told = time.Now()
		s.note(fmt.Sprintf("%s cannot write: the disk of %s is full: make room there, and the run goes on", name, filepath.Dir(s.logs)))
	}
}

// diskFull reports whether a line is about a full disk or an exceeded quota.
func diskFull(line string) bool {
	return strings.Contains(line, syscall.ENOSPC.Error()) || strings.Contains(line, syscall.EDQUOT.Error())
}

// last returns the last line of a process's output, or its error.
func (s *supervisor) last(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.TrimPrefix(s.said[name], "weir: ")
}

func (s *supervisor) set(name string, pid int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if pid == 0 {
		delete(s.pids, name)
		return
	}
	s.pids[name] = pid
}

// running returns the ids of the running processes, by name.
func (s *supervisor) running() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	pids := make(map[string]int, len(s.pids))
	for name, pid := range s.pids {
		pids[name] = pid
	}
	return pids
}
