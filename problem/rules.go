package problem

import "strconv"

// Rules tells a problem which rules its run began with (ledger.Rules), so that a resumed run reads
// its data and runs its trainer as it did at its start. The zero value stands for a new run.
type Rules struct {
	number uint8
	known  bool
}

// newestRules is the number of the newest rules that changed what a problem does.
const newestRules = 4

// RulesNumbered returns the rules with the given number.
func RulesNumbered(number uint8) Rules { return Rules{number, true} }

// Number is 0 for a run that weir 0.1.0 began, 3 for one of 0.2.0, and larger for later ones.
func (r Rules) Number() int {
	if !r.known {
		return newestRules
	}
	return int(r.number)
}

// MarshalJSON implements json.Marshaler.
func (r Rules) MarshalJSON() ([]byte, error) { return []byte(strconv.Itoa(r.Number())), nil }
