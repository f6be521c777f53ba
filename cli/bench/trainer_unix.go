//go:build unix

package bench

import "weir/internal/faketrainer"

// runNoopTrainer makes this process a trainer of n parameters that does nothing.
func runNoopTrainer(n int) error {
	(&faketrainer.Player{Dim: n}).Play()
	return nil
}
