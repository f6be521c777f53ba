package cli

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how late the kernel may wake a thread. Go's own timers are no more precise than
// this.
const timerSlack = time.Millisecond

// reexecWithTimerSlack re-executes this process, keeping its PID, so that the kernel may wake its
// threads up to timerSlack late.
//
// The Go runtime's sysmon thread wakes every 20 us while a process alternates between work and
// waiting, as nodes do. With small updates that costs a fifth of a node's CPU time. A thread
// inherits its slack from its creator, and sysmon starts before main, so only an exec can change
// it.
func reexecWithTimerSlack() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	relaxed := func() bool {
		now, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
		return err != nil || time.Duration(now) >= timerSlack
	}
	if relaxed() || unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0) != nil {
		return
	}
	if !relaxed() { // real-time threads have no slack, so re-executing would loop forever
		return
	}
	if self, err := os.Executable(); err == nil {
		_ = syscall.Exec(self, os.Args, os.Environ()) // returns only if it fails, which is harmless
	}
}
