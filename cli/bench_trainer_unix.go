//go:build unix

package cli

import "weir/internal/faketrainer"

// play makes this process a trainer of n parameters that does nothing.
func play(n int) error {
	(&faketrainer.Player{Dim: n}).Play()
	return nil
}
