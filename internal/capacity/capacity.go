// Package capacity compares the memory and the disk space that a process needs with what its
// machine has.
package capacity

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"go.uber.org/zap"

	"weir/internal/words"
)

// ErrInsufficient is wrapped by the error for a machine that is too small for a run.
var ErrInsufficient = errors.New("this machine is too small for the run")

// Range is a need in bytes. A process cannot work with less than Min, and never takes more than Max,
// which is 0 if it is unknown.
type Range struct{ Min, Max int64 }

// Need is what one process needs for a run.
type Need struct {
	Process      string // such as "a node"
	Parameters   int    // the size of the model
	Memory, Disk Range
}

func (n Need) String() string {
	if n.Memory.Max == 0 {
		return fmt.Sprintf("with %d parameters, %s needs at least %s of memory", n.Parameters, n.Process, formatBytes(n.Memory.Min))
	}
	text := fmt.Sprintf("with %d parameters, %s needs up to %s of memory", n.Parameters, n.Process, formatBytes(n.Memory.Max))
	if n.Disk.Max > 0 {
		text += " and " + formatBytes(n.Disk.Max) + " of disk space"
	}
	return text
}

// Machine is what a process may use, in bytes. A value of 0 means that the system does not say.
type Machine struct {
	Memory   int64 // physical memory, or the limit of the process's control group if that is lower
	Swap     int64 // swap space that the process may use besides Memory
	InCgroup bool  // Memory is the limit of a control group
	Disk     int64 // free space in Dir's file system, plus what Dir already holds
	Dir      string
}

// Measure returns the capacity of this machine for a process that stores its files in dir, which
// may be empty.
func Measure(dir string) Machine {
	m := measureMemory()
	if m.Dir = dir; dir == "" {
		return m
	}
	if free := FreeDiskBytes(dir); free > 0 {
		m.Disk = int64(free) + folderBytes(dir)
	}
	return m
}

// folderBytes returns the size of the files below dir. A restarted process reuses their space.
func folderBytes(dir string) (total int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // the function returns no error
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				total += info.Size()
			}
		}
		return nil
	})
	return total
}

// minRefusedDiskBytes is the smallest need for which a disk counts as too small. A disk that lacks
// less is merely full, and a supervised process waits until there is room.
const minRefusedDiskBytes = 64 << 20

// Check returns an error that wraps ErrInsufficient if the machine has less than the minimum of a
// need.
func (m Machine) Check(need Need) error {
	switch {
	case m.Memory > 0 && m.Memory+m.Swap < need.Memory.Min:
		return fmt.Errorf("%w: %s", ErrInsufficient, m.describeMemoryShortage(need))
	case m.Disk > 0 && m.Disk < need.Disk.Min && need.Disk.Min >= minRefusedDiskBytes:
		return fmt.Errorf("%w: %s", ErrInsufficient, m.describeDiskShortage(need))
	}
	return nil
}

// LogName is the name of the logger that Announce writes to.
const LogName = "capacity"

// IsNotable reports whether a need is large enough to show to the user.
func (n Need) IsNotable() bool { return n.Memory.Max >= 1e9 }

// Announce logs a need, and warns if the machine has less than its maximum. A large need is logged
// as a warning, because a terminal shows nothing less.
func (m Machine) Announce(log *zap.Logger, need Need) {
	switch log = log.Named(LogName); {
	case !need.IsNotable():
		log.Info(need.String())
	case m.Memory > 0 && m.Memory < need.Memory.Max:
		log.Warn(m.describeMemoryShortage(need))
	case m.Disk > 0 && m.Disk < need.Disk.Max:
		log.Warn(m.describeDiskShortage(need))
	default:
		log.Warn(need.String())
	}
}

func (m Machine) describeMemoryShortage(need Need) string {
	if m.InCgroup {
		return fmt.Sprintf("%v, but its container or job may use only %s of memory: raise that limit, or use a smaller model",
			need, formatBytes(m.Memory))
	}
	return fmt.Sprintf("%v, but this machine has only %s of memory: use a larger machine, or a smaller model", need, formatBytes(m.Memory))
}

func (m Machine) describeDiskShortage(need Need) string {
	return fmt.Sprintf("%v, but %s has room for only %s: free some space, or use a folder on a larger disk", need, m.Dir, formatBytes(m.Disk))
}

func formatBytes(n int64) string { return words.Bytes(uint64(n)) }
