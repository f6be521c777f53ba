// Package flower runs a Flower app as a run of weir. It derives the config from the app, and keeps
// the app's ServerApp alive in a Python process beside the run.
package flower
