package bench

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// peakRSS returns the peak resident memory of this process in bytes, or 0 if the system does not
// report it.
func peakRSS() uint64 { return ProcessMemory(os.Getpid(), "VmHWM:") }

// ProcessMemory returns a field of /proc/PID/status in bytes, or 0 if there is no such process or
// no /proc.
func ProcessMemory(pid int, field string) (bytes uint64) {
	return readProcBytes(fmt.Sprintf("/proc/%d/status", pid), field)
}

// cpuTime returns the CPU time that a process has used, or 0 if there is no such process or no
// /proc.
func cpuTime(pid int) time.Duration {
	const tick = 10 * time.Millisecond // unit of the times in /proc, on every Linux
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	var user, system time.Duration
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:])) // skips the command name
	fmt.Sscan(strings.Join(fields[11:13], " "), &user, &system)                         //nolint:errcheck // on failure the times stay 0
	return (user + system) * tick
}

// availableMemory returns the bytes available to new processes, or 0 if the system does not say.
func availableMemory() uint64 { return readProcBytes("/proc/meminfo", "MemAvailable:") }

// readProcBytes reads a field in kB from a file in Linux's /proc, and returns it in bytes.
func readProcBytes(file, field string) (bytes uint64) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		if value, found := strings.CutPrefix(line, field); found {
			var kib uint64
			fmt.Sscanf(value, "%d kB", &kib) //nolint:errcheck // on failure the size stays 0
			return kib << 10
		}
	}
	return 0
}
