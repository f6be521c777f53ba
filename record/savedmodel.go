package record

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// SavedModel identifies a model that a record keeps besides the final one.
type SavedModel struct {
	Version uint64 `json:"version"`
	IsBest  bool   `json:"best,omitzero"`
}

// Path returns the model's file in the record in dir.
func (m SavedModel) Path(dir string) string {
	name := strconv.FormatUint(m.Version, 10)
	if m.IsBest {
		name = bestModelName
	}
	return filepath.Join(dir, modelsFolder, name+".safetensors")
}

// Open opens the model's file in the record in dir, unless that holds another version.
func (m SavedModel) Open(dir string) (*os.File, error) {
	f, err := os.Open(m.Path(dir))
	if err != nil {
		return nil, err
	}
	if metadata, err := readMetadata(f); err != nil || metadata["version"] != strconv.FormatUint(m.Version, 10) {
		f.Close()
		return nil, fmt.Errorf("%s is not the model of version %d", f.Name(), m.Version)
	}
	return f, nil
}
