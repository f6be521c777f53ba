//go:build unix

package supervise

import "syscall"

// renice lowers the priority of a process. A failure is harmless: it only makes leader elections
// more frequent on a busy machine.
func renice(pid, nice int) {
	if nice > 0 {
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, pid, nice)
	}
}
