//go:build !unix

package supervise

import "os"

// canInheritPipe is false, since exec.Cmd.ExtraFiles needs Unix.
const canInheritPipe = false

func openEventPipe() *os.File { return nil }

func renice(int, int) {}
