package record

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"weir/internal/atomicfile"
)

// Unfinish undoes Move for a cluster's run that is to continue: each of the nodes' records gets the
// files that it continues. The final model and the models of versions stay in dir, so that a
// continuation that fails loses none.
func Unfinish(dir string, records []string) error {
	continued := []string{versionsFile, updatesFile, clientsFile, filepath.Join(modelsFolder, bestModel+".safetensors")}
	for _, to := range records {
		for _, name := range append([]string{ConfigFile}, continued...) {
			if err := copyFile(filepath.Join(dir, name), filepath.Join(to, name)); err != nil {
				return err
			}
		}
		if err := removeFiles(to, summaryFile, ReportFile); err != nil {
			return err
		}
	}
	return removeFiles(dir, append([]string{summaryFile, ReportFile}, continued...)...)
}

// copyFile copies a file, if it exists.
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

// removeFiles removes those of the named files that exist, in order.
func removeFiles(dir string, names ...string) error {
	for _, name := range names {
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
