package service

import (
	"errors"
	"strings"
	"testing"
)

// newWorldWithFinishedRun has the sites a and b, of which only a has taken part in run 1.
func newWorldWithFinishedRun(t *testing.T) *world {
	t.Helper()
	w := newWorld("team")
	for _, line := range []string{"own a", "own b", "submit x 2 1", "1 ready a", "1 no b", "1 done srv1", "submit y 2 2"} {
		if err := w.do(line); err != nil {
			t.Fatal(line, err)
		}
	}
	return w
}

// The later commands of a stored log assume that a deletion changes neither the revision nor the run numbers.
func TestDeletionKeepsTheRevisionAndTheRunNumbers(t *testing.T) {
	w := newWorldWithFinishedRun(t)
	if err := w.apply(Command{Kind: CmdDelete, Run: Run{Number: 2}}); !errors.Is(err, ErrRunNotFinished) {
		t.Errorf("deleting a queued run: %v", err)
	}
	old := w.State
	w.must(Command{Kind: CmdDelete, Run: Run{Number: 1}})
	repeated := Command{Kind: CmdSubmit, Run: Run{Bundle: old.Runs[0].Bundle}}
	w.must(repeated)
	old, err := old.Apply(repeated)
	if err != nil || old.Revision != w.Revision || old.Last != w.Last || len(old.Runs) != len(w.Runs) {
		t.Errorf("without the deletion the state is %+v, and with it %+v: %v", old, w.State, err)
	}
	if r := w.Runs[0]; !r.Deleted || r.Result != "" || r.Name != "" {
		t.Errorf("the tombstone: %+v", r)
	}
}

func TestRetentionWaitsForItsTime(t *testing.T) {
	for _, c := range []struct {
		name               string
		retention, elapsed int64
		deleted            bool
	}{
		{"expired", 1000, 1001, true},
		{"not yet expired", 1000, 1000, false},
		{"no retention period", 0, 1e9, false},
	} {
		w := newWorldWithFinishedRun(t)
		w.liveness.Retention = c.retention
		w.liveness.Now += c.elapsed
		if w.settle(); w.Runs[0].Deleted != c.deleted || w.Runs[1].Deleted {
			t.Errorf("%s: %+v", c.name, w.Runs)
		}
	}
}

func TestOnlyAdmittedKeysAreParticipants(t *testing.T) {
	l := State{ID: "id", Members: []Member{{Name: "a", Key: "ka"}, {Name: "b", Key: "kb"}, {Name: "c", Key: "kc"}}}
	l.Runs = []Run{{Number: 1, State: Queued}}
	for _, c := range []Command{
		{Kind: CmdPlace, Run: Run{Number: 1, Seats: []SiteAssignment{{Site: "a", Key: "w"}, {Site: "b"}, {Site: "c"}}}},
		{Kind: CmdRebalance, Run: Run{Number: 1, Seats: []SiteAssignment{{Site: "a"}, {Site: "b", Key: "w"}, {Site: "c"}}}},
		{Kind: CmdFinish, Run: Run{Number: 1, State: Done}},
	} {
		var err error
		if l, err = l.Apply(c); err != nil {
			t.Fatal(err)
		}
	}
	for key, want := range map[string]bool{"ka": true, "kb": true, "kc": false, "a new key under the name a": false} {
		if got := l.Runs[0].HasParticipant(Member{Name: "a", Role: RoleSite, Key: key}); got != want {
			t.Errorf("%s: got %t", key, got)
		}
	}
}

func TestAWaitingRunNamesFullDisks(t *testing.T) {
	w := newWorldWithFinishedRun(t)
	full := Answer{Say: StatusPaused, Why: DiskFullReason}
	w.machines["a"].Answers[2], w.machines["b"].Answers[2] = Answer{Say: StatusReady, Key: "k"}, full
	if w.settle(); !strings.HasPrefix(w.plan.Waits[2], "b has a full disk") {
		t.Errorf("a site: %q", w.plan.Waits[2])
	}
	w.machines["b"].Answers[2], w.machines["srv1"].Answers[2] = Answer{Say: StatusReady, Key: "k"}, full
	if w.settle(); w.plan.Waits[2] != "srv1 has a full disk; 2 of 2 sites" {
		t.Errorf("a server: %q", w.plan.Waits[2])
	}
}
