package kind

import (
	"fmt"
	"time"
)

// Duration is a time.Duration that is written in Go's syntax in a config: 1.5s, 40ms, 2h.
type Duration time.Duration

// Seconds returns the duration in seconds.
func (d Duration) Seconds() float64 { return time.Duration(d).Seconds() }

func (d Duration) String() string { return time.Duration(d).String() }

// Pattern returns a regular expression for the values that are not plain numbers.
func (Duration) Pattern() string { return `([\d.]+(ns|us|µs|ms|s|m|h))+` }

// MarshalText formats the duration in the form that UnmarshalText parses.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText parses a non-negative duration such as 1.5s, 40ms, 2h or 0.
func (d *Duration) UnmarshalText(b []byte) error {
	if string(b) == "0" {
		*d = 0
		return nil
	}
	v, err := time.ParseDuration(string(b))
	if err != nil {
		return fmt.Errorf("must be a duration such as 500ms, 30s or 2h")
	}
	if v < 0 {
		return fmt.Errorf("must not be negative")
	}
	*d = Duration(v)
	return nil
}
