package capacity

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// measureMemory reads the memory limits from Linux's /proc and /sys. Other systems lack these
// files, and their limits stay unknown.
func measureMemory() Machine { return readMemoryLimits(os.DirFS("/")) }

func readMemoryLimits(root fs.FS) Machine {
	var m Machine
	for line := range strings.Lines(readText(root, "proc/meminfo")) {
		name, value, _ := strings.Cut(line, ":")
		kibibytes, _ := parseBytes(strings.TrimSuffix(strings.TrimSpace(value), " kB"))
		switch name {
		case "MemTotal":
			m.Memory = kibibytes << 10
		case "SwapTotal":
			m.Swap = kibibytes << 10
		}
	}
	for line := range strings.Lines(readText(root, "proc/self/cgroup")) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // hierarchy, controllers, group
		switch {
		case len(fields) < 3:
		case fields[1] == "":
			m.applyCgroupLimits(root, "sys/fs/cgroup", fields[2], "memory.max")
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			m.applyCgroupLimits(root, "sys/fs/cgroup/memory", fields[2], "memory.limit_in_bytes")
		}
	}
	return m
}

// applyCgroupLimits lowers the limits to those of a control group and of its ancestors. Slurm
// limits a job's group, and runs the job's processes in groups below it.
func (m *Machine) applyCgroupLimits(root fs.FS, mount, group, limitFile string) {
	for group = path.Join("/", group); ; group = path.Dir(group) {
		if limit, ok := parseBytes(readText(root, path.Join(mount, group, limitFile))); ok && limit < m.Memory {
			m.Memory, m.InCgroup = limit, true
		}
		if limit, ok := parseBytes(readText(root, path.Join(mount, group, "memory.swap.max"))); ok {
			m.Swap = min(m.Swap, limit)
		}
		if group == "/" {
			return
		}
	}
}

// readText returns a file's content, or "" if the file cannot be read.
func readText(root fs.FS, name string) string {
	b, _ := fs.ReadFile(root, name) // a missing file sets no limit
	return string(b)
}

// parseBytes parses a limit. The result ok is false for anything but a number, such as "max".
func parseBytes(text string) (bytes int64, ok bool) {
	bytes, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	return bytes, err == nil && bytes >= 0
}
