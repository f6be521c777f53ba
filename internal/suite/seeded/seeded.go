// Package seeded gives rapid's property tests the seed of suite.Seed. Each package with property
// tests imports it for this side effect. WEIR_SEED=0 explores random seeds.
package seeded

import (
	"flag"
	"strconv"

	_ "pgregory.net/rapid" // registers the flag

	"weir/internal/suite"
)

func init() {
	if err := flag.Set("rapid.seed", strconv.FormatUint(suite.Seed(), 10)); err != nil {
		panic(err)
	}
}
