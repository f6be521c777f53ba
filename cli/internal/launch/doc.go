// Package launch starts a run's nodes and workers on Kubernetes, under Slurm or over ssh.
//
// A Plan says who runs what, and is the same for all three. A Launch adds the resources, the keys and
// a copy of the project, and keeps them in a folder of its own. From that folder it writes manifests or
// a job script. A Backend starts the run, watches it, fetches its results, changes its workers, and
// removes it, through kubectl, Slurm's commands or ssh. The folder also records where and how the launch
// was submitted, so that no later command depends on the shell that it is typed in.
//
// Hosts runs processes over ssh, for the ssh backend and for scripts/cluster, which is a Script.
//
// A launch has a random id. Claims and immutable fields contain it, so a launch never meets the state
// of another one with the same name.
//
// Pods and tasks call back into this package through the hidden command weir launch step.
package launch
