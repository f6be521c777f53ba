package record

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"weir/internal/atomicfile"
	"weir/internal/safetensors"
)

// Each client's state is a file such as 7.state. The states of the final model are in clients/, and
// those of a checkpoint in a folder such as models/50.clients/. The best model's file records its
// version, so replacing that one file switches the model and its states atomically.
const (
	clientStatesFolder     = "clients"
	clientStateSuffix      = ".state"
	checkpointStatesSuffix = ".clients"
)

// States maps client IDs to their local states, as encoded by the trainer.
type States map[uint32][]byte

func stateFileName(client uint32) string { return strconv.Itoa(int(client)) + clientStateSuffix }

func checkpointStatesFolder(dir string, version uint64) string {
	return filepath.Join(dir, modelsFolder, strconv.FormatUint(version, 10)+checkpointStatesSuffix)
}

// WriteState writes the state of a client that belongs to the final model.
func WriteState(dir string, client uint32, state []byte) error {
	folder := filepath.Join(dir, clientStatesFolder)
	err := os.MkdirAll(folder, 0o777)
	if err == nil {
		err = atomicfile.WriteBytesNoSync(filepath.Join(folder, stateFileName(client)), state)
	}
	if err != nil {
		return fmt.Errorf("writing the state of client %d: %w", client, err)
	}
	return nil
}

// KeepStates saves the client states of a version atomically: after a crash their folder is either
// complete or absent.
func KeepStates(dir string, version uint64, states States) error {
	partial, folder := filepath.Join(dir, modelsFolder, ".states"), checkpointStatesFolder(dir, version)
	err := errors.Join(os.RemoveAll(partial), os.MkdirAll(partial, 0o777))
	for client, state := range states {
		if err == nil {
			err = os.WriteFile(filepath.Join(partial, stateFileName(client)), state, 0o666)
		}
	}
	if err == nil {
		err = errors.Join(os.RemoveAll(folder), os.Rename(partial, folder))
	}
	if err != nil {
		return fmt.Errorf("saving the client states of version %d: %w", version, errors.Join(err, os.RemoveAll(partial)))
	}
	return nil
}

// ReadKeptStates reads the states saved by KeepStates, or fails with fs.ErrNotExist (wrapped).
func ReadKeptStates(dir string, version uint64) (States, error) {
	states, err := readStates(checkpointStatesFolder(dir, version))
	if err != nil {
		return nil, fmt.Errorf("reading the client states of version %d: %w", version, err)
	}
	return states, nil
}

func readStates(folder string) (States, error) {
	files, err := os.ReadDir(folder)
	states := States{}
	for _, f := range files {
		client, parseErr := strconv.ParseUint(strings.TrimSuffix(f.Name(), clientStateSuffix), 10, 32)
		if parseErr == nil && err == nil {
			states[uint32(client)], err = os.ReadFile(filepath.Join(folder, f.Name()))
		}
	}
	return states, err
}

// ReadModelStates returns the version of a model file, and the client states that a run has saved with
// it. A file that is in no run's folder has version 0 and no states.
func ReadModelStates(path string) (version uint64, states States, err error) {
	dir := filepath.Dir(path)
	isFinal := filepath.Base(dir) != modelsFolder
	if !isFinal {
		dir = filepath.Dir(dir)
	}
	summary, found, _ := ReadSummary(dir)
	if !found || isFinal && filepath.Base(path) != ResultFiles[0] {
		return 0, nil, nil
	}
	if version = summary.Versions; !isFinal {
		model, err := safetensors.Open(path)
		if err != nil {
			return 0, nil, err
		}
		version, _ = strconv.ParseUint(model.Metadata["version"], 10, 64) // 0 for a file that weir did not write
	}
	states, err = readStates(checkpointStatesFolder(dir, version))
	if version == summary.Versions && (isFinal || errors.Is(err, os.ErrNotExist)) {
		states, err = readStates(filepath.Join(dir, clientStatesFolder))
	}
	if errors.Is(err, os.ErrNotExist) {
		return version, nil, nil
	}
	return version, states, err
}

// VersionsWithStates lists the versions whose states are saved in dir, in no particular order.
func VersionsWithStates(dir string) (versions []uint64) {
	files, _ := os.ReadDir(filepath.Join(dir, modelsFolder)) // an unreadable folder counts as empty
	for _, f := range files {
		number, hasSuffix := strings.CutSuffix(f.Name(), checkpointStatesSuffix)
		if version, err := strconv.ParseUint(number, 10, 64); hasSuffix && err == nil {
			versions = append(versions, version)
		}
	}
	return versions
}

// PruneStates removes the saved states of all versions for which needed returns false.
func PruneStates(dir string, needed func(version uint64) bool) (err error) {
	for _, version := range VersionsWithStates(dir) {
		if !needed(version) {
			err = errors.Join(err, os.RemoveAll(checkpointStatesFolder(dir, version)))
		}
	}
	return err
}

// newHasCheckpointFunc returns a function that reports whether dir has the model of a version, as a
// periodic checkpoint or as the best model.
func newHasCheckpointFunc(dir string) func(version uint64) bool {
	best := readBestCheckpoint(dir)
	return func(version uint64) bool {
		_, err := os.Stat(filepath.Join(dir, modelsFolder, strconv.FormatUint(version, 10)+".safetensors"))
		return err == nil || best != nil && best.Version == version
	}
}

// MoveStates moves the final client states, and those of checkpointed versions, from a worker's
// folder to the run folder. The run folder must already contain its models.
func MoveStates(from, to string) error {
	hasModel := newHasCheckpointFunc(to)
	err := errors.Join(PruneStates(to, hasModel),
		moveFiles(filepath.Join(from, clientStatesFolder), filepath.Join(to, clientStatesFolder), true))
	for _, version := range VersionsWithStates(from) {
		if hasModel(version) { // keep states moved before a resume: they are the ones that were evaluated
			source := checkpointStatesFolder(from, version)
			if err = errors.Join(err, moveFiles(source, checkpointStatesFolder(to, version), false)); err == nil {
				err = os.RemoveAll(source)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("moving the client states: %w", err)
	}
	return nil
}

// moveFiles moves all files from one folder to another. A missing source folder is not an error.
// Existing files are overwritten only if replace is set.
func moveFiles(from, to string, replace bool) error {
	files, err := os.ReadDir(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && len(files) > 0 {
		err = os.MkdirAll(to, 0o777)
	}
	for _, f := range files {
		path := filepath.Join(to, f.Name())
		if _, statErr := os.Lstat(path); err == nil && (replace || statErr != nil) {
			err = os.Rename(filepath.Join(from, f.Name()), path)
		}
	}
	return err
}
