// Package bench implements the subcommands of weir bench, which measure the speed of weir's parts
// on this machine. Each exported type is a kong command. docs/benchmarks.md has the results.
package bench
