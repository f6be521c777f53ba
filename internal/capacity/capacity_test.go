package capacity

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// The lowest limit of the machine, the process's control group and the group's ancestors counts.
func TestMemoryLimits(t *testing.T) {
	const meminfo = "MemTotal:        8000 kB\nMemFree:   10 kB\nSwapTotal:       2000 kB\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  Machine
	}{
		"another system": {map[string]string{"proc/meminfo": ""}, Machine{}},
		"no limit": {
			map[string]string{"proc/self/cgroup": "0::/user\n", "sys/fs/cgroup/user/memory.max": "max\n"},
			Machine{Memory: 8000 << 10, Swap: 2000 << 10},
		},
		"container": {
			map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "5000\n", "sys/fs/cgroup/memory.swap.max": "0\n"},
			Machine{Memory: 5000, InCgroup: true},
		},
		"step of a job": {
			map[string]string{
				"proc/self/cgroup":             "0::/job/step\n",
				"sys/fs/cgroup/job/memory.max": "5000\n", "sys/fs/cgroup/job/step/memory.max": "7000\n",
			},
			Machine{Memory: 5000, Swap: 2000 << 10, InCgroup: true},
		},
		"cgroup v1": {
			map[string]string{
				"proc/self/cgroup": "5:cpu:/other\nnonsense\n4:blkio,memory:/job\n",
				"sys/fs/cgroup/memory/other/memory.limit_in_bytes": "1\n",
				"sys/fs/cgroup/memory/job/memory.limit_in_bytes":   "5000\n",
				"sys/fs/cgroup/memory/memory.limit_in_bytes":       "9223372036854771712\n",
			},
			Machine{Memory: 5000, Swap: 2000 << 10, InCgroup: true},
		},
	} {
		root := t.TempDir()
		files := map[string]string{"proc/meminfo": meminfo}
		maps.Copy(files, c.files)
		for path, text := range files {
			path = filepath.Join(root, path)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(path, []byte(text), 0o666)); err != nil {
				t.Fatal(err)
			}
		}
		if got := readMemoryLimits(os.DirFS(root)); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestMeasure(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "log"), make([]byte, 1234), 0o666); err != nil {
		t.Fatal(err)
	}
	if got := folderBytes(dir); got != 1234 {
		t.Errorf("the folder holds %d bytes, want 1234", got)
	}
	if m := Measure(dir); runtime.GOOS == "linux" && (m.Memory < 1<<20 || m.Disk < 1234) {
		t.Errorf("%+v", m)
	}
}

// A small run is not worth a warning. A large one is, and the warning names what the machine may lack.
func TestAnnounce(t *testing.T) {
	large := Need{Process: "a node", Parameters: 7, Memory: Range{1e9, 2e9}, Disk: Range{1e9, 5e9}}
	for _, c := range []struct {
		machine Machine
		need    Need
		want    string
	}{
		{Machine{}, Need{Process: "a node", Parameters: 7, Memory: Range{Max: 3e8}}, "needs up to 300 MB of memory"},
		{Machine{}, large, "warn: with 7 parameters, a node needs up to 2 GB of memory and 5 GB of disk space"},
		{Machine{Memory: 15e8}, large, "but this machine has only 1.5 GB of memory: use a larger machine, or a smaller model"},
		{Machine{Disk: 4e9, Dir: "d"}, large, "but d has room for only 4 GB: free some space, or use a folder on a larger disk"},
	} {
		core, logs := observer.New(zap.InfoLevel)
		c.machine.Announce(zap.New(core), c.need)
		entry := logs.All()[0]
		if got := entry.Level.String() + ": " + entry.Message; !strings.HasSuffix(got, c.want) || c.machine.Check(c.need) != nil ||
			(entry.Level == zap.WarnLevel) != (c.need == large) {
			t.Errorf("%q and %v, want %q and no error", got, c.machine.Check(c.need), c.want)
		}
	}
}
