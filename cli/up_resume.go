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

// checkpointFolder has the folders of the nodes and workers of a finished run, from which --resume
// continues it. With --keep they stay in their places, and it is empty.
const checkpointFolder = "checkpoint"

// processFolders lists the folders of the run's nodes and workers, relative to the run's folder.
func (r *upRun) processFolders() (folders []string) {
	for _, n := range r.cluster.Nodes {
		folders = append(folders, filepath.Join("nodes", n.ID))
	}
	for _, w := range r.cluster.Workers {
		folders = append(folders, filepath.Join("workers", w.ID))
	}
	return folders
}

// isStopCondition reports whether a run was stopped by a key of the section stop.
func isStopCondition(stoppedBy string) bool {
	return stoppedBy == "versions" || stoppedBy == "time" || stoppedBy == "target" || stoppedBy == "patience"
}

// saveCheckpoint keeps what a run needs to continue with later stop conditions, unless that is more
// than a finished simulation would keep.
func (r *upRun) saveCheckpoint() error {
	if by, err := record.StoppedBy(r.dir); err != nil || !isStopCondition(by) {
		return err
	}
	checkpoint := filepath.Join(r.dir, checkpointFolder)
	if r.Keep {
		return os.MkdirAll(checkpoint, 0o700)
	}
	for _, records := range r.records() { // the snapshot has the rows, and the run's folder the models
		if err := os.RemoveAll(records); err != nil {
			return err
		}
	}
	var total int64
	for _, name := range r.processFolders() {
		total += folderSize(filepath.Join(r.dir, name))
	}
	if total == 0 || total > keptCheckpoint {
		return nil
	}
	return r.moveProcessFolders(r.dir, checkpoint)
}

// moveProcessFolders moves those of the processes' folders that exist.
func (r *upRun) moveProcessFolders(from, to string) error {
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
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error { // what cannot be read counts as 0
		if err == nil && !d.IsDir() {
			total += size(path)
		}
		return nil
	})
	return total
}

// changeStop gives a resumed run the stop conditions of --set. A finished run becomes an interrupted
// one. Every step can be repeated until record.Unfinish removes the summary.
func (r *upRun) changeStop() error {
	checkpoint := filepath.Join(r.dir, checkpointFolder)
	if r.ended {
		if _, err := os.Stat(filepath.Join(r.dir, record.ReportFile)); err != nil {
			return usage("--resume %s: the run's record is not collected yet: run weir up --resume %s without --set first", r.dir, quoted(r.dir))
		}
		if _, err := os.Stat(checkpoint); err != nil {
			return usage("--resume %s: the run has no checkpoint, as those that an earlier weir ended, and very large ones without --keep: "+
				"begin another from its model: %s", r.dir,
				repeat("up", filepath.Join(r.dir, record.ConfigFile),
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
	if err == nil && r.ended {
		r.ended = false
		err = record.Unfinish(r.dir, r.records())
	}
	if err != nil {
		return fmt.Errorf("continuing the run: %w", err)
	}
	return os.RemoveAll(checkpoint)
}
