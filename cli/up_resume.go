package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"weir/internal/atomicfile"
	"weir/record"
)

// checkpointFolder holds the folders of the nodes and workers of a finished run, so that --resume
// can continue it. With --keep they stay in place, and this folder is empty.
const checkpointFolder = "checkpoint"

// processFolders lists the folders of the run's nodes and workers, relative to the run's folder.
func (r *clusterRun) processFolders() (folders []string) {
	for _, n := range r.cluster.Nodes {
		folders = append(folders, filepath.Join("nodes", n.ID))
	}
	for _, w := range r.cluster.Workers {
		folders = append(folders, filepath.Join("workers", w.ID))
	}
	return folders
}

// isStopCondition reports whether stoppedBy names a key of the config's stop section.
func isStopCondition(stoppedBy string) bool {
	return stoppedBy == "versions" || stoppedBy == "time" || stoppedBy == "target" || stoppedBy == "patience"
}

// saveCheckpoint keeps the state that the run needs to resume with later stop conditions, unless it
// exceeds maxKeptCheckpointBytes, as for a simulation.
func (r *clusterRun) saveCheckpoint() error {
	if by, err := record.StoppedBy(r.dir); err != nil || !isStopCondition(by) {
		return err
	}
	checkpoint := filepath.Join(r.dir, checkpointFolder)
	if r.Keep {
		return os.MkdirAll(checkpoint, 0o700)
	}
	for _, records := range r.nodeRecordDirs() { // redundant: the snapshot has the rows, the run folder the models
		if err := os.RemoveAll(records); err != nil {
			return err
		}
	}
	var total int64
	for _, name := range r.processFolders() {
		total += folderSize(filepath.Join(r.dir, name))
	}
	if total == 0 || total > maxKeptCheckpointBytes {
		return nil
	}
	return r.moveProcessFolders(r.dir, checkpoint)
}

// moveProcessFolders moves the folders of the nodes and workers, skipping any that do not exist.
func (r *clusterRun) moveProcessFolders(from, to string) error {
	for _, name := range r.processFolders() {
		if _, err := os.Stat(filepath.Join(from, name)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		err := os.MkdirAll(filepath.Dir(filepath.Join(to, name)), 0o700)
		if err == nil {
			err = os.Rename(filepath.Join(from, name), filepath.Join(to, name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func folderSize(dir string) (total int64) {
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error { // unreadable entries count as 0
		if err == nil && !d.IsDir() {
			total += fileSize(path)
		}
		return nil
	})
	return total
}

// applyStopOverrides gives a resumed run the stop conditions of --set, and turns a finished run
// into an interrupted one. Every step is idempotent until record.Unfinish removes the summary.
func (r *clusterRun) applyStopOverrides() error {
	checkpoint := filepath.Join(r.dir, checkpointFolder)
	if r.alreadyFinished {
		if _, err := os.Stat(filepath.Join(r.dir, record.ReportFile)); err != nil {
			return usageErrorf("--resume %s: the run's record is not collected yet: run weir up --resume %s without --set first", r.dir, shellQuote(r.dir))
		}
		if _, err := os.Stat(checkpoint); err != nil {
			return usageErrorf("--resume %s: the run has no checkpoint, since it is from an older release, or very large and run without --keep: "+
				"warm-start a new run from its model: %s", r.dir,
				formatCommand("up", filepath.Join(r.dir, record.ConfigFile),
					[]string{"problem.start=" + filepath.Join(r.dir, "model.safetensors")}))
		}
	}
	err := r.moveProcessFolders(checkpoint, r.dir)
	for _, n := range r.cluster.Nodes {
		logs := filepath.Join(r.dir, ledgerFolder, n.ID)
		if _, missing := os.Stat(logs); missing == nil {
			err = errors.Join(err, os.Rename(logs, filepath.Join(r.dir, "nodes", n.ID, ledgerFolder)))
		}
	}
	if err == nil {
		err = atomicfile.WriteBytes(filepath.Join(r.dir, record.ConfigFile), r.cfg.Written())
	}
	if err == nil && r.alreadyFinished {
		r.alreadyFinished = false
		err = record.Unfinish(r.dir, r.nodeRecordDirs())
	}
	if err != nil {
		return fmt.Errorf("continuing the run: %w", err)
	}
	return os.RemoveAll(checkpoint)
}
