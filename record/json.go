package record

import (
	"weir/internal/atomicfile"
	"weir/internal/json"
)

// MarshalJSON writes null for numbers that are not finite, so that any JSON encoder can write the
// summary of a run that diverged.
func (s Summary) MarshalJSON() ([]byte, error) {
	type plain Summary // drops the methods, to avoid infinite recursion
	return json.Marshal(plain(s))
}

// UnmarshalJSON reads what MarshalJSON writes.
func (s *Summary) UnmarshalJSON(b []byte) error {
	type plain Summary
	return json.Unmarshal(b, (*plain)(s))
}

func writeSummary(path string, s Summary) error {
	text, err := json.MarshalIndent(s)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(path, text)
}
