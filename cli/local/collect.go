package local

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"weir/internal/ending"
	"weir/record"
	"weir/report"
)

// LedgerFolder holds the logs of a recorded run. It is created at the start, since recording is a
// property of the run and not of the command that resumes it.
const LedgerFolder = "ledger"

// IsRecorded reports whether the run in dir records its log. Its LedgerFolder is empty until the
// run finishes, and may be missing from copies of the run.
func IsRecorded(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, LedgerFolder))
	nodes, _ := fs.Glob(os.DirFS(dir), "nodes/*/"+LedgerFolder) // the pattern is valid
	return err == nil || len(nodes) > 0
}

// CollectResults moves the record of one node and the clients' states into the run's folder, cleans
// up the processes' folders, and returns the record.
func (c *Cluster) CollectResults() (*record.Loaded, error) {
	if err := c.moveResults(); err != nil {
		return nil, err
	}
	if err := c.saveCheckpoint(); err != nil {
		return nil, fmt.Errorf("saving the checkpoint for --resume: %w", err)
	}
	if !c.Keep {
		os.Remove(filepath.Join(c.Dir, "cluster.json")) //nolint:errcheck // the file may already be gone
	}
	if !c.keepsProcessFolders() { // frees disk space before the report is written
		if err := c.removeProcessFolders(); err != nil {
			return nil, err
		}
	}
	return WriteReport(c.Dir)
}

// WriteReport writes the report of the run in dir, and returns its record.
func WriteReport(dir string) (*record.Loaded, error) {
	loaded, err := record.Open(dir)
	if err != nil {
		return nil, err
	}
	return loaded, report.WriteFile(filepath.Join(dir, record.ReportFile), []*record.Loaded{loaded}, nil)
}

// moveResults moves the results of a finished run from the folders of its processes into the run's.
func (c *Cluster) moveResults() error {
	if err := c.checkNodeModelsMatch(); err != nil {
		return err
	}
	if err := c.moveNodeRunRecord(); err != nil {
		return err
	}
	for _, other := range c.nodeRecordDirs() {
		if err := record.Gather(other, c.Dir); err != nil {
			return err
		}
	}
	for _, w := range c.Layout.Workers {
		dir := filepath.Join(c.Dir, "workers", w.ID)
		if err := errors.Join(record.MoveExport(dir, c.Dir), record.GatherWorkerFindings(dir, c.Dir)); err != nil {
			return err
		}
		if c.Config.Privacy.Enabled() { // the states are not protected, so they stay with their workers
			continue
		}
		if err := record.MoveStates(dir, c.Dir); err != nil {
			return err
		}
	}
	return c.collectLogs()
}

// hasSecretState reports whether the nodes' logs and snapshots would undo the run's privacy. They
// then never move into the rest of the run's folder, which users share.
func (c *Cluster) hasSecretState() bool {
	_, isPrivate := c.Config.Privacy.Client()
	return isPrivate
}

// keepsProcessFolders reports whether the folders of the nodes and workers stay in place after the
// run. A failed run resumes from them, and its error may refer to a trainer's log.
func (c *Cluster) keepsProcessFolders() bool {
	s, _, err := record.ReadSummary(c.Dir)
	return c.Keep || c.Record && c.hasSecretState() || err == nil && s.StoppedBy == ending.Error
}

// moveNodeRunRecord moves the record of one node into the run's folder.
func (c *Cluster) moveNodeRunRecord() error {
	if c.Finished {
		return nil
	}
	var last error
	for _, from := range c.nodeRecordDirs() {
		if _, last = os.Stat(filepath.Join(from, "summary.json")); last == nil {
			return record.Move(from, c.Dir)
		}
	}
	return fmt.Errorf("no node wrote a complete record of the run: %w", last)
}

// nodeRecordDirs returns the folders of the nodes' records. Records that have the best model come
// first, since a node that was offline at that version lacks it.
func (c *Cluster) nodeRecordDirs() (folders []string) {
	var others []string
	for _, n := range c.Layout.Nodes {
		dir := filepath.Join(c.Dir, "nodes", n.ID, "run")
		if s, _, err := record.ReadSummary(dir); err == nil && s.BestModel != nil {
			folders = append(folders, dir)
		} else {
			others = append(others, dir)
		}
	}
	return append(folders, others...)
}

// removeProcessFolders removes the folders of this run's processes, and nothing else: --out may
// name a folder that weir coordinator and weir worker also use.
func (c *Cluster) removeProcessFolders() (err error) {
	for _, n := range c.Layout.Nodes {
		err = errors.Join(err, os.RemoveAll(filepath.Join(c.Dir, "nodes", n.ID)))
	}
	for _, w := range c.Layout.Workers {
		dir := filepath.Join(c.Dir, "workers", w.ID)
		moveLogs(filepath.Join(dir, "trainers"), filepath.Join(c.LogDir(), w.ID))
		err = errors.Join(err, os.RemoveAll(dir))
	}
	for _, name := range []string{"nodes", "workers"} {
		os.Remove(filepath.Join(c.Dir, name)) //nolint:errcheck // a folder that is not empty stays
	}
	return err
}

// moveLogs moves the trainers' logs between a worker's folder and the run's logs, where they outlast it. A run does not fail for them.
func moveLogs(from, to string) {
	names, _ := fs.Glob(os.DirFS(from), "*.log") // the pattern is valid
	for _, name := range names {
		if os.MkdirAll(to, 0o777) == nil {
			_ = os.Rename(filepath.Join(from, name), filepath.Join(to, name))
		}
	}
}

// checkNodeModelsMatch checks that all nodes that finished the run have the same model.
func (c *Cluster) checkNodeModelsMatch() error {
	digest, first := "", ""
	for _, n := range c.Layout.Nodes {
		run, err := record.Open(filepath.Join(c.Dir, "nodes", n.ID, "run"))
		switch {
		case err != nil || run.Summary.ModelDigest == "":
			continue // this node did not finish
		case digest == "":
			digest, first = run.Summary.ModelDigest, n.ID
		case digest != run.Summary.ModelDigest:
			return fmt.Errorf("the nodes' models differ: %s has %.12s, %s has %.12s", first, digest, n.ID, run.Summary.ModelDigest)
		}
	}
	return nil
}

// collectLogs moves the recorded logs of all nodes into the run's folder. One log may not be
// enough, since the log of a node that received a snapshot has a gap.
func (c *Cluster) collectLogs() error {
	if !c.Record || c.hasSecretState() {
		return nil
	}
	for _, n := range c.Layout.Nodes {
		err := os.Rename(filepath.Join(c.Dir, "nodes", n.ID, LedgerFolder), filepath.Join(c.Dir, LedgerFolder, n.ID))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // a node that never started has no log
			return err
		}
	}
	return nil
}
