package config

import (
	"errors"
	"fmt"
	"strconv"

	"weir/kind"
)

// Duration is a duration written as 1.5s, 40ms or 2h.
type Duration = kind.Duration

// Batch is the batch size. Zero means full batch: all of a client's data.
type Batch int

func (b Batch) String() string {
	if b == 0 {
		return "full"
	}
	return strconv.Itoa(int(b))
}

// Pattern is a regular expression for the values that are not numbers.
func (Batch) Pattern() string { return `full` }

// MarshalText formats the batch size in the form that UnmarshalText parses.
func (b Batch) MarshalText() ([]byte, error) { return []byte(b.String()), nil }

// UnmarshalText parses a positive integer or the word full.
func (b *Batch) UnmarshalText(text []byte) error {
	if string(text) == "full" {
		*b = 0
		return nil
	}
	n, err := strconv.Atoi(string(text))
	if err != nil || n <= 0 {
		return fmt.Errorf("must be a whole number of samples above 0, or full")
	}
	*b = Batch(n)
	return nil
}

// Interval is a period, measured in versions or, if Versions is 0, in time.
type Interval struct {
	Versions int
	Time     Duration
}

func (i Interval) String() string {
	if i.Versions > 0 {
		return strconv.Itoa(i.Versions)
	}
	return i.Time.String()
}

// Pattern is a regular expression for the values that are not numbers.
func (Interval) Pattern() string { return Duration(0).Pattern() }

// MarshalText formats the interval in the form that UnmarshalText parses.
func (i Interval) MarshalText() ([]byte, error) { return []byte(i.String()), nil }

// UnmarshalText parses a number of versions or a duration.
func (i *Interval) UnmarshalText(text []byte) error {
	next := Interval{}
	var err error
	if next.Versions, err = strconv.Atoi(string(text)); err != nil {
		err = next.Time.UnmarshalText(text)
	}
	if err != nil || next.Versions <= 0 && next.Time == 0 {
		return errInvalidInterval
	}
	*i = next
	return nil
}

var errInvalidInterval = errors.New("must be a number of versions such as 5, or a time such as 10s")

// Saving holds the checkpoint intervals for the model and for the resumable state. A config value
// sets one of the two; a number of versions leaves Time unchanged.
type Saving struct {
	Versions int      // interval between saved models; 0 saves none
	Time     Duration // interval between a simulation's resumable checkpoints; 0 is never
}

func (s Saving) String() string {
	if s.Versions > 0 {
		return strconv.Itoa(s.Versions)
	}
	return s.Time.String()
}

// Pattern is a regular expression for the values that are not numbers.
func (Saving) Pattern() string { return Duration(0).Pattern() }

// MarshalText formats the interval in the form that UnmarshalText parses.
func (s Saving) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText parses a number of versions or a duration.
func (s *Saving) UnmarshalText(text []byte) error {
	if n, err := strconv.Atoi(string(text)); err == nil && n > 0 {
		s.Versions = n
		return nil
	}
	next := Saving{}
	if err := next.Time.UnmarshalText(text); err != nil {
		return errors.New("must be a number of versions such as 50, or a time such as 2s")
	}
	*s = next
	return nil
}
