package record

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"weir/internal/atomicfile"
)

// modelsFolder has the models that a run keeps besides the last: best.safetensors, and those of
// some versions, such as 50.safetensors.
const modelsFolder = "models"

const bestModel = "best"

// Kept is a model that is not the last, and why it was kept.
type Kept struct {
	File    string  `json:"file"` // below the run's folder
	Version uint64  `json:"version"`
	Metric  string  `json:"metric"` // empty if it was not kept for a metric
	Value   float64 `json:"value"`
}

// Keep writes the model of a version with its clients' states: the best one so far by k.Metric,
// which replaces the last, or one that was due.
func (r *Run) Keep(m Model, k Kept) error {
	folder, name, write := filepath.Join(r.Dir, modelsFolder), strconv.FormatUint(k.Version, 10), atomicfile.Write
	about := map[string]string{"version": name}
	if k.Metric != "" {
		name, write = bestModel, atomicfile.Swap // often, in the beginning
		about["metric"], about["value"] = k.Metric, strconv.FormatFloat(k.Value, 'g', -1, 64)
	}
	err := os.MkdirAll(folder, 0o777)
	if err == nil && m.States != nil { // first, so that no model lacks them
		err = KeepStates(r.Dir, k.Version, m.States)
	}
	if err == nil {
		err = m.save(filepath.Join(folder, name+".safetensors"), write, about)
	}
	if err == nil && m.States != nil && k.Metric != "" {
		err = PruneStates(r.Dir, hasModel(r.Dir))
	}
	if err != nil {
		return fmt.Errorf("keeping the model of version %d: %w", k.Version, err)
	}
	return nil
}

// Forget removes the best model, when this process lacks a better one.
func (r *Run) Forget() error {
	err := os.Remove(filepath.Join(r.Dir, modelsFolder, bestModel+".safetensors"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Best says which model is kept as the best; nil if there is none.
func (r *Run) Best() *Kept { return readBest(r.Dir) }

// readBest says which model is kept as the best in dir, from its own file. One that a power cut has
// damaged is none.
func readBest(dir string) *Kept {
	k := &Kept{File: filepath.Join(modelsFolder, bestModel+".safetensors")}
	f, err := os.Open(filepath.Join(dir, k.File))
	if err != nil {
		return nil
	}
	defer f.Close()
	about, err := readMetadata(f)
	if err == nil {
		k.Version, err = strconv.ParseUint(about["version"], 10, 64)
	}
	if err == nil {
		k.Value, err = strconv.ParseFloat(about["value"], 64)
	}
	if err != nil {
		return nil
	}
	k.Metric = about["metric"]
	return k
}

// Gather moves the models of versions that the run's folder to lacks from another record of the
// same run. The best one is in the first.
func Gather(from, to string) error {
	models, _ := os.ReadDir(filepath.Join(from, modelsFolder)) // else there are none
	for _, m := range models {
		path := filepath.Join(to, modelsFolder, m.Name())
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) || m.Name() == bestModel+".safetensors" {
			continue
		}
		err := os.MkdirAll(filepath.Dir(path), 0o777)
		if err == nil {
			err = os.Rename(filepath.Join(from, modelsFolder, m.Name()), path)
		}
		if err != nil {
			return fmt.Errorf("moving a kept model: %w", err)
		}
	}
	return nil
}
