package replica

import (
	"errors"
	"testing"

	"weir/internal/semantics"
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
		{ledger.RulesV5, 5, 11, 9},
		{ledger.RulesV6, 6, 12, 10},
		{ledger.RulesV7, 7, 13, 11},
		{ledger.RulesV8, 8, 14, 12},
		{ledger.RulesV9, 9, 15, 13},
		{semantics.Release090, 10, 16, 14},
		{ledger.NewestRules, 11, 17, 15},
	} {
		if n := int(c.rules); n != c.number || LogFormat+n != c.log || baseSnapshotFormat+n != c.snapshot {
			t.Errorf("rules %d have log format %d and snapshot format %d, want %+v", n, LogFormat+n, baseSnapshotFormat+n, c)
		}
	}
}

// A log or snapshot of a semantics version that no release had is refused, not read as another.
func TestUnsupportedRulesAreRefused(t *testing.T) {
	for _, rules := range []ledger.Rules{1, 2, ledger.NewestRules + 1} {
		s, err := New[float32](testConfig(), nil)
		if err != nil {
			t.Fatal(err)
		}
		snapshot := s.Ledger.AppendSnapshot(nil)
		snapshot[0] += byte(rules) - byte(s.Ledger.Rules())
		if err := s.Ledger.Restore(snapshot); !errors.Is(err, ledger.ErrSnapshot) {
			t.Errorf("snapshot with rules %d: got error %v", rules, err)
		}
		genesis := s.Identity()
		genesis.Rules = rules
		if _, err := s.Apply(genesis.Append(nil)); !errors.Is(err, ErrOtherRun) {
			t.Errorf("log with rules %d: got error %v", rules, err)
		}
	}
}
