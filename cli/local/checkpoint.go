package local

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"weir/config"
	"weir/internal/atomicfile"
	"weir/ledger"
	"weir/record"
	"weir/worker"
)

// CheckpointFolder holds the folders of the nodes and workers of a finished run, so that --resume
// can continue it. With --keep they stay in place, and this folder is empty.
const CheckpointFolder = "checkpoint"

// MaxKeptCheckpointBytes is the size above which a finished run, on a cluster or simulated, does
// not keep its checkpoint.
const MaxKeptCheckpointBytes = 1 << 30

// processFolders lists the folders of the run's nodes and workers, relative to the run's folder.
func (c *Cluster) processFolders() (folders []string) {
	for _, n := range c.Layout.Nodes {
		folders = append(folders, filepath.Join("nodes", n.ID))
	}
	for _, w := range c.Layout.Workers {
		folders = append(folders, filepath.Join("workers", w.ID))
	}
	return folders
}

// saveCheckpoint keeps the state that the run needs to resume with later stop conditions, unless it
// is secret or exceeds MaxKeptCheckpointBytes.
func (c *Cluster) saveCheckpoint() error {
	if by, err := record.StoppedBy(c.Dir); err != nil || !config.IsStopCondition(by) && by != ledger.StoppedByScripts {
		return err
	}
	checkpoint := filepath.Join(c.Dir, CheckpointFolder)
	if c.keepsProcessFolders() {
		return os.MkdirAll(checkpoint, 0o700)
	}
	if c.hasSecretState() {
		return nil
	}
	for _, records := range c.nodeRecordDirs() { // redundant: the snapshot has the rows, the run folder the models
		if err := os.RemoveAll(records); err != nil {
			return err
		}
	}
	var total int64
	for _, name := range c.processFolders() {
		total += folderSize(filepath.Join(c.Dir, name))
	}
	if total == 0 || total > MaxKeptCheckpointBytes {
		return nil
	}
	return c.moveProcessFolders(c.Dir, checkpoint)
}

// moveProcessFolders moves the folders of the nodes and workers, skipping any that do not exist.
func (c *Cluster) moveProcessFolders(from, to string) error {
	for _, name := range c.processFolders() {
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
			if info, err := os.Stat(path); err == nil {
				total += info.Size()
			}
		}
		return nil
	})
	return total
}

// ApplyStopConditions gives a resumed run the stop conditions of c.Config, and turns a finished or failed run
// into an interrupted one. Every step is idempotent until record.Unfinish removes the summary.
func (c *Cluster) ApplyStopConditions() error {
	checkpoint := filepath.Join(c.Dir, CheckpointFolder)
	err := c.moveProcessFolders(checkpoint, c.Dir)
	for _, n := range c.Layout.Nodes {
		logs := filepath.Join(c.Dir, LedgerFolder, n.ID)
		if _, missing := os.Stat(logs); missing == nil {
			err = errors.Join(err, os.Rename(logs, filepath.Join(c.Dir, "nodes", n.ID, LedgerFolder)))
		}
	}
	for _, w := range c.Layout.Workers {
		err = errors.Join(err, worker.ForgetEnd(filepath.Join(c.Dir, "workers", w.ID)))
	}
	if err == nil {
		err = atomicfile.WriteBytes(filepath.Join(c.Dir, record.ConfigFile), c.Config.Written())
	}
	if by, _ := record.StoppedBy(c.Dir); err == nil && c.Finished && by != "" { // a failed extension keeps the earlier backup
		err = record.BackUpModel(c.Dir)
	}
	if err == nil && c.Finished {
		c.Finished = false
		err = record.Unfinish(c.Dir, c.nodeRecordDirs())
	}
	if err != nil {
		return fmt.Errorf("continuing the run: %w", err)
	}
	return os.RemoveAll(checkpoint)
}
