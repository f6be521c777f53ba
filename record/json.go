package record

import (
	"weir/internal/atomicfile"
	"weir/internal/json"
)

// MarshalJSON writes null for numbers that are not finite, so that any JSON encoder can write the
// summary of a run that diverged.
func (s Summary) MarshalJSON() ([]byte, error) {
	type plain Summary // drops the methods, to avoid infinite recursion
	if s.Privacy == nil {
		return json.Marshal(plain(s))
	}
	// A withheld count is null, not 0. The outer fields hide the embedded ones of the same name.
	type withoutSamples struct {
		plain
		Samples *uint64 `json:"samples"`
	}
	if !s.Privacy.HidesUpdates() {
		return json.Marshal(withoutSamples{plain: plain(s)})
	}
	type bytes struct {
		Up *uint64 `json:"up"`
		ByteCounts
	}
	type target struct {
		TimeToTarget
		BytesUp *uint64 `json:"bytes_up"`
	}
	withoutUploads := struct {
		withoutSamples
		Bytes  bytes   `json:"bytes"`
		Target *target `json:"time_to_target,omitempty"`
	}{withoutSamples: withoutSamples{plain: plain(s)}, Bytes: bytes{ByteCounts: s.Bytes}}
	if s.TimeToTarget != nil {
		withoutUploads.Target = &target{TimeToTarget: *s.TimeToTarget}
	}
	return json.Marshal(withoutUploads)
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
