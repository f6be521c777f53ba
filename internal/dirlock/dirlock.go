// Package dirlock locks a folder, so that no two processes work in it, and ends the one that does.
package dirlock

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"weir/internal/atomicfile"
)

const lockFile = ".lock"

// ErrTaken is returned for a folder that another process has locked.
var ErrTaken = errors.New("another process works in this folder")

// Folder is a locked folder. The lock ends with Close or with the process. A Folder that is no
// longer referenced may be unlocked early, so it must be closed.
type Folder struct {
	Dir  string
	lock *flock.Flock
}

// Take creates dir if needed and locks it. It removes the unfinished files of the last owner.
func Take(dir string) (*Folder, error) {
	for {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, err
		}
		f := &Folder{dir, flock.New(filepath.Join(dir, lockFile))}
		switch ok, err := f.lock.TryLock(); {
		case errors.Is(err, os.ErrNotExist):
			continue // removed since it was made
		case err != nil:
			return nil, fmt.Errorf("claiming %s: %w", dir, err)
		case !ok:
			return nil, errors.Join(fmt.Errorf("%s: %w", dir, ErrTaken), f.lock.Close())
		}
		if !f.holds() {
			if err := f.Close(); err != nil {
				return nil, err
			}
			continue
		}
		err := os.Remove(filepath.Join(dir, request)) // to the last owner
		if errors.Is(err, os.ErrNotExist) {
			err = nil
		}
		if err = errors.Join(err, atomicfile.Clean(dir)); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		return f, nil
	}
}

// holds reports whether the locked file is still the one in the folder: the last owner may have
// removed it.
func (f *Folder) holds() bool {
	mine, err := f.lock.Stat()
	if err != nil {
		return false
	}
	there, err := os.Stat(f.lock.Path())
	return err == nil && os.SameFile(mine, there)
}

// Close unlocks the folder. The lock file stays.
func (f *Folder) Close() error { return f.lock.Close() }

// Remove unlocks the folder, and removes it if it is empty.
func (f *Folder) Remove() error {
	err := os.Remove(f.lock.Path())
	os.Remove(f.Dir) //nolint:errcheck // it stays where it is not empty
	return errors.Join(err, f.Close())
}
