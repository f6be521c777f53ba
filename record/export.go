package record

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// ExportFolder holds the final model as its library saves it. A trainer writes it after the run.
const ExportFolder = "export"

// MoveExport moves the exported model, if there is one, from a worker's folder to a run's.
func MoveExport(workerDir, dir string) error {
	files, err := os.ReadDir(filepath.Join(workerDir, ExportFolder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err = errors.Join(err, os.MkdirAll(filepath.Join(dir, ExportFolder), 0o777))
	for _, f := range files {
		to := filepath.Join(dir, ExportFolder, f.Name())
		err = errors.Join(err, os.RemoveAll(to), os.Rename(filepath.Join(workerDir, ExportFolder, f.Name()), to))
	}
	return errors.Join(err, CopyModelCompanions(dir))
}

// CopyModelCompanions copies the exported tokenizer and generation config beside config.json, if the
// run's folder is itself a Hugging Face model. Without them it would load, but with the defaults. No
// file is replaced, because dir may hold the user's own.
func CopyModelCompanions(dir string) (err error) {
	if !hasModelConfig(dir) {
		return nil
	}
	files, _ := os.ReadDir(filepath.Join(dir, ExportFolder)) // most runs have no export
	for _, f := range files {
		name, to := f.Name(), filepath.Join(dir, f.Name())
		hasWeights := strings.Contains(name, ".safetensors") || strings.HasSuffix(name, ".bin")
		if _, statErr := os.Lstat(to); statErr == nil || f.IsDir() || hasWeights {
			continue
		}
		text, readErr := os.ReadFile(filepath.Join(dir, ExportFolder, name))
		if err = errors.Join(err, readErr); readErr == nil {
			err = errors.Join(err, os.WriteFile(to, text, 0o666))
		}
	}
	return err
}
