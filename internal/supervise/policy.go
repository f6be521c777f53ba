package supervise

import (
	"errors"
	"fmt"
	"time"
)

// ExitPermanent is the exit status with which a process says that it would fail again with the same
// command line, config and folder.
const ExitPermanent = 2

// ExitTerminated is the exit status of a process of a batch job that a signal has stopped before the
// end of its run. Shells report SIGTERM in the same way.
const ExitTerminated = 128 + 15

const (
	minRestartDelay       = 100 * time.Millisecond // doubles with every consecutive crash
	maxRestartDelay       = 2 * time.Second
	minStableUptime       = 2 * time.Second // a process that dies sooner has crashed during start-up
	maxConsecutiveCrashes = 10              // consecutive crashes after which a process is given up
)

var (
	// ErrPermanent is returned by RestartPolicy.Next for a process that exited with ExitPermanent.
	ErrPermanent = errors.New("failed permanently")
	// ErrCrashLoop is returned by RestartPolicy.Next for a process that keeps crashing soon after
	// its start. Its text follows the name of the process.
	ErrCrashLoop = fmt.Errorf("died %d times in a row", maxConsecutiveCrashes)
)

// Exit describes how a process ended.
type Exit struct {
	Code     int    // exit status; -1 if the process was killed by a signal, or did not start
	Status   string // for messages, such as "exit status 1" or "signal: killed"
	Uptime   time.Duration
	DiskFull bool // the process failed because its disk or quota is full
	Panicked bool // the Go runtime chose the status; false for a process of a release without events
}

// isPermanent reports whether the process chose to exit with ExitPermanent.
func (e Exit) isPermanent() bool { return e.Code == ExitPermanent && !e.Panicked }

// Failed reports whether the process exited by itself with an error other than a full disk.
func (e Exit) Failed() bool { return e.Code > 0 && !e.DiskFull }

// RestartPolicy implements exponential backoff with crash-loop detection for one process. The zero
// value is ready to use.
type RestartPolicy struct {
	// FailureWindow, if it exceeds minStableUptime, is the uptime within which an exit with an
	// error still counts as a crash. Set it for processes that take long to reach their failure.
	FailureWindow time.Duration

	consecutiveCrashes int // consecutive crashes so far
}

// Next records an exit, and returns the delay before the restart. It returns ErrPermanent or
// ErrCrashLoop if the process must not be restarted.
func (p *RestartPolicy) Next(e Exit) (delay time.Duration, err error) {
	switch {
	case e.Code == 0 || e.DiskFull:
		// Neither is a crash. The user can free disk space, so the process is retried indefinitely.
		p.consecutiveCrashes = 0
		return maxRestartDelay, nil
	case e.isPermanent():
		return 0, ErrPermanent
	case e.Uptime > minStableUptime && (!e.Failed() || e.Uptime > p.FailureWindow):
		p.consecutiveCrashes = 0
		return minRestartDelay, nil
	}
	if p.consecutiveCrashes++; p.consecutiveCrashes >= maxConsecutiveCrashes {
		return 0, ErrCrashLoop
	}
	return min(minRestartDelay<<(p.consecutiveCrashes-1), maxRestartDelay), nil
}
