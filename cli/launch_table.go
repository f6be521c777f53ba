package cli

import (
	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/internal/launch/kubernetes"
	"weir/cli/internal/launch/slurm"
	"weir/cli/internal/launch/ssh"
)

// findLauncher returns the back end of a kind of launch.
func findLauncher(kind launch.Kind) launch.Launcher {
	switch kind {
	case launch.SlurmRun:
		return slurm.Launcher
	case launch.SSHRun:
		return ssh.Launcher
	default:
		return kubernetes.Launcher
	}
}

func newBackend(l *launch.Launch, term console.Terminal) launch.Backend {
	return findLauncher(l.Kind).NewBackend(l, term, launch.RunProgram)
}
