package fleet

import (
	"reflect"
	"slices"
	"testing"
)

const machinesWithLinks = `seed: 1
nodes: {count: 3, link: 8Mbit}
workers:
- {name: "b", up: 2Mbit, down: 0}
machines:
- {worker: "a", rounds: [[0.0, 1.0, 0.0, 0.0]]}
- {worker: "b", rounds: [[0.0, 4.0, 0.0, 0.0]]}
- {worker: "b", rounds: [[0.0, 4.0, 0.0, 0.0]]}
`

func TestLinksAreWrittenAndChecked(t *testing.T) {
	m, ok := ParseWritten([]byte(machinesWithLinks))
	if !ok || m.Check() != nil {
		t.Fatal("cannot read the machines")
	}
	if text, _ := m.MarshalYAML(); string(text) != machinesWithLinks {
		t.Errorf("written as\n%s", text)
	}
	if m.Workers[0].Name = "c"; m.Check() == nil {
		t.Error("the link of an unknown worker is accepted")
	}
}

// A worker's slow link leaves its share of the leader's link to the others.
func TestLinksAreSharedFairly(t *testing.T) {
	m, _ := ParseWritten([]byte(machinesWithLinks))
	traffic := Traffic{Flows: []Flow{{Client: 0, IsUpload: true}, {Client: 1, IsUpload: true}, {Client: 2, IsUpload: true}, {Client: 0}}}
	New(Config{Count: 3, Machines: m}, 1, Work{}).NewNetwork(m).ShareLinks(&traffic)
	var got []float64
	for _, f := range traffic.Flows {
		got = append(got, f.Rate)
	}
	if want := []float64{6e6, 1e6, 1e6, 24e6}; !slices.Equal(got, want) {
		t.Errorf("rates %v, want %v", got, want)
	}
}

func TestChangesRepairWholeWorkers(t *testing.T) {
	m, _ := ParseWritten([]byte(machinesWithLinks))
	before, _ := ParseWritten([]byte(machinesWithLinks))
	changed := map[string]*Machines{}
	for _, c := range m.Changes() {
		changed[c.Name] = c.Machines
	}
	faster, relinked, wider := changed["b at median speed"], changed["link of b without delay"], changed["nodes' links twice as fast"]
	if faster == nil || relinked == nil || wider == nil {
		t.Fatalf("changes %v", changed)
	}
	if faster.Clients[2].Typical()[computeTimeIndex] != 1 || len(relinked.Workers) != 0 || wider.Nodes.Link != 16e6 {
		t.Errorf("got %+v, %+v and %+v", faster, relinked, wider)
	}
	if !reflect.DeepEqual(m, before) {
		t.Error("the measured machines have changed")
	}
}
