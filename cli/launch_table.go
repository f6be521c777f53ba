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

// openBackend also returns the function that ends the backend's connections.
func openBackend(l *launch.Launch, term console.Terminal) (b launch.Backend, disconnect func()) {
	connections := ssh.NewConnections(launch.RunProgram)
	return findLauncher(l.Kind).NewBackend(l, term, connections.Run), connections.Close
}
