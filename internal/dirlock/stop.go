package dirlock

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// stopRequestFile is created to ask the lock's owner to stop. A signal would need the process ID,
// which may have been reused by the time it is sent, and does not reach other containers.
const stopRequestFile = ".stop"

const (
	pollInterval   = 100 * time.Millisecond
	stopAckTimeout = 10 * time.Second // an owner that has not taken the request by then hangs, or does not poll
)

// WithStopRequest returns a context that is cancelled with ctx, or when another process calls
// StopOwner.
func (f *Folder) WithStopRequest(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		tick := time.NewTicker(pollInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				if os.Remove(filepath.Join(f.Dir, stopRequestFile)) == nil { // removing the file acknowledges the request
					cancel()
				}
			}
		}
	}()
	return ctx, cancel
}

// ErrNotLocked is returned for a folder that no process has locked.
var ErrNotLocked = errors.New("no process is using this folder")

// StopOwner asks the processes that have locked dir to stop, and waits until the lock is released.
func StopOwner(ctx context.Context, dir string) error {
	path := filepath.Join(dir, stopRequestFile)
	if free, err := IsUnlocked(dir); err != nil {
		return err
	} else if free {
		return fmt.Errorf("%s: %w", dir, ErrNotLocked)
	}
	if err := os.WriteFile(path, nil, 0o666); err != nil {
		return err
	}
	asked, isAcknowledged := time.Now(), false
	for {
		if free, err := IsUnlocked(dir); free || err != nil {
			return err
		}
		if _, err := os.Stat(path); err != nil && isShared(dir) { // each owner takes one request
			isAcknowledged = true
			if err := os.WriteFile(path, nil, 0o666); err != nil {
				return err
			}
		} else if err == nil && !isAcknowledged && time.Since(asked) > stopAckTimeout {
			return errors.Join(fmt.Errorf("%s: the process that uses this folder does not respond to the stop request", dir), os.Remove(path))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}
}

// IsUnlocked reports whether dir is unlocked. To find out, it briefly takes the lock, which also
// removes the previous owner's temporary files.
func IsUnlocked(dir string) (bool, error) {
	if _, err := os.Stat(filepath.Join(dir, lockFile)); errors.Is(err, os.ErrNotExist) {
		return true, nil
	}
	f, err := Lock(dir)
	if errors.Is(err, ErrLocked) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, f.Close()
}
