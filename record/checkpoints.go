package record

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"

	"weir/internal/atomicfile"
)

// modelsFolder holds the model checkpoints other than the final model: best.safetensors, and
// periodic checkpoints such as 50.safetensors.
const modelsFolder = "models"

const bestModelName = "best"

// Kept describes a saved model checkpoint: its file, its version and why it was saved.
type Kept struct {
	File    string  `json:"file"` // path relative to the run folder
	Version uint64  `json:"version"`
	Metric  string  `json:"metric"` // metric by which the model is the best; empty for a periodic checkpoint
	Value   float64 `json:"value"`
}

// Keep saves a model checkpoint with its client states. If k.Metric is set, the model replaces the
// previous best model; otherwise it is a periodic checkpoint named after its version.
func (r *Run) Keep(m Model, k Kept) error {
	folder, name, write := filepath.Join(r.Dir, modelsFolder), strconv.FormatUint(k.Version, 10), atomicfile.Write
	metadata := map[string]string{"version": name}
	if k.Metric != "" {
		name, write = bestModelName, atomicfile.WriteNoSync // the best model changes often early in a run
		metadata["metric"], metadata["value"] = k.Metric, strconv.FormatFloat(k.Value, 'g', -1, 64)
	}
	err := os.MkdirAll(folder, 0o777)
	if err == nil && m.States != nil { // save the states first, so that no model lacks them
		err = KeepStates(r.Dir, k.Version, m.States)
	}
	if err == nil {
		err = m.save(filepath.Join(folder, name+".safetensors"), write, metadata)
	}
	if err == nil && m.States != nil && k.Metric != "" {
		err = PruneStates(r.Dir, newHasCheckpointFunc(r.Dir))
	}
	if err != nil {
		return fmt.Errorf("saving the model of version %d: %w", k.Version, err)
	}
	return nil
}

// CopyBest also saves the best model as the checkpoint of its version, if that is the given one, so that
// it outlives the next best model.
func (r *Run) CopyBest(version uint64) error {
	path := SavedModel{Version: version}.Path(r.Dir)
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	best, err := SavedModel{Version: version, IsBest: true}.Open(r.Dir)
	if err != nil {
		return nil //nolint:nilerr // this record has another best model, or none
	}
	defer best.Close() //nolint:errcheck // it was only read
	err = atomicfile.Write(path, func(w io.Writer) error {
		_, err := io.Copy(w, io.NewSectionReader(best, 0, math.MaxInt64))
		return err
	})
	if err != nil {
		return fmt.Errorf("saving the model of version %d: %w", version, err)
	}
	return nil
}

// Forget removes the saved best model, for when a better one exists that this process cannot save.
func (r *Run) Forget() error {
	err := os.Remove(filepath.Join(r.Dir, modelsFolder, bestModelName+".safetensors"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Best describes the saved best model, or returns nil if there is none.
func (r *Run) Best() *Kept { return readBestCheckpoint(r.Dir) }

// readBestCheckpoint describes the best model in dir from the metadata of its file. It returns nil
// if the file is missing or damaged, for example by a power failure.
func readBestCheckpoint(dir string) *Kept {
	k := &Kept{File: filepath.Join(modelsFolder, bestModelName+".safetensors")}
	f, err := os.Open(filepath.Join(dir, k.File))
	if err != nil {
		return nil
	}
	defer f.Close()
	metadata, err := readMetadata(f)
	if err == nil {
		k.Version, err = strconv.ParseUint(metadata["version"], 10, 64)
	}
	if err == nil {
		k.Value, err = strconv.ParseFloat(metadata["value"], 64)
	}
	if err != nil {
		return nil
	}
	k.Metric = metadata["metric"]
	return k
}

// Gather moves periodic checkpoints that the run folder lacks into it from another record of the
// same run. It skips the best model, which comes from the first record.
func Gather(from, to string) error {
	models, _ := os.ReadDir(filepath.Join(from, modelsFolder)) // an unreadable folder counts as empty
	for _, m := range models {
		path := filepath.Join(to, modelsFolder, m.Name())
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) || m.Name() == bestModelName+".safetensors" {
			continue
		}
		err := os.MkdirAll(filepath.Dir(path), 0o777)
		if err == nil {
			err = os.Rename(filepath.Join(from, modelsFolder, m.Name()), path)
		}
		if err != nil {
			return fmt.Errorf("moving a model checkpoint: %w", err)
		}
	}
	return nil
}
