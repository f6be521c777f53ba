//go:build unix

package supervise

import (
	"os"
	"syscall"
)

// renice lowers the priority of a process. A failure is harmless: it only makes leader elections
// more frequent on a busy machine.
func renice(pid, nice int) {
	if nice > 0 {
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, pid, nice)
	}
}

// canInheritPipe says whether a child can inherit the event pipe.
const canInheritPipe = true

// openEventPipe returns the inherited event pipe, or nil if eventFD is not a pipe.
func openEventPipe() *os.File {
	var stat syscall.Stat_t
	if syscall.Fstat(eventFD, &stat) != nil || stat.Mode&syscall.S_IFMT != syscall.S_IFIFO {
		return nil
	}
	syscall.CloseOnExec(eventFD)
	if syscall.SetNonblock(eventFD, true) != nil { // write deadlines need a non-blocking descriptor
		return nil
	}
	return os.NewFile(eventFD, "supervisor")
}
