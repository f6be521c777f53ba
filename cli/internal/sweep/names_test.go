package sweep

import (
	"testing"

	"weir/internal/semantics"
	"weir/ledger"
)

func TestAFolderOfAnEarlierReleaseKeepsItsNames(t *testing.T) {
	for rules, want := range map[ledger.Rules]string{semantics.Release050: "Variant", ledger.NewestRules: "Variant #2"} {
		f := sweepFolder{rules: rules, hasName: map[string]bool{"Variant": true}}
		if got, added := f.findStoredName("Variant #2"), f.findStoredName("New #1"); got != want || added != "New #1" {
			t.Errorf("rules %d: got %q and %q", rules, got, added)
		}
	}
}
