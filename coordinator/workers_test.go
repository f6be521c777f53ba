package coordinator

import (
	"testing"

	"weir/ledger"
	"weir/protocol"
)

// A worker of 0.3.0 refuses a later semantics version. Earlier workers state none, and read none.
func TestAWorkerIsToldASemanticsVersionThatItKnows(t *testing.T) {
	for _, c := range []struct{ run, worker, want ledger.Rules }{
		{ledger.NewestRules, ledger.RulesV4, ledger.RulesV4},
		{ledger.NewestRules, ledger.RulesV5, ledger.RulesV5},
		{ledger.RulesV3, ledger.RulesV4, ledger.RulesV3},
		{ledger.NewestRules, ledger.NewestRules, ledger.NewestRules},
		{ledger.RulesV4, ledger.NewestRules, ledger.RulesV4},
	} {
		if got := chooseWorkerRules(c.run, &protocol.Hello{Rules: c.worker}); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
