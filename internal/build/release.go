package build

import "fmt"

// CheckRelease returns an error unless number, which the named process or package has stated, is Number.
// Releases up to 0.9.0 state none.
func CheckRelease(name, number string) error {
	if number == Number {
		return nil
	}
	other := "an earlier release of weir"
	if number != "" {
		other = fmt.Sprintf("weir %.40s", number)
	}
	return fmt.Errorf("%s is %s, and cannot work with weir %s: install the same release everywhere", name, other, Number)
}
