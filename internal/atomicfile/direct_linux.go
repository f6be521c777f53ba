package atomicfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// setDirect turns direct I/O on or off for a file that has no other status flags.
func setDirect(f *os.File, on bool) error {
	flags := 0
	if on {
		flags = unix.O_DIRECT
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETFL, flags)
	return err
}
