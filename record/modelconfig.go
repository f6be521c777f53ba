package record

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"weir/internal/atomicfile"
	"weir/internal/json"
)

// Hugging Face's from_pretrained loads a folder with model.safetensors and config.json. Every model
// file carries that config in its metadata, so the file can be recreated wherever a model goes.
const (
	modelConfigFile = "config.json"
	modelConfigKey  = "hf_config"
	unsavedKey      = "unsaved" // see problem.Description
)

// ExtractModelConfig writes config.json beside the final model in dir, if there is a model and it
// has a config. It never replaces a file, because dir may hold the user's own.
func ExtractModelConfig(dir string) error {
	if hasModelConfig(dir) {
		return nil
	}
	f, err := os.Open(filepath.Join(dir, modelFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	metadata, err := readMetadata(f)
	if text := metadata[modelConfigKey]; err == nil && text != "" {
		err = atomicfile.WriteBytes(filepath.Join(dir, modelConfigFile), []byte(text+"\n"))
	}
	if err != nil {
		return fmt.Errorf("writing the model's %s: %w", modelConfigFile, err)
	}
	return nil
}

// LacksAverage reports whether the script of the run in dir has kept a moving average of its model, which no model file has.
func LacksAverage(dir string) bool {
	f, err := os.Open(filepath.Join(dir, modelFile))
	if err != nil {
		return false
	}
	defer f.Close()
	var unsaved struct {
		Average bool `json:"average"`
	}
	metadata, err := readMetadata(f)
	return err == nil && json.Unmarshal([]byte(metadata[unsavedKey]), &unsaved) == nil && unsaved.Average
}

// hasModelConfig reports whether dir has a config.json.
func hasModelConfig(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, modelConfigFile))
	return err == nil
}
