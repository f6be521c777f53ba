package record

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// FirstStageFolder has the models of a run whose script has trained on after the run's end.
const FirstStageFolder = "first-stage"

// SetFirstStageAside moves the models of the run in dir into FirstStageFolder, so that none passes for the script's result.
func SetFirstStageAside(dir string) error {
	aside := filepath.Join(dir, FirstStageFolder)
	if err := os.MkdirAll(aside, 0o777); err != nil {
		return err
	}
	for _, name := range []string{modelFile, modelsFolder, ExportFolder} {
		from, to := filepath.Join(dir, name), filepath.Join(aside, name)
		if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		// An earlier fetch may have left its copy.
		if err := errors.Join(os.RemoveAll(to), os.Rename(from, to)); err != nil {
			return err
		}
	}
	return nil
}
