package dirlock

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// The file with which one process asks another to end. A signal needs the process's id, which may
// belong to another process by the time it is sent, and does not reach other containers.
const request = ".stop"

const (
	lookEvery = 100 * time.Millisecond
	deafAfter = 10 * time.Second // a process that looks this seldom hangs, or never looks
)

// Until returns a context that ends with ctx, or when another process calls End for the folder.
func (f *Folder) Until(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		tick := time.NewTicker(lookEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				if os.Remove(filepath.Join(f.Dir, request)) == nil { // the answer
					cancel()
				}
			}
		}
	}()
	return ctx, cancel
}

// ErrFree is returned for a folder in which no process works.
var ErrFree = errors.New("no process works in this folder")

// End asks the process that has locked dir to end, and waits until it has.
func End(ctx context.Context, dir string) error {
	path := filepath.Join(dir, request)
	if free, err := Free(dir); err != nil {
		return err
	} else if free {
		return fmt.Errorf("%s: %w", dir, ErrFree)
	}
	if err := os.WriteFile(path, nil, 0o666); err != nil {
		return err
	}
	asked := time.Now()
	for {
		if free, err := Free(dir); free || err != nil {
			return err
		}
		if _, err := os.Stat(path); err == nil && time.Since(asked) > deafAfter {
			return errors.Join(fmt.Errorf("%s: the process there does not answer", dir), os.Remove(path))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(lookEvery):
		}
	}
}

// Free reports whether no process works in dir.
func Free(dir string) (bool, error) {
	if _, err := os.Stat(filepath.Join(dir, lockFile)); errors.Is(err, os.ErrNotExist) {
		return true, nil
	}
	f, err := Take(dir)
	if errors.Is(err, ErrTaken) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, f.Close()
}
