package runfolder

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/local"
	"weir/config"
	"weir/internal/dirlock"
	"weir/internal/ending"
	"weir/ledger"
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
	case err != nil || !config.IsStopCondition(by) || !PathExists(dir, record.ReportFile): // the record may not be collected yet
		return err
	case by == ending.Versions:
		return console.Usagef("--resume %s: the run is over: it has made all %d versions that its noise was planned for", dir, cfg.Stop.Versions)
	case record.OnCluster(dir) && !PathExists(dir, local.CheckpointFolder):
		return console.Usagef("--resume %s: the run is over: with privacy.kind client, only --keep keeps the state of a finished run", dir)
	}
	return nil
}

// WarnOfSecretFolders tells the user if the folder of a run with client-level privacy still has the
// folders of its processes.
func WarnOfSecretFolders(term console.Terminal, dir string, cfg config.Config) {
	if _, isPrivate := cfg.Privacy.Client(); isPrivate && (PathExists(dir, "nodes") || PathExists(dir, "workers")) {
		fmt.Fprintf(term.Err, "weir: do not share nodes/ and workers/ in %s: they hold the updates without noise, and the noise keys\n", dir)
	}
}

// PathExists reports whether dir has a file or folder with the given name.
func PathExists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}

// LockForResume locks the folder of a run that is to be resumed with the given overrides. It
// rejects a run that has finished, is still running, or whose input files have changed.
func LockForResume(dir string, cfg config.Config, sets []string) (*dirlock.Folder, error) {
	folder, err := dirlock.Lock(dir)
	if errors.Is(err, dirlock.ErrLocked) {
		return nil, console.Usagef("--resume %s: the run is still going on: another process has locked its folder", dir)
	}
	if err != nil {
		return nil, err
	}
	if err = cmp.Or(checkPrivacyUnchanged(dir, cfg), checkPrivateResume(dir, cfg), checkResumable(dir, cfg.Stop, sets)); err == nil {
		var file string
		if file, err = (FileDigests{}).FindChangedInputFile(dir, cfg); file != "" && !isPresent(file) {
			err = console.Usagef("--resume %s: %s is missing, and no file near the run has its content: restore it, or name its folder with --data",
				dir, file)
		} else if file != "" {
			err = console.Usagef("--resume %s: %s has changed since the run began: restore it, or start a new run with %s", dir,
				filepath.Base(file), filepath.Join(dir, "config.yaml"))
		}
	}
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	return folder, nil
}

// checkPrivacyUnchanged rejects stop conditions that would change the plan of a private run.
func checkPrivacyUnchanged(dir string, cfg config.Config) error {
	if !cfg.Privacy.Enabled() {
		return nil
	}
	original, err := config.LoadRun(filepath.Join(dir, record.ConfigFile), nil)
	if err == nil && original.Privacy != cfg.Privacy {
		err = console.Usagef("--resume %s: privacy.rounds follows stop.versions, and must not change, because the noise was planned for it; "+
			"a new run spends a new budget", dir)
	}
	return err
}

// checkResumable rejects a run that has finished, or that its stop conditions would end at once.
// The overrides may have changed those conditions.
func checkResumable(dir string, stop config.Stop, sets []string) error {
	by, err := record.StoppedBy(dir)
	if err != nil || by == "" && len(sets) == 0 {
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, record.ReportFile)); err != nil && record.OnCluster(dir) {
		return nil // killed while collecting the record, since the report is written last
	}
	s, _, err := record.ReadSummary(dir) // a killed run has no summary
	if err != nil {
		return err
	}
	state, next := "the run is over, stopped by "+by, ""
	if by == "" {
		state = fmt.Sprint("the run is at version ", s.Versions)
	}
	changed := slices.ContainsFunc(sets, func(set string) bool { return strings.HasPrefix(set, "stop."+by) })
	switch {
	case by == ledger.StoppedAfterEvaluation:
		next = "to train, start a new run without evaluate.only"
	case by == ledger.StoppedByScripts:
		if next = AdviseAfterScripts(dir, stop, s.Versions); next == "" {
			return nil
		}
	case by == ending.Diverged || by == ledger.StoppedByBudget || record.OnCluster(dir) && !ending.Reason(by).CanResume():
		next = "start a new run from " + filepath.Join(dir, record.ConfigFile)
	case AdviseLaterStop(stop, s) != "":
		next = AdviseLaterStop(stop, s)
	case by != "" && !changed:
		next = fmt.Sprintf("to resume it, change stop.%s with --set", by)
	default:
		return nil
	}
	return console.Usagef("--resume %s: %s; %s", dir, state, next)
}

// AdviseAfterScripts returns how to train a run for longer that its scripts have ended, or "" if it
// resumes with these stop conditions. Only a changed condition tells an extension from a repeated command.
func AdviseAfterScripts(dir string, stop config.Stop, versions uint64) string {
	path := filepath.Join(dir, record.ConfigFile)
	stored, _ := config.ReadFile(path) // the caller has loaded it
	before, err := config.StopOf(stored)
	switch {
	case err != nil:
		return fmt.Sprintf("start a new run from %s, with --set problem.start=%s", path, filepath.Join(dir, record.ResultFiles[0]))
	case stop == before || stop.Versions > 0 && uint64(stop.Versions) <= versions:
		return fmt.Sprintf("to train for longer, lengthen the scripts, and set a new limit, such as --set stop.versions=%d",
			10*max(100, versions, uint64(before.Versions)))
	}
	return ""
}
