package replica

import (
	"testing"

	"weir/ledger"
)

// Stored files and greetings carry these numbers, so a number never changes its meaning.
func TestFormatNumbersOfRules(t *testing.T) {
	for _, c := range []struct {
		rules                 ledger.Rules
		number, log, snapshot int
	}{
		{ledger.FirstRules, 0, 6, 4},
		{ledger.RulesV3, 3, 9, 7},
		{ledger.RulesV4, 4, 10, 8},
	} {
		if n := int(c.rules); n != c.number || LogFormat+n != c.log || baseSnapshotFormat+n != c.snapshot {
			t.Errorf("rules %d have log format %d and snapshot format %d, want %+v", n, LogFormat+n, baseSnapshotFormat+n, c)
		}
	}
}
