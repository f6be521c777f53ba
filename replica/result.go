package replica

import (
	"weir/internal/ending"
	"weir/ledger"
)

// StoppedByBudget is the stop reason of a run with privacy.kind: sample whose clients have all used
// their privacy budgets.
const StoppedByBudget = ledger.StoppedByBudget

// HasResult reports whether a run with this stop reason, which may be empty, ends with a usable model.
func HasResult(why string) bool { return why != ending.Diverged && Failed(why) == "" }
