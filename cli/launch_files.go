package cli

import (
	"path/filepath"
	"slices"

	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
)

var (
	// secretKeyFiles are the secrets that weir keys writes.
	secretKeyFiles = []string{"ca.key", "node.key", "nats.seed", "http.token"}
	// resultMarkers show that a folder holds a run, or the state of a node or worker.
	resultMarkers = []string{"versions.csv", "node.json", "worker.json", collectedListFile, launch.SpecFile}
)

// isKeyOrResult reports whether a file below root belongs to keys or to results. Both often lie
// beside a program, and a machine must get only its own keys.
func isKeyOrResult(root, path string) bool {
	markers := slices.Concat(secretKeyFiles, resultMarkers)
	for dir := filepath.Dir(path); len(dir) > len(root); dir = filepath.Dir(dir) {
		if slices.ContainsFunc(markers, func(name string) bool { return runfolder.PathExists(dir, name) }) {
			return true
		}
	}
	return slices.Contains(secretKeyFiles, filepath.Base(path))
}
