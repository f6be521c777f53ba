//go:build unix

package cli

import (
	"os"
	"runtime"
	"syscall"
)

// hold lets a process stand still, or continue.
func hold(p *os.Process, still bool) error {
	if still {
		return p.Signal(syscall.SIGSTOP)
	}
	return p.Signal(syscall.SIGCONT)
}

// peakOf is the most memory that a process has had, in MiB.
func peakOf(p *os.ProcessState) int64 {
	peak := p.SysUsage().(*syscall.Rusage).Maxrss >> 10
	if runtime.GOOS == "darwin" { // which counts bytes
		peak >>= 10
	}
	return peak
}
