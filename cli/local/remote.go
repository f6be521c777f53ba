package local

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"weir/config"
	"weir/internal/atomicfile"
	"weir/record"
)

// FetchedFolder holds what a launch has fetched of each process: a folder ID and a file ID.log.
const FetchedFolder = "state"

// ErrNoRecord is returned by AssembleFetched if the record of no node was fetched.
var ErrNoRecord = errors.New("no node has a record of the run")

// AssembleFetched turns dir, which holds only a FetchedFolder, into a run folder as weir up writes
// it. The nodes' own records stay in the FetchedFolder.
//
// The folder gets no cluster file, which marks a run whose round times were emulated and whose
// processes weir up can restart.
func AssembleFetched(dir string) error {
	c := &Cluster{Options: Options{Dir: dir}} // needs no config, because what privacy protects has not left the machines
	if err := c.arrangeFetched(); err != nil {
		return err
	}
	if len(c.Layout.Nodes) == 0 {
		return ErrNoRecord
	}
	furthest, hasFinished := c.findFurthestRecord()
	err := linkTree(filepath.Join(furthest, record.ConfigFile), filepath.Join(dir, record.ConfigFile))
	if c.Record = IsRecorded(dir); err == nil && c.Record {
		err = os.Mkdir(filepath.Join(dir, LedgerFolder), 0o700)
	}
	switch {
	case err != nil:
	case hasFinished:
		err = c.moveResults()
	default:
		err = errors.Join(c.takeUnfinishedRecord(furthest), c.collectLogs())
	}
	return errors.Join(err, os.RemoveAll(filepath.Join(dir, "nodes")), os.RemoveAll(filepath.Join(dir, "workers")))
}

// arrangeFetched lays out the processes' folders and logs as under weir up, and lists them in c.Layout.
func (c *Cluster) arrangeFetched() error {
	entries, err := os.ReadDir(filepath.Join(c.Dir, FetchedFolder))
	for _, e := range entries {
		name, from := e.Name(), filepath.Join(c.Dir, FetchedFolder, e.Name())
		_, noRecord := os.Stat(filepath.Join(from, "run", record.ConfigFile))
		switch {
		case strings.HasSuffix(name, ".log"):
			err = errors.Join(err, linkTree(from, filepath.Join(c.LogDir(), name)), os.Rename(from, filepath.Join(c.Dir, name)))
		case !e.IsDir():
		case noRecord == nil:
			c.Layout.Nodes = append(c.Layout.Nodes, config.Node{ID: name})
			err = errors.Join(err, linkTree(from, filepath.Join(c.Dir, "nodes", name)))
		default:
			c.Layout.Workers = append(c.Layout.Workers, config.Worker{ID: name})
			err = errors.Join(err, linkTree(from, filepath.Join(c.Dir, "workers", name)), os.RemoveAll(from))
		}
	}
	return err
}

// findFurthestRecord returns the folder of a finished record, or else of the one with the most versions.
func (c *Cluster) findFurthestRecord() (dir string, hasFinished bool) {
	longest := int64(-1)
	for _, candidate := range c.nodeRecordDirs() {
		if _, found, _ := record.ReadSummary(candidate); found {
			return candidate, true
		}
		if size := folderSize(filepath.Join(candidate, "versions.csv")); size > longest {
			dir, longest = candidate, size
		}
	}
	return dir, false
}

// takeUnfinishedRecord fills the run's folder with the record so far. It adds the model that the
// nodes saved when they were stopped, unless the run has continued since.
func (c *Cluster) takeUnfinishedRecord(from string) error {
	if err := linkTree(from, c.Dir); err != nil {
		return err
	}
	loaded, err := record.Open(c.Dir)
	if err != nil {
		return err
	}
	if interim, version := record.FindInterim(record.NodeFolders(c.Dir)...); version > 0 && version >= loaded.Summary.Versions {
		return linkTree(interim, c.Dir)
	}
	return nil
}

// linkTree gives a file, or every file in a folder, a second name. It keeps files that exist, and
// copies where the file system has no hard links.
func linkTree(from, to string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		target := to + strings.TrimPrefix(path, from)
		if err := os.MkdirAll(filepath.Dir(target), 0o777); err != nil {
			return err
		}
		if err := os.Link(path, target); err == nil || errors.Is(err, fs.ErrExist) {
			return nil
		}
		in, err := os.Open(path)
		if err != nil {
			return err
		}
		defer in.Close()
		return atomicfile.WriteNoSync(target, func(out io.Writer) error {
			_, err := io.Copy(out, in)
			return err
		})
	})
}
