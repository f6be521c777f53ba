package measure

import (
	"slices"
	"testing"

	"weir/fleet"
	"weir/problem"
	"weir/record"
	"weir/report/causes"
	"weir/simulate"
)

// The change that saves most is what the critical path of the recorded run names: a slow client, or
// the links. It saves about as much as the run waited for it.
func TestChangesAgreeWithTheCriticalPath(t *testing.T) {
	for _, c := range []struct {
		name    string
		round   fleet.Times
		slow    float64 // seconds of client 3's work
		phase   string
		changes []string // those that save most first
	}{
		{
			"slow client",
			fleet.Times{0.04, 0.5, 0.06, 0.02},
			3, "compute",
			[]string{"as measured", "client 3 at median speed", "links without delay"},
		},
		{
			"slow links",
			fleet.Times{0.4, 0.5, 0.8, 0.2},
			0.6, "upload",
			[]string{"as measured", "links without delay", "client 3 at median speed"},
		},
	} {
		machines := &fleet.Machines{Seed: 1}
		for range 12 {
			machines.Clients = append(machines.Clients, fleet.Machine{Rounds: []fleet.Times{c.round}})
		}
		slow := c.round
		slow[1] = c.slow
		machines.Clients[3].Rounds = []fleet.Times{slow}
		sets := []string{"aggregate.kind=fedavg", "clients.concurrency=12", "evaluate.every=1", "stop.versions=10"}
		recorded := simulated(t, append(sets, file(t, machines))...)
		if culprit := causes.Analyse(recorded).Shares().Culprit; culprit.Phase != c.phase {
			t.Errorf("%s: the run waited for %+v", c.name, culprit)
		}
		p := Predictor{Draws: 1, Machine: problem.Machine{}, Progress: func(Candidate, int, simulate.Progress) {}}
		f, err := p.Predict(t.Context(), WhatIfCandidates(Candidate{Config: load(t, append(sets, calibrated(t, recorded))...)}))
		if err != nil {
			t.Fatal(err)
		}
		var changes []string
		for _, prediction := range f.Predictions {
			changes = append(changes, prediction.Name)
		}
		if !slices.Equal(changes, c.changes) {
			t.Errorf("%s: the changes save time in the order %q, want %q", c.name, changes, c.changes)
		}
		waited := max(c.slow-c.round[1], c.round[0]+c.round[2]) // of each version
		if got, want := f.Predictions[1].Saved.Median, waited*f.Predictions[0].Needed.Median; got < 0.95*want || got > 1.05*want {
			t.Errorf("%s: saves %.2f s, want %.2f s", c.name, got, want)
		}
	}
}

// The time in the log of the coordinator's nodes is measured, and can be taken away.
func TestLogOfTheNodes(t *testing.T) {
	u := record.UpdateRow{LogSeconds: 0.25}
	if got := raftLogNanos(&u); got != 25e7 {
		t.Errorf("measured %d ns", got)
	}
	m := fleet.Machines{Clients: []fleet.Machine{{Rounds: []fleet.Times{{1, 2, 3, 0.5, 0.25}, {}}}}}
	want := map[string]fleet.Times{"links without delay": {0.25, 2, 0, 0.25, 0.25}, "log without delay": {0.75, 2, 3, 0.25, 0}}
	for _, c := range m.Changes() {
		if got := c.Machines.Clients[0].Rounds; got[0] != want[c.Name] || !got[1].Lost() {
			t.Errorf("%s: %v, want %v and a lost round", c.Name, got, want[c.Name])
		}
		delete(want, c.Name)
	}
	if len(want) > 0 {
		t.Errorf("without %v", want)
	}
}
