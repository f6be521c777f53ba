//go:build unix

package versioncost

import (
	"syscall"
	"time"
)

// readCPUTime returns the processor time of all threads of this process.
func readCPUTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage) //nolint:errcheck // on failure the time stays 0
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
