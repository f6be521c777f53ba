package coordinator

import (
	"reflect"
	"slices"
	"testing"

	"weir/ledger"
	"weir/record"
	"weir/replica"
)

// The log gets a client's host once, a worker's loss and return as events, and nothing after the end.
func TestMachineObserverLogsOnlyChanges(t *testing.T) {
	cfg := &Config{Run: loadConfig(t, fuzzedRun)}
	var entries []replica.Entry
	o := &machineObserver[float32]{
		cfg: cfg, sessions: newTestSessions(cfg), stateLocked: newTestState(t, cfg.Run),
		queueEntry: func(e replica.Entry) { entries = append(entries, e) },
	}
	o.stateLocked().Genesis = &replica.Genesis{Rules: ledger.NewestRules}
	o.observeHostLocked(1)
	o.observeHostLocked(1)
	o.finish()
	if o.observeHostLocked(2); !reflect.DeepEqual(entries, []replica.Entry{replica.Observation{Worker: "w1", Clients: []uint32{1}}}) {
		t.Errorf("entries: %+v", entries)
	}
	events := o.collectMembershipEvents()
	o.sessions.workers["w1"] = &workerSession{name: "w1", process: "second"}
	events = slices.Concat(events, o.collectMembershipEvents(), o.collectMembershipEvents())
	want := []record.Event{
		{Kind: record.LeaderElected}, {Kind: record.WorkerLost, Machine: "w1"}, {Kind: record.WorkerJoined, Machine: "w1"},
	}
	if !reflect.DeepEqual(events, want) {
		t.Errorf("events: %+v", events)
	}
}
