package coordinator

import (
	"strings"
	"testing"

	"weir/ledger"
)

// A client whose updates are too large again and again is named and then left out, until its worker
// is started again. One that has sent a few of them is forgiven.
func TestClientsWithLargeUpdatesAreLeftOut(t *testing.T) {
	l := newTestLeader(t, loadConfig(t, fuzzedRun))
	l.sessions.clientHosts.set(0, &workerSession{name: "worker-1", process: "first"})
	decide := func(times int, why ledger.Reason) (alarm string) {
		for range times {
			l.checkOversizedLocked(0, why)
		}
		for _, a := range l.n.alarms.List() {
			alarm += a.Text
		}
		return alarm
	}
	if text := decide(2, ledger.TooLarge); text != "" {
		t.Errorf("two large updates: %s", text)
	}
	if text := decide(1, ledger.TooLarge); !strings.Contains(text, "client 0 on worker-1: 3 updates were refused as too large") {
		t.Errorf("three large updates: %q", text)
	}
	if text := decide(9, ledger.None); text != "" || len(l.sessions.departedClients) > 0 {
		t.Errorf("its updates count again: %s", text)
	}
	if text := decide(20, ledger.TooLarge); !strings.Contains(text, "the client is excluded") || len(l.sessions.departedClients) != 1 {
		t.Errorf("twenty large updates: %q, %d clients leave", text, len(l.sessions.departedClients))
	}
	if admitted, _ := l.failures.tryReadmit(0, "first"); admitted {
		t.Error("it comes back with the same process")
	}
	if admitted, forgiven := l.failures.tryReadmit(0, "second"); !admitted || !forgiven {
		t.Error("it does not come back with another process")
	}
}
