// Package dirlock locks a folder for exclusive use by one process, and can ask the lock's owner to
// stop.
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

// ErrLocked is returned for a folder that another process has locked.
var ErrLocked = errors.New("another process works in this folder")

// Folder is a locked folder. The lock ends with Close or with the process. A Folder that is no
// longer referenced may be unlocked early, so it must be closed.
type Folder struct {
	Dir  string
	lock *flock.Flock
}

// Lock creates dir if needed and locks it. It removes the previous owner's temporary files.
func Lock(dir string) (*Folder, error) {
	for {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, err
		}
		f := &Folder{dir, flock.New(filepath.Join(dir, lockFile))}
		switch ok, err := f.lock.TryLock(); {
		case errors.Is(err, os.ErrNotExist):
			continue // another process removed the folder after MkdirAll
		case err != nil:
			return nil, fmt.Errorf("locking %s: %w", dir, err)
		case !ok:
			return nil, errors.Join(fmt.Errorf("%s: %w", dir, ErrLocked), f.lock.Close())
		}
		if !f.isLockCurrent() {
			if err := f.Close(); err != nil {
				return nil, err
			}
			continue
		}
		err := os.Remove(filepath.Join(dir, stopRequestFile)) // a stop request that was meant for the previous owner
		if errors.Is(err, os.ErrNotExist) {
			err = nil
		}
		if err = errors.Join(err, atomicfile.RemoveTempFiles(dir)); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		return f, nil
	}
}

// isLockCurrent reports whether the locked file is still the folder's lock file. The previous owner
// may have removed it.
func (f *Folder) isLockCurrent() bool {
	locked, err := f.lock.Stat()
	if err != nil {
		return false
	}
	current, err := os.Stat(f.lock.Path())
	return err == nil && os.SameFile(locked, current)
}

// Close unlocks the folder. The lock file stays.
func (f *Folder) Close() error { return f.lock.Close() }

// Remove unlocks the folder, and removes it if it is empty.
func (f *Folder) Remove() error {
	err := os.Remove(f.lock.Path())
	os.Remove(f.Dir) //nolint:errcheck // a folder that is not empty stays
	return errors.Join(err, f.Close())
}
