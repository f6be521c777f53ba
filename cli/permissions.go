package cli

import "os"

// restrictToOwner denies other users access to dir, the folder of a node or a worker, and to every
// file that this process or one of its libraries creates from now on.
func restrictToOwner(dir string) {
	umask(0o077)
	_ = os.Chmod(dir, 0o700) // best effort, for a folder created by hand; the files in it are private anyway
}
