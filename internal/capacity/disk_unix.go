//go:build linux || darwin

package capacity

import "syscall"

// FreeDiskBytes returns the free bytes on the file system that holds dir, or 0 if that is unknown.
func FreeDiskBytes(dir string) uint64 {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0
	}
	return max(1, s.Bavail*uint64(s.Bsize))
}
