//go:build unix

package keeper

import (
	"os"
	"syscall"
)

// tryLock takes an exclusive flock on an open file, and reports whether it succeeded. All processes
// that inherit the file share the lock, which is released when the last of them closes the file.
func tryLock(f *os.File) bool {
	return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil
}

// newSessionAttr starts a process in its own session, so it outlives the service and its terminal.
func newSessionAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
