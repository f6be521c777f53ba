package cli

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"testing"

	"weir/cli/bench"
	"weir/cli/local"
	"weir/config"
	"weir/coordinator"
	"weir/internal/suite"
	"weir/worker"
)

var moreParameters = flag.Int("parameters", 0, "also measure the memory for this model size; 124000000 takes minutes and 15 GB")

// A node and a worker take no more memory than docs/memory.md says, from their start on.
func TestMemoryOfProcesses_Long(t *testing.T) {
	suite.Long(t)
	if raced {
		t.Skip("with the race detector: measures memory")
	}
	if bench.ProcessMemory(os.Getpid(), "VmHWM:") == 0 {
		t.Skip("this system does not say how much memory a process takes")
	}
	sizes := []int{1_000_000}
	if suite.IsFull() {
		sizes = append(sizes, 25_000_000)
	}
	if *moreParameters > 0 {
		sizes = append(sizes, *moreParameters)
	}
	for _, dim := range sizes {
		for name, sections := range map[string]string{
			"dense": "compress: {kind: identity}\naggregate: {kind: fedbuff, size: 2}",
			"top-k": "compress: {kind: topk, density: 0.01, feedback: econtrol}\naggregate: {kind: fedbuff, size: 2, memory: mean}",
		} {
			t.Run(fmt.Sprint(name, " ", dim), func(t *testing.T) { measureProcesses(t, dim, sections) })
		}
	}
}

// measureProcesses compares the memory of a node and of a worker with two clients with what is
// promised.
func measureProcesses(t *testing.T, dim int, sections string) {
	t.Helper()
	const clients = 2
	m := newMachines(t)
	text, err := local.NewClusterFile(1, 1, clients)
	if err != nil {
		t.Fatal(err)
	}
	m.write("cluster.yaml", string(text))
	m.read()
	m.write("run.yaml", fmt.Sprintf(
		"problem: {kind: none, dim: %d}\nclients: {count: %d, concurrency: 0, speed: {kind: fixed, median: 20ms}, link: {}}\n%s\nevaluate: {every: 1000000}\nstop: {versions: 1000000}\n", dim, clients, sections))
	run, err := config.Load(m.path("run.yaml"), nil)
	if err != nil {
		t.Fatal(err)
	}
	m.start("node-1", "worker-1")
	for range 6 { // one by one, since large ones take long
		m.awaitVersions(1)
	}
	for name, most := range map[string]int64{
		"node-1": coordinator.MaxMemoryBytes(run, dim), "worker-1": worker.MaxMemoryBytes(run, dim, clients, runtime.NumCPU()),
	} {
		took := int64(bench.ProcessMemory(m.all[name].Process.Pid, "VmHWM:"))
		t.Logf("%s took %d MB of %d", name, took/1e6, most/1e6)
		if took > most {
			t.Errorf("%s took %d MB, not %d", name, took/1e6, most/1e6)
		}
	}
}
