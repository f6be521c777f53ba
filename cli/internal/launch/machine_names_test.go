package launch

import (
	"errors"
	"testing"

	"weir/cli/console"
)

func TestMessagesNameTheMachines(t *testing.T) {
	l := &Launch{ID: "ab", Spec: Spec{Name: "train-1", Nodes: 1, MaxClients: 9}}
	l.Machines, l.AddedMachines = []Machine{{Destination: "gpu1", Slots: 2}, {Destination: "ada@gpu2"}}, []Machine{{Destination: "node-3"}}
	l.Plan.Nodes = []string{"node-0"}
	l.MovedNodes = map[string]Machine{"node-3": {Destination: "gpu1"}}
	for text, want := range map[string]string{
		"worker-1 does not run\n":                 "ada@gpu2 does not run\n",
		"weir: node-0 does not run":               "weir: node-0 on gpu1 does not run",
		"client 1 on worker-0: client 2, a third": "gpu1 slot 1: ada@gpu2, a third",
		"client 3 on average":                     "node-3 on average",
		"see the log of worker-0":                 "see the log of gpu1",
		"x\n  its log: state/worker-1/trainers/2": "x\n  its log: ada@gpu2:weir-launches/train-1-ab/state/worker-1/trainers/2",
		"x\n    a quoted worker-0":                "",
		"in files/worker-0 and worker-0.log":      "",
		"node-3 does not answer over ssh":         "",
		"worker-7 and client 9 are unknown":       "",
	} {
		if want == "" {
			want = text
		}
		if got := l.AddMachineNames(text); got != want || l.AddMachineNames(got) != got {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if err := Reword(console.Usagef("worker-0"), l.AddMachineNames); !errors.As(err, new(console.UsageError)) {
		t.Error("the exit status has changed")
	}
	if l.MaxClients = 0; l.AddMachineNames("worker-0") != "worker-0" {
		t.Error("the launch of another program has other messages")
	}
}
