//go:build unix

package bench

import "weir/internal/faketrainer"

// runNoopTrainer makes this process a trainer of n parameters that does nothing.
func runNoopTrainer(n int) error {
	(&faketrainer.Trainer{Dim: n}).Serve()
	return nil
}
