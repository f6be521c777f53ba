// Package childproc starts processes that end with this one, however it ends.
//
// Each child has a process group, so that Ctrl-C reaches only this process, and so that whatever
// the child has started ends with it.
//
// Linux kills a child when its parent dies. Other systems do not. There a shell leads the group,
// and waits for the end of a pipe that only this process holds. WEIR_PORTABLE=1 chooses that way on
// Linux, too, so that tests can follow it. Windows has neither: a child may outlive a crash.
package childproc

import "os"

// Portable reports whether weir does without what only Linux has.
func Portable() bool { return !linux || os.Getenv("WEIR_PORTABLE") == "1" }
