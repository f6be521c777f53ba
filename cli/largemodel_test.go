package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"weir/cli/bench"
	"weir/cli/local"
	"weir/internal/suite"
)

// With the smallest model that counts as large, a node of a dense DiLoCo run stays within five times
// the model: while updates arrive together, while it writes a snapshot, and while it reads one.
// scripts/size/measure.py measures larger models.
func TestNodeWithinFiveModels_Long(t *testing.T) {
	suite.Long(t)
	if raced || bench.ProcessMemory(os.Getpid(), "VmHWM:") == 0 {
		t.Skip("measures memory, which needs Linux and no race detector")
	}
	const dim, clients = 34_000_000, 2
	m := newMachines(t)
	text, err := local.NewClusterFile(1, 1, clients)
	if err != nil {
		t.Fatal(err)
	}
	m.write("cluster.yaml", string(text))
	m.read()
	m.write("run.yaml", fmt.Sprintf(`problem: {kind: none, dim: %d}
clients: {count: %d, concurrency: 0, speed: {kind: fixed, median: 1ms}, link: {}}
aggregate: {kind: fedavg}
outer: {kind: nesterov}
stop: {versions: 1000}
`, dim, clients))
	checkPeak := func(when string) {
		models := float64(bench.ProcessMemory(m.all["node-1"].Process.Pid, "VmHWM:")) / (4 * dim)
		if t.Logf("%s: %.2f times the model", when, models); models < 3 || models > 5 {
			t.Errorf("%s, the node took %.2f times the model; its state is 3, and the bound 5", when, models)
		}
	}
	m.start("node-1", "worker-1")
	m.awaitVersions(1)
	m.await("a snapshot", func() bool { return strings.Contains(m.log("node-1"), "snapshot taken") })
	checkPeak("after a snapshot")
	m.kill("worker-1")
	m.kill("node-1")
	m.start("node-1")
	m.await("the restarted node leads", func() bool { return strings.Count(m.log("node-1"), "became leader") > 1 })
	checkPeak("after a restart")
	if !strings.Contains(m.log("node-1"), "with 34000000 parameters, a node needs up to") {
		t.Error("the node does not say what it needs")
	}
}
