package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"weir/internal/atomicfile"
)

// UndoVariable names the folder in which the script alone keeps each file outside of its own folder, before it first
// changes that: python/weir/_prepare/outside_files.py.
const UndoVariable = "WEIR_UNDO_FOLDER"

// ErrNotUndone says that a launch's folder on a machine may have the only copies of the run's files.
var ErrNotUndone = errors.New("the script alone may have replaced files of the run")

// UndoChanges restores the files that such a folder has, and removes those that were new. It can be repeated.
func UndoChanges(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") { // an unfinished entry stands for no change
			err = errors.Join(err, undoChange(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

func undoChange(entry string) error {
	pathFile, before := filepath.Join(entry, "path"), filepath.Join(entry, "before")
	path, err := os.ReadFile(pathFile)
	if errors.Is(err, fs.ErrNotExist) { // an earlier call has undone it
		return nil
	} else if err != nil {
		return err
	}
	switch info, err := os.Lstat(before); {
	case errors.Is(err, fs.ErrNotExist):
		_ = os.Remove(string(path)) // the script may have removed it itself, or made a folder of it
	case err != nil:
		return err
	default:
		if err := restoreFile(before, string(path), info); err != nil {
			return fmt.Errorf("restoring %s from %s: %w", path, before, err)
		}
	}
	if err := os.Remove(pathFile); err != nil {
		return err
	}
	return os.RemoveAll(entry)
}

// restoreFile leaves a file alone that has not changed, since the script may have had no right to change it.
func restoreFile(from, to string, info fs.FileInfo) error {
	if target, notLink := os.Readlink(from); notLink == nil {
		_, _ = os.Remove(to), os.MkdirAll(filepath.Dir(to), 0o777) // Symlink reports what has failed
		return os.Symlink(target, to)
	}
	if now, missing := os.Lstat(to); missing == nil && stampFile(now) == stampFile(info) {
		return nil
	}
	err := atomicfile.Copy(from, to, 0o777)
	if err == nil {
		copyAttributes(info, to)
	}
	return err
}
