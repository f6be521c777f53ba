package ssh

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"weir/cli/console"
	"weir/cli/internal/launch"
)

func TestALostWorkerIsRemovedOnlyByForceAndWithoutPrivacy(t *testing.T) {
	kept := Process{Role: workerRole, ID: "kept"}
	in := inspection{{Process: kept}, {Process: Process{Role: workerRole, ID: "lost"}, err: io.EOF}}
	for _, c := range []struct {
		isForced, isPrivate bool
		want                string
	}{{false, false, "--force"}, {true, true, "privacy accounts"}, {true, false, "<nil>"}} {
		h := Hosts{Term: console.Terminal{Err: io.Discard}, settings: hostSettings{IsPrivate: c.isPrivate}}
		moves, err := h.checkChange(in, workerChange{
			next: []Process{kept}, moves: []launch.Move{{From: "lost", To: "kept"}},
			isForced: c.isForced,
		})
		if len(moves) > 0 || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v, %v", c, moves, err)
		}
	}
}

// What a machine prints never becomes a command.
func FuzzReports(f *testing.F) {
	for _, seed := range []string{"hello\nprocess|w|runs/a|7|||3|\n|line", "process|w|a;b|||||"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s := processState{Process: Process{ID: "w"}}
		if s.parseReport(text); strings.ContainsAny(s.runDir, " ;$`'\"\n") {
			t.Errorf("the run's folder is %q", s.runDir)
		}
	})
}

// Without the flag, a worker of a failed run exits if the nodes need more than ten seconds to elect a leader.
func TestProcessesOfAnUpdatedLaunchAwaitTheResume(t *testing.T) {
	for _, isUpdated := range []bool{false, true} {
		l := layout{&launch.Launch{IsUpdated: isUpdated}}
		l.Machines, l.Plan.Nodes = []launch.Machine{{Destination: "a"}}, []string{"node-0"}
		for _, p := range l.listHostProcesses() {
			if slices.Contains(p.Flags, "--resume") != isUpdated {
				t.Errorf("updated: %v, but %s has the flags %v", isUpdated, p.ID, p.Flags)
			}
		}
	}
}
