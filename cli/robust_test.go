package cli

import (
	"slices"
	"strings"
	"testing"
	"time"

	"weir/cli/local"
	"weir/internal/suite"
	"weir/record"
)

// The updates are dense, so that the leader replicates their sums.
const separatedRun = `
problem: {kind: none, dim: 5000}
clients: {count: 12, concurrency: 0, speed: {kind: lognormal, median: 100ms, sigma: 1}, link: {}}
aggregate: {kind: fedbuff, size: 3, separation: 3, combine: clip}
evaluate: {every: 1000000}
stop: {versions: 1000000}
`

// In the record of a cluster no two updates of a client are closer than the separation, although
// leaders are killed, and workers leave and return. With one worker the run waits, and says
// why. All nodes clip alike.
func TestSeparationOutlivesFailures_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newMachines(t)
	text, err := local.NewClusterFile(3, 2, 12)
	if err != nil {
		t.Fatal(err)
	}
	m.write("cluster.yaml", string(text))
	m.write("run.yaml", separatedRun)
	m.read()
	m.start("node-1", "node-2", "node-3", "worker-1", "worker-2")
	m.awaitVersions(10)
	m.failover()
	m.kill("worker-2")
	m.await("a status that explains the wait", func() bool {
		if !strings.Contains(m.status().Stall, "aggregate.separation 3") {
			time.Sleep(200 * time.Millisecond) // a lease takes seconds to expire
			return false
		}
		out, err := m.weir("status", "--at", "http://"+m.cluster.Nodes[0].HTTPAddr())
		return err == nil && strings.Contains(out, "start worker-2")
	})
	m.kill("worker-1") // its clients rest, and register again
	m.start("worker-1")
	m.start("worker-2")
	m.awaitVersions(10)
	m.failover()
	m.awaitVersions(10)
	m.stop()
	m.checkNothingIsLost()
	var digests []string
	logs := ""
	for _, node := range m.nodes {
		versions := map[uint64][]uint64{}
		for round, version := range m.recorded(node) {
			versions[round[0]] = append(versions[round[0]], version)
		}
		for client, own := range versions {
			slices.Sort(own)
			for i := 1; i < len(own); i++ {
				if own[i]-own[i-1] < 3 {
					t.Fatalf("%s: client %d is in the versions %v", node, client, own)
				}
			}
		}
		s, _, err := record.ReadSummary(m.path(node, "run"))
		if err != nil || s.Clipping == nil || s.Clipping.Clipped == 0 {
			t.Fatalf("%s: clipping %+v, error %v", node, s.Clipping, err)
		}
		digests, logs = append(digests, s.ModelDigest), logs+m.log(node)
	}
	if len(slices.Compact(digests)) != 1 || !strings.Contains(logs, "pre-aggregating") {
		t.Errorf("the nodes' models differ, or no sum was replicated: %v", digests)
	}
}
