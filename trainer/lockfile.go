package trainer

import (
	"os"
	"path/filepath"
)

// LockFilePrefix begins the names of the files by which workers that share a working folder take turns. On NFS, the lock
// of the folder itself would succeed, but hold only on the machine that takes it.
const LockFilePrefix = ".weir-lock-"

// locateLockFile returns the path of such a file. It is empty under weir up, which has one machine and the user's own folder.
func (c *Config) locateLockFile(purpose string) string {
	path, err := filepath.Abs(filepath.Join(c.Dir, LockFilePrefix+purpose))
	if err != nil || os.Getenv(OwnFoldersVariable) != "" {
		return ""
	}
	return path
}
