package launch

// Kind is what a launch starts, and where. Shared code asks only for its subject and its traits.
type Kind string

// The kinds of launches.
const (
	KubernetesRun   Kind = "kubernetes"
	KubernetesSweep Kind = "kubernetes sweep"
	KubernetesSite  Kind = "kubernetes site"
	SlurmRun        Kind = "slurm"
	SSHRun          Kind = "ssh"
)

// Subject is what a launch starts.
type Subject int

// The subjects.
const (
	Run Subject = iota
	Sweep
	Site // of a service; it never ends
)

// Traits say what a kind starts, and what its back end is like.
type Traits struct {
	Subject Subject
	// SharesFiles says that the processes see the launch's folder and the project's. They get no archive.
	SharesFiles bool
	// NamesMachines says that the user chooses the machines, which get nothing before the first start.
	NamesMachines bool
}

var traitsByKind = map[Kind]Traits{
	KubernetesRun:   {},
	KubernetesSweep: {Subject: Sweep},
	KubernetesSite:  {Subject: Site},
	SlurmRun:        {SharesFiles: true},
	SSHRun:          {NamesMachines: true},
}

// Traits returns the traits of the launch's kind.
func (s Spec) Traits() Traits { return traitsByKind[s.Kind] }
