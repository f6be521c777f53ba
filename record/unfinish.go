package record

import (
	"errors"
	"io"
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
			if err := copyFile(filepath.Join(dir, name), filepath.Join(to, name)); err != nil {
				return err
			}
		}
		if err := errors.Join(linkModels(dir, to), removeFiles(to, summaryFile, ReportFile)); err != nil {
			return err
		}
	}
	return removeFiles(dir, append([]string{summaryFile, ReportFile}, appendedFiles...)...)
}

// linkModels gives a record the periodic models of another, without a second copy where the disk allows that.
func linkModels(from, to string) error {
	names, err := fs.Glob(os.DirFS(from), modelsFolder+"/[0-9]*.safetensors")
	for _, name := range names {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		if err = errors.Join(err, os.MkdirAll(filepath.Dir(target), 0o777)); os.Link(source, target) != nil {
			err = errors.Join(err, copyFile(source, target))
		}
	}
	return err
}

// copyFile copies a file atomically. A missing source is not an error.
func copyFile(from, to string) error {
	in, err := os.Open(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer in.Close()
	if err := os.MkdirAll(filepath.Dir(to), 0o777); err != nil {
		return err
	}
	return atomicfile.Write(to, func(out io.Writer) error {
		_, err := io.Copy(out, in)
		return err
	})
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
