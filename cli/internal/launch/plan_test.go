package launch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/config"
)

// After any change, every client has one worker, shares differ by one at most, and the moves are
// exactly the clients that have changed their worker: as few as possible.
func TestReassignMovesFewClients(t *testing.T) {
	const clients = 23
	for before := 1; before <= clients; before++ {
		for after := 1; after <= clients; after++ {
			p, err := NewPlan("", 1, before, clients)
			if err != nil {
				t.Fatal(err)
			}
			next, moves, err := Reassign(p.Workers, p.ListWorkerNames(after))
			if err != nil {
				t.Fatal(err)
			}
			hosts := map[uint32]string{}
			for _, w := range p.Workers {
				for id := range w.Clients.All() {
					hosts[id] = w.ID
				}
			}
			for _, m := range moves {
				for id := range m.Clients.All() {
					if hosts[id] != m.From || slices.ContainsFunc(moves, func(other Move) bool { return other.To == m.From }) {
						t.Fatalf("%d to %d workers: %v", before, after, moves)
					}
					hosts[id] = m.To
				}
			}
			for _, w := range next {
				if n := w.Clients.Len(); n < clients/after || n > (clients+after-1)/after {
					t.Fatalf("%d to %d workers: %v", before, after, next)
				}
				for id := range w.Clients.All() {
					if hosts[id] == w.ID {
						delete(hosts, id)
					}
				}
			}
			if len(hosts) > 0 {
				t.Fatalf("%d to %d workers: %v are not where the moves put them", before, after, hosts)
			}
		}
	}
}

func TestTheLargestPlanHasAClusterFileThatLoads(t *testing.T) {
	if _, err := NewPlan("", MaxNodes, maxWorkers+1, maxWorkers+1); err == nil || !strings.Contains(err.Error(), "at most 49000") {
		t.Errorf("one worker too many: got %v", err)
	}
	plan, err := NewPlan("", MaxNodes, maxWorkers, maxWorkers)
	if err != nil {
		t.Fatal(err)
	}
	var nodes []config.Node
	for _, id := range plan.Nodes {
		nodes = append(nodes, config.Node{ID: id, Host: id, Raft: 1, NATS: 2, Routes: 3, HTTP: 4})
	}
	path := filepath.Join(t.TempDir(), ClusterFile)
	if err := os.WriteFile(path, formatCluster(nodes, plan.Workers), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := config.LoadCluster(path); err != nil {
		t.Error(err)
	}
}
