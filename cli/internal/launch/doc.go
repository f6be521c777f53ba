// Package launch has what all back ends share that start a run's nodes and workers on other machines.
//
// A Plan says who runs what. A Launch adds the resources, the keys and a copy of the project, and keeps them in a
// folder of its own. That folder also records where and how the launch was submitted, so that no later command
// depends on the shell that it is typed in.
//
// A Backend starts the run, watches it, fetches its results, changes its workers, and removes it. Each has a
// package below this one: kubernetes, slurm and ssh. Their contract is tested in package cli, with scripted
// answers, and in tests/launch, with the real programs.
//
// A launch has a random id. Claims and immutable fields contain it, so a launch never meets the state
// of another one with the same name.
//
// Pods, tasks and machines call back into this package through the hidden command weir launch step.
package launch
