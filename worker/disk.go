package worker

import (
	"errors"
	"sync/atomic"
	"syscall"
	"time"
)

// diskHealth passes the result of the newest write of a client's state from the pool to the heartbeats.
// A full disk also swallows the worker's log, so only the leader can tell the operator.
type diskHealth struct {
	errno       atomic.Uintptr
	lastFailure atomic.Pointer[time.Time] // nil before the first
}

func (d *diskHealth) recordWrite(err error) {
	var errno syscall.Errno
	if err != nil && !errors.As(err, &errno) {
		errno = syscall.EIO
	}
	if err != nil {
		d.lastFailure.Store(new(time.Now()))
	}
	d.errno.Store(uintptr(errno))
}

// readError returns the system's text, which names no path of the site, or "" while writes succeed.
func (d *diskHealth) readError() string {
	if errno := d.errno.Load(); errno != 0 {
		return syscall.Errno(errno).Error()
	}
	return ""
}

// excludeStall shortens a round's time in the pool to that since the disk last held the pool up.
func (d *diskHealth) excludeStall(seconds int) int {
	if at := d.lastFailure.Load(); at != nil {
		return min(seconds, int(time.Since(*at).Seconds()))
	}
	return seconds
}
