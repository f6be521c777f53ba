// Package seeded fixes the seed of rapid's property tests, so that a commit passes or fails in the
// same way on every run. Each package with property tests imports it for this side effect.
// RAPID_SEED=0 or -rapid.seed=0 explores random seeds.
package seeded

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // registers the flag
)

func init() {
	if os.Getenv("RAPID_SEED") != "" {
		return
	}
	if err := flag.Set("rapid.seed", "1"); err != nil {
		panic(err)
	}
}
