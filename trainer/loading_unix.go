//go:build unix

package trainer

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// maxLoadingWait ends the wait for a script that itself waits for this one.
const maxLoadingWait = 10 * time.Minute

const loadingPollInterval = 50 * time.Millisecond

// takeLoadingTurn waits while the script of another worker loads in the same folder, since that may be writing the data.
// If none does, the others wait for this one until release is called. A pool starts its own further scripts later anyway.
func (p *pool) takeLoadingTurn() (release func()) {
	release = func() {}
	if !p.run.IsPrepared || p.run.IsDDP || p.run.Kind != "cluster" || !p.isUndescribed() {
		return release
	}
	file, err := p.config.openSharedFile()
	if err != nil {
		return release
	}
	// A file system without locks gives another error.
	isTaken := func() bool { return errors.Is(unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) }
	if !isTaken() {
		return sync.OnceFunc(func() { file.Close() })
	}
	defer file.Close() // the first script has left the data, so all others may load at once
	for began := time.Now(); isTaken() && time.Since(began) < maxLoadingWait && p.shutdownReason() == nil; {
		time.Sleep(loadingPollInterval)
	}
	return release
}

// openSharedFile opens a file for writing, since NFS locks nothing else. Without such a file it opens the folder.
func (c *Config) openSharedFile() (*os.File, error) {
	if file, err := os.OpenFile(c.locateLockFile("loading"), os.O_RDWR|os.O_CREATE, 0o666); err == nil {
		return file, nil
	}
	return os.Open(filepath.Join(c.Dir, "."))
}
