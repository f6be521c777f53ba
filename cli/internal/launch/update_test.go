package launch

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"weir/config"
)

// Without the flag, a worker of a failed run exits if the nodes need more than ten seconds to elect a leader.
func TestWorkersOfAnUpdatedLaunchAwaitTheResume(t *testing.T) {
	for _, isUpdated := range []bool{false, true} {
		l := &Launch{Dir: t.TempDir(), Format: specFormat}
		l.IsUpdated, l.Machines, l.Plan.Nodes = isUpdated, []Machine{{Destination: "a"}}, []string{"node-1"}
		m := &manifests{Launch: l}
		m.addWorker(config.Worker{ID: "worker-1"}, "cluster")
		if strings.Contains(fmt.Sprint(m.objects), "--resume") != isUpdated {
			t.Errorf("updated: %v, with the objects %v", isUpdated, m.objects)
		}
		for _, p := range l.listHostProcesses() {
			if slices.Contains(p.Flags, "--resume") != isUpdated {
				t.Errorf("updated: %v, but %s has the flags %v", isUpdated, p.ID, p.Flags)
			}
		}
	}
}
