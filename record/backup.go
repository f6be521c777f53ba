package record

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// ModelBackupFile is the final model of a run whose extension has not finished. That of a simulation
// begins at the last checkpoint, so one that fails early leaves an older model as the run's own.
const ModelBackupFile = "model-before-resume.safetensors"

// BackUpModel keeps the final model of the run in dir, if it has one, as ModelBackupFile.
func BackUpModel(dir string) error {
	model, backup := filepath.Join(dir, modelFile), filepath.Join(dir, ModelBackupFile)
	if os.Link(model, backup) == nil { // the next model is a new file
		return nil
	}
	if err := os.Rename(model, backup); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("keeping the model of the finished run: %w", err)
	}
	return nil
}
