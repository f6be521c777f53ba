package coordinator

import (
	"testing"

	"weir/protocol"
	"weir/transport"
)

// A run whose every client fails ends with the reason, and a worker cannot end it alone.
func TestEveryClientFails(t *testing.T) {
	for _, c := range []struct{ name, failure, want string }{
		{"an error", "train.py:15: KeyError: 'y'", "error: every client fails; client 2, round 1: train.py:15: KeyError: 'y'"},
		{"no number", "", "diverged"},
		{"one worker", "KeyError: 'y'", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newTestLeader(t, loadConfig(t, fuzzedRun))
			if c.name == "one worker" {
				l.sessions.workers["another"] = &workerSession{name: "another", clients: []uint32{7}}
			}
			for i := range uint32(3) {
				void := protocol.Frame{Report: &protocol.Report{Void: 1, Failure: c.failure}}
				deliver(t, l, newUpdateReceiver(t.Context(), l).handleFrame, transport.Message{
					Subject: l.subjects.WithSender(fuzzedWorker).Update(i, fuzzedProcess), Data: protocol.AppendFrame(nil, void),
				})
			}
			if got := l.n.state.Ledger.Stopped(); got != c.want {
				t.Errorf("stopped by %q, want %q", got, c.want)
			}
			for i := range uint32(3) {
				if why := l.n.state.Journal.Failed[i].Why; why == "" {
					t.Errorf("client %d failed without a reason", i)
				}
			}
		})
	}
}
