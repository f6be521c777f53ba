package cli

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"weir/cli/local"
	"weir/internal/suite"
)

// Every node gets other addresses while all are down: the run continues, with the new cluster file.
func TestNodesMove_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newMachines(t)
	all := []string{"node-1", "node-2", "node-3", "worker-1", "worker-2"}
	m.start(all...)
	m.awaitVersions(10)
	for _, name := range all {
		m.kill(name)
	}
	text, err := local.NewClusterFile(3, 2, 4)
	if err != nil {
		t.Fatal(err)
	}
	m.write("cluster.yaml", string(text))
	m.read()
	m.start(all...)
	m.awaitVersions(10)

	// One node moves while the others run. Without one of these, the run needs it.
	if text, err = local.NewClusterFile(3, 2, 4); err != nil {
		t.Fatal(err)
	}
	was, err := os.ReadFile(m.path("cluster.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	third := regexp.MustCompile(`\{id: node-3.*`)
	m.kill("node-3")
	m.write("cluster.yaml", third.ReplaceAllString(string(was), third.FindString(string(text))))
	m.read()
	m.start("node-3")
	m.kill("node-1")
	m.awaitVersions(10)
	m.kill("node-3")
	m.start("node-1", "node-3")
	m.awaitVersions(10)
	m.stop()
	m.checkNothingIsLost()
}

// A node's raft address is that of another run's node of the same names: both sides say so, and
// neither run takes anything from the other.
func TestAddressOfAnotherRun_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	ours, theirs := newMachines(t), newMachines(t)
	for _, m := range []*machines{ours, theirs} {
		m.start("node-1", "node-2", "node-3", "worker-1", "worker-2")
	}
	ours.awaitVersions(10)
	theirs.awaitVersions(10)
	for _, name := range ours.nodes {
		ours.kill(name)
	}
	right, err := os.ReadFile(ours.path("cluster.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	port := func(m *machines) string { return fmt.Sprintf("raft: %d,", m.cluster.Nodes[2].Raft) }
	ours.write("cluster.yaml", strings.Replace(string(right), port(ours), port(theirs), 1))
	ours.start("node-1", "node-2")
	ours.awaitVersions(10)
	const says = "belongs to another run"
	ours.await("a refusal on both sides", func() bool {
		return strings.Contains(ours.log("node-1")+ours.log("node-2"), says) && strings.Contains(theirs.log("node-3"), says)
	})
	ours.write("cluster.yaml", string(right))
	for _, name := range ours.nodes[:2] {
		ours.kill(name)
	}
	ours.start(ours.nodes...)
	ours.awaitVersions(10)
	theirs.awaitVersions(10)
	for _, m := range []*machines{ours, theirs} {
		m.stop()
		m.checkNothingIsLost()
	}
}

// A majority of the nodes' folders is gone for good: the others stand still, and nodes rescue has
// the run continue from one.
func TestRescue_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newMachines(t)
	m.start("node-1", "node-2", "node-3", "worker-1", "worker-2")
	m.awaitVersions(10)
	left := m.awaitLeader().Leader // it holds all that workers were told
	for _, name := range m.nodes {
		m.kill(name)
	}
	l := loss{machines: m}
	for _, name := range m.nodes {
		if name != left {
			l.remove(name)
		}
	}
	out, err := m.weir("nodes", "rescue", left, "--dir", m.path(left))
	if err != nil || !strings.Contains(out, left+" is now the only voter") {
		t.Fatalf("%v: %s", err, out)
	}
	m.start(left)
	m.awaitVersions(5)
	committed := m.awaitLeader().Version
	m.start(m.others(left)...)
	l.recover(committed)
	m.stop()
	m.checkNothingIsLost()
}
