package coordinator

import (
	"errors"
	"sync"
	"testing"

	"go.uber.org/zap"

	"weir/coordinator/web"
	"weir/ledger"
)

// A follower reports its clients from the replicated state, and no workers.
func TestStatusReporterDescribesClientsAndStartup(t *testing.T) {
	cfg := loadConfig(t, fuzzedRun)
	p := &statusReporter[float32]{
		cfg: &Config{Run: cfg}, log: zap.NewNop(), mu: new(sync.Mutex), stateLocked: newTestState(t, cfg),
		findSessions: func() *sessionTable { return nil },
	}
	p.details.mu, p.details.stateLocked = p.mu, p.stateLocked
	p.stateLocked().Decide(ledger.Command{Kind: ledger.Register, Samples: 1}, nil)
	all := p.clientStatuses()
	if len(all) != 3 || all[0].State == web.Absent || all[2].State != web.Absent || all[2].ID != 2 || p.workerStatuses() != nil {
		t.Errorf("clients %+v, workers %+v", all, p.workerStatuses())
	}
	err := p.runStartupStep("is testing", func() error { return errors.New(p.StartupStep()) })
	if err == nil || err.Error() != "is testing" {
		t.Errorf("the step during the step is %v", err)
	}
}
