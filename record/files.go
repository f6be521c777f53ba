package record

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"weir/internal/atomicfile"
)

// A record consists of its config, these files, and the saved models in modelsFolder.
var (
	// tableFiles grow during the run. A node's snapshot has them.
	tableFiles = []string{versionsFile, updatesFile, clientsFile}
	// finalFiles follow from the state at the end of the run. The summary is last, since it marks the end.
	finalFiles = []string{sitesFile, modelFile, summaryFile}
)

// isMissingOptional reports whether err says that a record lacks a file which only some runs have.
func isMissingOptional(name string, err error) bool {
	return (name == clientsFile || name == sitesFile) && errors.Is(err, fs.ErrNotExist)
}

// Frozen is a snapshot of a run's tables. It can be read while the run keeps writing.
type Frozen struct {
	Names  []string
	Tables []io.Reader // in the order of Names
	files  []*os.File
}

// Freeze returns a snapshot of the rows that have been recorded so far.
func (r *Run) Freeze() (*Frozen, error) {
	if err := r.Flush(); err != nil {
		return nil, err
	}
	f := new(Frozen)
	for _, name := range tableFiles {
		if err := f.addTable(r.Dir, name); err != nil && !isMissingOptional(name, err) {
			f.Close()
			return nil, err
		}
	}
	return f, nil
}

func (f *Frozen) addTable(dir, name string) error {
	file, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	f.files = append(f.files, file)
	info, err := file.Stat()
	if err == nil {
		f.Names, f.Tables = append(f.Names, name), append(f.Tables, io.NewSectionReader(file, 0, info.Size()))
	}
	return err
}

// Close closes the files.
func (f *Frozen) Close() {
	for _, file := range f.files {
		file.Close()
	}
}

// Replace overwrites the named tables of a Frozen with what nextTable returns for each. No names stand
// for the two tables that snapshots had up to release 0.5.0. Replace closes r, and returns a Run that
// appends to the new files.
func (r *Run) Replace(names []string, nextTable func() io.Reader) (*Run, error) {
	if err := r.Close(); err != nil {
		return nil, err
	}
	if names == nil {
		names = []string{versionsFile, updatesFile}
	}
	for _, name := range names {
		if !slices.Contains(tableFiles, name) {
			return nil, fmt.Errorf("%q is not a table of a run's record", name)
		}
		if err := atomicfile.Write(filepath.Join(r.Dir, name), func(w io.Writer) error {
			_, err := io.Copy(w, nextTable())
			return err
		}); err != nil {
			return nil, err
		}
	}
	return Reopen(r.Dir)
}

// Move moves the record of a finished run from a node's folder to the run folder. The config stays
// behind, so that the node can rebuild its record if this process is killed during the move.
func Move(from, to string) error {
	if err := moveFiles(filepath.Join(from, modelsFolder), filepath.Join(to, modelsFolder), true); err != nil {
		return fmt.Errorf("moving a run's record: %w", err)
	}
	for _, name := range slices.Concat(tableFiles, finalFiles) {
		err := os.Rename(filepath.Join(from, name), filepath.Join(to, name))
		if err == nil && name == modelFile && hasModelConfig(from) {
			err = ExtractModelConfig(to)
		}
		if err != nil && !isMissingOptional(name, err) {
			return fmt.Errorf("moving a run's record: %w", err)
		}
	}
	return nil
}
