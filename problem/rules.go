package problem

import (
	"strconv"

	"weir/internal/semantics"
)

// Rules is the semantics version that a run began with (ledger.Rules), so that a resumed run reads
// its data and runs its trainer as it did at its start. The zero value stands for a new run.
type Rules struct {
	version uint8
	isSet   bool
}

// RulesNumbered returns the semantics version with the given number.
func RulesNumbered(number uint8) Rules { return Rules{number, true} }

// Number returns 0 for a run started by weir 0.1.0, 3 for 0.2.0, and more for later releases.
func (r Rules) Number() int {
	if !r.isSet {
		return semantics.Newest
	}
	return int(r.version)
}

// MarshalJSON implements json.Marshaler.
func (r Rules) MarshalJSON() ([]byte, error) { return []byte(strconv.Itoa(r.Number())), nil }
