package keeper

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"weir/internal/atomicfile"
	"weir/internal/logline"
	"weir/internal/supervise"
)

const (
	// crashLoopUptimeThreshold is the uptime within which an exit with an error counts towards a
	// crash loop.
	crashLoopUptimeThreshold = time.Minute
	stopTimeout              = time.Minute // from SIGTERM to SIGKILL
	// diskFullReportDuration is how long a full disk is reported after a failure. It spans the next
	// restart.
	diskFullReportDuration = 6 * time.Second
)

// Job describes how to run the process of a run.
type Job struct {
	Build string
	Args  []string
	Env   []string
	Files map[string][]byte // contents by name in the run's folder; a change restarts the process
	Live  map[string][]byte // like Files, but a change does not restart the process
}

// Process is the supervised process of one run, across its restarts.
type Process struct {
	Dir    string
	Alive  bool
	Exited bool // the last process exited by itself with an error, as far as this Keeper saw

	keeper          *Keeper
	exited          chan supervise.Exit // receives a child's exit; nil for a process adopted from an earlier Keeper
	stopRequestTime time.Time           // when SIGTERM was sent; zero if it was not
	nextStartTime   time.Time           // the backoff forbids a restart before this time
	diskFullTime    time.Time           // when the disk was last found to be full
	diskProbeTime   time.Time
	restartPolicy   supervise.RestartPolicy
	permanentErr    error
}

// LogPath returns the path of the file that receives the process's output.
func (p *Process) LogPath() string { return filepath.Join(p.Dir, LogsFolder, p.keeper.logName) }

// CheckDiskFull reports whether the process has just failed on a full disk, or would. It probes the
// disk periodically, because a worker that cannot save its state waits without exiting.
func (p *Process) CheckDiskFull() bool {
	if time.Since(p.diskProbeTime) > diskFullReportDuration/2 {
		if p.diskProbeTime = time.Now(); supervise.ProbeDiskFull(p.Dir) {
			p.diskFullTime = p.diskProbeTime
		}
	}
	return time.Since(p.diskFullTime) < diskFullReportDuration
}

// poll updates Alive, and handles the exit of a child.
func (p *Process) poll() {
	if !p.Alive {
		return
	}
	if p.exited == nil {
		log, err := os.Open(p.LogPath())
		p.Alive = err == nil && !tryLock(log) || err != nil && !errors.Is(err, fs.ErrNotExist)
		log.Close()
		return
	}
	select {
	case exit := <-p.exited:
		p.Alive, p.exited = false, nil
		if p.stopRequestTime.IsZero() {
			p.handleExit(exit)
		}
	default:
	}
}

// handleExit schedules the restart of a process that has exited, or records its permanent failure.
// Even a process that succeeded is restarted if its caller still wants it: either it saw the end of
// the run before the service did, or somebody sent it a signal.
func (p *Process) handleExit(exit supervise.Exit) {
	if p.Exited = exit.Failed(); exit.DiskFull {
		p.diskFullTime = time.Now()
	}
	delay, err := p.restartPolicy.Next(exit)
	p.nextStartTime = time.Now().Add(delay)
	if errors.Is(err, supervise.ErrPermanent) {
		p.permanentErr = errors.New(LastLogLine(p.LogPath()))
	} else if err != nil {
		p.permanentErr = fmt.Errorf("its process %w (%s): %s", err, exit.Status, LastLogLine(p.LogPath()))
	}
}

// EnsureRunning writes the job's files, and starts the process unless it is running or in backoff. An error
// is permanent.
func (p *Process) EnsureRunning(job Job) error {
	if p.permanentErr != nil {
		return p.permanentErr
	}
	changed, err := p.syncFiles(job.Files)
	if err == nil {
		_, err = p.syncFiles(job.Live)
	}
	switch {
	case err != nil:
	case p.Alive && (changed || !p.stopRequestTime.IsZero()):
		p.Stop()
	case !p.Alive && time.Now().After(p.nextStartTime):
		err = p.start(&job)
	}
	if supervise.IsDiskFull(err) {
		p.diskFullTime = time.Now()
	} else if !p.Alive && !errors.Is(err, syscall.ETXTBSY) { // both errors are transient
		p.permanentErr = err
	}
	return p.permanentErr
}

// syncFiles writes the files whose content differs, and reports whether there were any.
func (p *Process) syncFiles(files map[string][]byte) (changed bool, err error) {
	for name, content := range files {
		path := filepath.Join(p.Dir, name)
		if was, err := os.ReadFile(path); err == nil && bytes.Equal(was, content) {
			continue
		}
		if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), atomicfile.WriteBytesNoSync(path, content)); err != nil {
			return changed, err
		}
		changed = true
	}
	return changed, nil
}

func (p *Process) start(job *Job) error {
	program, err := p.keeper.executablePath(job.Build)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(p.LogPath()), 0o700)
	}
	if err != nil {
		return err
	}
	log, err := os.OpenFile(p.LogPath(), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()  // from then on only the child holds the lock
	if !tryLock(log) { // a child of the previous process still holds the lock; retry later
		return nil
	}
	c := exec.Command(program, job.Args...)
	c.Dir, c.Env, c.Stdout, c.Stderr, c.SysProcAttr = p.Dir, job.Env, log, log, newSessionAttr()
	monitor, err := supervise.NewMonitor(c, nil)
	if err != nil {
		return err
	}
	if err := supervise.StartWithPIDFile(c, filepath.Join(p.Dir, pidFile)); err != nil {
		monitor.Close()
		return err
	}
	ended := make(chan supervise.Exit, 1)
	p.Alive, p.Exited, p.exited, p.stopRequestTime = true, false, ended, time.Time{}
	go func() { // runs until the child or this process exits
		c.Wait() //nolint:errcheck // ProcessState has the result
		ended <- monitor.Exit(c.ProcessState, p.Dir)
		Wake(p.keeper.wake)
	}()
	return nil
}

// Wake does a non-blocking send on c, to wake the goroutine that waits on it.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Stop sends SIGTERM, and SIGKILL once stopTimeout has passed. It reports whether the process is
// gone.
func (p *Process) Stop() bool {
	switch {
	case !p.Alive:
		return true
	case p.stopRequestTime.IsZero() && p.sendSignal(syscall.SIGTERM):
		p.stopRequestTime = time.Now()
	case !p.stopRequestTime.IsZero() && time.Since(p.stopRequestTime) > stopTimeout:
		p.sendSignal(syscall.SIGKILL)
	}
	return false
}

func (p *Process) sendSignal(s syscall.Signal) bool {
	pid, known := supervise.ReadPID(filepath.Join(p.Dir, pidFile))
	if !known {
		return false
	}
	process, err := os.FindProcess(pid)
	return err == nil && process.Signal(s) == nil
}

// LastLogLine returns the last line of a log, skipping indented continuation lines, for display.
func LastLogLine(path string) (last string) {
	const tail = 1 << 16
	f, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	f.Seek(-tail, io.SeekEnd)                      //nolint:errcheck // a shorter file is read from its start
	text, _ := io.ReadAll(io.LimitReader(f, tail)) //nolint:errcheck // a partial read is good enough
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "  ") {
			last = line
		}
	}
	return fmt.Sprintf("%.300s", strings.TrimSpace(strings.TrimPrefix(logline.Parse(last).Text, "weir: ")))
}
