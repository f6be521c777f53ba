package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"go.uber.org/zap"

	"weir/config"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// newTestSessions returns a table in which worker i hosts client i.
func newTestSessions(cfg *Config) *sessionTable {
	sessions := newSessionTable(cfg, zap.NewNop())
	for id := range uint32(cfg.Run.Clients.Count) {
		w := &workerSession{name: fmt.Sprint("w", id), process: "first", clients: []uint32{id}}
		sessions.replaceSession(nil, w, []protocol.Member{{Client: id}})
	}
	return sessions
}

// A name and its clients belong to one process and its successors, until the lease expires.
func TestSessionTableKeepsANameForOneLease(t *testing.T) {
	sessions := newTestSessions(&Config{Run: loadConfig(t, fuzzedRun)})
	findConflicts := func() (all []string) {
		for _, h := range []protocol.Hello{
			{Worker: "w0", Process: "second"},
			{Worker: "w0", Process: "second", After: []string{"first"}},
			{Worker: "other", Clients: []protocol.Member{{Client: 1}}},
		} {
			_, what := sessions.findConflictingSession(&h)
			all = append(all, what)
		}
		return all
	}
	if sessions.leaseClock.now = protocol.Lease - 1; !slices.Equal(findConflicts(), []string{"the name w0", "", "client 1"}) {
		t.Errorf("conflicts during the lease: %q", findConflicts())
	}
	if sessions.leaseClock.now++; !slices.Equal(findConflicts(), []string{"", "", ""}) {
		t.Errorf("conflicts after the lease: %q", findConflicts())
	}
}

// The clients of a worker leave the run when its lease expires, or when it announces its exit.
func TestSessionTableRemovesExpiredSessions(t *testing.T) {
	cfg := loadConfig(t, fuzzedRun)
	sessions, s := newTestSessions(&Config{Run: cfg}), newStartedState(t, cfg)
	sessions.endSession(sessions.workers["w2"])
	if leave := sessions.removeExpiredSessionsLocked(s.Ledger, false); len(leave) != 1 || leave[0].client != 2 {
		t.Errorf("after an exit, %v leave", leave)
	}
	sessions.leaseClock.now, sessions.workers["w0"].lastHeartbeat, sessions.reconnectGracePeriodOver = protocol.Lease, 1, true
	leave := sessions.removeExpiredSessionsLocked(s.Ledger, false)
	if len(leave) != 1 || leave[0].client != 1 || sessions.clientHosts.get(1) != nil || sessions.clientHosts.get(0) == nil {
		t.Errorf("after a lease, %v leave", leave)
	}
}

// newStartedState returns the state of a run whose clients all have their first round.
func newStartedState(t *testing.T, cfg config.Config) *replica.State[float32] {
	t.Helper()
	s := newOpenedState(t, cfg)
	for id := range uint32(cfg.Clients.Count) {
		s.Decide(ledger.Command{Kind: ledger.Register, Client: id, Samples: 1}, nil)
	}
	s.Decide(ledger.Command{Kind: ledger.Start}, nil)
	return s
}

// A supervised run with fixed durations waits for absent workers, but not for a withdrawn client.
func TestSessionTableAwaitsWorkersWithFixedDurations(t *testing.T) {
	cfg := &Config{Run: loadConfig(t, fuzzedRun), AwaitsWorkers: true}
	sessions, s := newTestSessions(cfg), newStartedState(t, cfg.Run)
	cfg.Run.Clients.Durations = append(cfg.Run.Clients.Durations, 1)
	sessions.leaseClock.now = 2 * protocol.Lease
	sessions.workers["w2"].lastHeartbeat, sessions.workers["w2"].hasJoined = sessions.leaseClock.now, true
	sessions.dropUnhostedClients(sessions.workers["w2"], new(protocol.Hello))
	sessions.reconnectGracePeriodOver = true
	gone := sessions.removeExpiredSessionsLocked(s.Ledger, false)
	if leave := newAttendance(cfg, sessions).selectDepartures(gone, s.Ledger); len(leave) != 1 || leave[0].client != 2 {
		t.Errorf("%v leave", leave)
	}
}
