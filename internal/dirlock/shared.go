package dirlock

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/gofrs/flock"
)

// sharedLockTimeout outlasts the processes that lock a folder only to see whether it is free.
const sharedLockTimeout = 2 * time.Second

// LockShared creates dir if needed, and locks it together with any number of other processes. It
// excludes Lock. The owners must not write the same files.
func LockShared(dir string) (*Folder, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, stopRequestFile)); err == nil {
		if f, err := Lock(dir); err == nil { // removes a request that was meant for previous owners
			f.Close() //nolint:errcheck // nothing was written
		}
	}
	f := &Folder{dir, flock.New(filepath.Join(dir, lockFile))}
	for began := time.Now(); ; time.Sleep(pollInterval) {
		switch ok, err := f.lock.TryRLock(); {
		case err != nil:
			return nil, fmt.Errorf("locking %s: %w", dir, err)
		case ok:
			return f, nil
		case time.Since(began) > sharedLockTimeout:
			return nil, errors.Join(fmt.Errorf("%s: %w", dir, ErrLocked), f.Close())
		}
	}
}

// isShared reports whether a locked folder has the owners of LockShared.
func isShared(dir string) bool {
	lock := flock.New(filepath.Join(dir, lockFile))
	defer lock.Close()       //nolint:errcheck // nothing was written
	ok, _ := lock.TryRLock() //nolint:errcheck // a folder that cannot be locked is not shared
	return ok
}
