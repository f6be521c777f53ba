package cli

import (
	"fmt"
	"os"
	"path/filepath"

	"weir/cli/console"
	"weir/cli/local"
	"weir/config"
	"weir/record"
)

// checkPrivateResume rejects a resume that client-level privacy forbids. It precedes checkResumable,
// whose advice is to raise stop.versions or to start again from the model.
func checkPrivateResume(dir string, cfg config.Config) error {
	if _, isPrivate := cfg.Privacy.Client(); !isPrivate {
		return nil
	}
	stored, err := config.ReadFile(filepath.Join(dir, record.ConfigFile))
	if err != nil {
		return err
	}
	if err := cfg.CheckResumedStop(stored); err != nil {
		return console.Usagef("--resume %s: %v", dir, err)
	}
	by, err := record.StoppedBy(dir)
	switch {
	case err != nil || !config.IsStopCondition(by) || !pathExists(dir, record.ReportFile): // the record may not be collected yet
		return err
	case by == "versions":
		return console.Usagef("--resume %s: the run is over: it has made all %d versions that its noise was planned for", dir, cfg.Stop.Versions)
	case record.OnCluster(dir) && !pathExists(dir, local.CheckpointFolder):
		return console.Usagef("--resume %s: the run is over: with privacy.kind client, only --keep keeps the state of a finished run", dir)
	}
	return nil
}

// warnOfSecretFolders tells the user if the folder of a run with client-level privacy still has the
// folders of its processes.
func warnOfSecretFolders(term console.Terminal, dir string, cfg config.Config) {
	if _, isPrivate := cfg.Privacy.Client(); isPrivate && (pathExists(dir, "nodes") || pathExists(dir, "workers")) {
		fmt.Fprintf(term.Err, "weir: do not share nodes/ and workers/ in %s: they hold the updates without noise, and the noise keys\n", dir)
	}
}

func pathExists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}
