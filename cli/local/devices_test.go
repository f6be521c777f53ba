package local

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/config"
	"weir/problem/program"
)

func TestUpDealsDevicesAcrossItsWorkers(t *testing.T) {
	for _, c := range []struct {
		processes, workers int
		want               string // the device of each process
	}{{0, 0, "abcd"}, {0, 1, "abcd"}, {0, 3, "abcd"}, {0, 6, "abcdab"}, {1, 4, "abcd"}, {3, 2, "abcdab"}} {
		cfg := config.Default()
		cfg.Clients.Count = 10
		cfg.Problem.Config = program.Config{Devices: []string{"a", "b", "c", "d"}, Processes: c.processes}
		if c.workers == 0 {
			c.workers = DefaultWorkerCount(&cfg)
		}
		got := ""
		for worker := range c.workers {
			flags, processes := trainerFlags(&cfg, worker, c.workers), c.processes
			if i := slices.Index(flags, "--processes"); i >= 0 {
				processes, _ = strconv.Atoi(flags[i+1])
				flags = flags[i+2:]
			}
			for process := range processes {
				got += strings.TrimPrefix(flags[process%len(flags)], "--device=")
			}
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
