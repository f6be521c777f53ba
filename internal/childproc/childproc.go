// Package childproc starts child processes that terminate when this process exits or is killed.
//
// Each child has its own process group, so that Ctrl-C reaches only this process, and so that the
// child's descendants terminate with the child.
//
// Linux kills a child when its parent dies. On other Unix systems a watchdog shell leads the group,
// and kills it on EOF from a pipe that only this process holds. WEIR_PORTABLE=1 selects the
// watchdog on Linux too, so that tests cover it. Windows has neither: a child may outlive a crash.
package childproc

import "os"

// IsPortable reports whether weir must avoid Linux-only features.
func IsPortable() bool { return !isLinux || os.Getenv("WEIR_PORTABLE") == "1" }
