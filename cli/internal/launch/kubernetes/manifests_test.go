package kubernetes

import (
	"fmt"
	"strings"
	"testing"

	"weir/cli/internal/launch"
	"weir/config"
)

// Without the flag, a worker of a failed run exits if the nodes need more than ten seconds to elect a leader.
func TestWorkersOfAnUpdatedLaunchAwaitTheResume(t *testing.T) {
	for _, isUpdated := range []bool{false, true} {
		m := &manifests{deployment: deployment{&launch.Launch{Dir: t.TempDir(), IsUpdated: isUpdated}}}
		m.addWorker(config.Worker{ID: "worker-1"}, "cluster")
		if strings.Contains(fmt.Sprint(m.objects), "--resume") != isUpdated {
			t.Errorf("updated: %v, with the objects %v", isUpdated, m.objects)
		}
	}
}
