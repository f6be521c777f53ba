package record

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"weir/internal/atomicfile"
)

// Unfinish undoes Move so that a finished cluster run can be resumed. It copies the files that the
// run appends to into each node's record folder. The final model and the model checkpoints stay in
// dir, so that none is lost if the resumed run fails.
func Unfinish(dir string, records []string) error {
	appendedFiles := append(slices.Clone(tableFiles), SavedModel{IsBest: true}.Path(""))
	for _, to := range records {
		for _, name := range append([]string{ConfigFile}, appendedFiles...) {
			err := atomicfile.Copy(filepath.Join(dir, name), filepath.Join(to, name), 0o777)
			if err != nil && !errors.Is(err, fs.ErrNotExist) { // a run need not have every file
				return err
			}
		}
		if err := errors.Join(linkModels(dir, to), removeFiles(to, summaryFile, ReportFile)); err != nil {
			return err
		}
	}
	return removeFiles(dir, append([]string{summaryFile, ReportFile}, appendedFiles...)...)
}

// RemoveSummary makes a run's folder that of an unfinished run.
func RemoveSummary(dir string) error { return removeFiles(dir, summaryFile) }

// linkModels gives a record the periodic models of another, without a second copy where the disk allows that.
func linkModels(from, to string) error {
	names, err := fs.Glob(os.DirFS(from), modelsFolder+"/[0-9]*.safetensors")
	for _, name := range names {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		if err = errors.Join(err, os.MkdirAll(filepath.Dir(target), 0o777)); os.Link(source, target) != nil {
			err = errors.Join(err, atomicfile.Copy(source, target, 0o777))
		}
	}
	return err
}

// removeFiles removes the named files in order, skipping those that do not exist.
func removeFiles(dir string, names ...string) error {
	for _, name := range names {
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
