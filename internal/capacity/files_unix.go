//go:build linux || darwin

package capacity

import "syscall"

// ReadOpenFileLimit returns how many file descriptors this process may have, or 0 if that is unknown.
func ReadOpenFileLimit() uint64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return limit.Cur
}
