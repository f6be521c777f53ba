// Package fleet models the clients' machines and network links (system heterogeneity) as a config
// describes them: the durations of rounds and transfers, and the random seed of each round. The
// simulator takes all its timings from this package, and a worker started with --emulate sleeps to
// match them.
package fleet
