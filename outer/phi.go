package outer

import (
	"fmt"
	"strconv"
)

// Phi is CO2's clipping threshold for the momentum: a positive number, or 0 for a threshold
// relative to the gradients' running RMS.
type Phi float64

func (p Phi) String() string {
	if p == 0 {
		return "relative"
	}
	return strconv.FormatFloat(float64(p), 'g', -1, 64)
}

// Pattern returns a regular expression for the values that are not plain numbers.
func (Phi) Pattern() string { return `relative` }

// MarshalText implements encoding.TextMarshaler.
func (p Phi) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText parses a positive number or the word "relative".
func (p *Phi) UnmarshalText(b []byte) error {
	if string(b) == "relative" {
		*p = 0
		return nil
	}
	v, err := strconv.ParseFloat(string(b), 64)
	if err != nil || !(v > 0 && v <= 1e30) {
		return fmt.Errorf("must be a number above 0, or relative")
	}
	*p = Phi(v)
	return nil
}
