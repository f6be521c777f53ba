package trainer

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// createMemfd returns an anonymous in-memory file. It is sealed against shrinking, so the program
// cannot truncate memory that this process has mapped.
func createMemfd() (*os.File, error) {
	fd, err := unix.MemfdCreate("weir", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING|unix.MFD_NOEXEC_SEAL)
	if errors.Is(err, unix.EINVAL) { // Linux before 6.3 lacks the flag; later ones may demand it
		fd, err = unix.MemfdCreate("weir", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	}
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "memory")
	if _, err := unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_SHRINK|unix.F_SEAL_SEAL); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// fallocate reserves space like appendZeros, but without writing.
func fallocate(f *os.File, size int64) error {
	for {
		if err := unix.Fallocate(int(f.Fd()), 0, 0, size); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
