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
)

// Each client's state is a file such as 7.state. The states of the final model are in clients/, and
// those of a kept version in a folder such as models/50.clients/. The best model names its version,
// so replacing that one file switches model and states together.
const (
	statesFolder     = "clients"
	stateSuffix      = ".state"
	keptStatesSuffix = ".clients"
)

// States are the states of clients, as their trainer has encoded them.
type States map[uint32][]byte

func stateName(client uint32) string { return strconv.Itoa(int(client)) + stateSuffix }

func keptStatesFolder(dir string, version uint64) string {
	return filepath.Join(dir, modelsFolder, strconv.FormatUint(version, 10)+keptStatesSuffix)
}

// WriteState writes the state that a client has with the final model.
func WriteState(dir string, client uint32, state []byte) error {
	folder := filepath.Join(dir, statesFolder)
	err := os.MkdirAll(folder, 0o777)
	if err == nil {
		err = atomicfile.SwapBytes(filepath.Join(folder, stateName(client)), state)
	}
	if err != nil {
		return fmt.Errorf("writing the state of client %d: %w", client, err)
	}
	return nil
}

// KeepStates writes the clients' states of a version. After a crash their folder is whole or absent.
func KeepStates(dir string, version uint64, states States) error {
	partial, folder := filepath.Join(dir, modelsFolder, ".states"), keptStatesFolder(dir, version)
	err := errors.Join(os.RemoveAll(partial), os.MkdirAll(partial, 0o777))
	for client, state := range states {
		if err == nil {
			err = os.WriteFile(filepath.Join(partial, stateName(client)), state, 0o666)
		}
	}
	if err == nil {
		err = errors.Join(os.RemoveAll(folder), os.Rename(partial, folder))
	}
	if err != nil {
		return fmt.Errorf("keeping the clients' states of version %d: %w", version, errors.Join(err, os.RemoveAll(partial)))
	}
	return nil
}

// ReadKeptStates reads what KeepStates has written. The error wraps fs.ErrNotExist if there is none.
func ReadKeptStates(dir string, version uint64) (States, error) {
	folder := keptStatesFolder(dir, version)
	files, err := os.ReadDir(folder)
	states := States{}
	for _, f := range files {
		client, invalid := strconv.ParseUint(strings.TrimSuffix(f.Name(), stateSuffix), 10, 32)
		if invalid == nil && err == nil {
			states[uint32(client)], err = os.ReadFile(filepath.Join(folder, f.Name()))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("reading the clients' states of version %d: %w", version, err)
	}
	return states, nil
}

// VersionsWithStates lists the versions whose states are kept in dir, in no particular order.
func VersionsWithStates(dir string) (versions []uint64) {
	files, _ := os.ReadDir(filepath.Join(dir, modelsFolder)) // else there are none
	for _, f := range files {
		number, is := strings.CutSuffix(f.Name(), keptStatesSuffix)
		if version, err := strconv.ParseUint(number, 10, 64); is && err == nil {
			versions = append(versions, version)
		}
	}
	return versions
}

// PruneStates removes the kept states of all versions for which needed returns false.
func PruneStates(dir string, needed func(version uint64) bool) (err error) {
	for _, version := range VersionsWithStates(dir) {
		if !needed(version) {
			err = errors.Join(err, os.RemoveAll(keptStatesFolder(dir, version)))
		}
	}
	return err
}

// hasModel returns a test of whether dir has the model of a version, also as the best one.
func hasModel(dir string) func(version uint64) bool {
	best := readBest(dir)
	return func(version uint64) bool {
		_, err := os.Stat(filepath.Join(dir, modelsFolder, strconv.FormatUint(version, 10)+".safetensors"))
		return err == nil || best != nil && best.Version == version
	}
}

// MoveStates moves the clients' states from a worker's folder to that of the run, which must have
// its models: the final states, and those of the kept versions.
func MoveStates(from, to string) error {
	kept := hasModel(to)
	err := errors.Join(PruneStates(to, kept), moveFiles(filepath.Join(from, statesFolder), filepath.Join(to, statesFolder), true))
	for _, version := range VersionsWithStates(from) {
		if kept(version) { // states that were moved before the run was continued are the measured ones
			source := keptStatesFolder(from, version)
			if err = errors.Join(err, moveFiles(source, keptStatesFolder(to, version), false)); err == nil {
				err = os.RemoveAll(source)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("moving the clients' states: %w", err)
	}
	return nil
}

// moveFiles moves the files of a folder, which may be missing, into another one. Without replace a
// file that is there already stays.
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
		if _, missing := os.Lstat(path); err == nil && (replace || missing != nil) {
			err = os.Rename(filepath.Join(from, f.Name()), path)
		}
	}
	return err
}
