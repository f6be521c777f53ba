package supervise

import (
	"cmp"
	"errors"
	"os"
	"syscall"
)

// IsDiskFull reports whether err is caused by a full disk or an exceeded quota.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// diskProbeFileBytes is the size of the file with which ProbeDiskFull tests for free space.
const diskProbeFileBytes = 64 << 10

// ProbeDiskFull writes and removes a small file in dir, and reports whether the disk was too full
// for it. Unlike statfs, a write also detects an exceeded quota.
func ProbeDiskFull(dir string) bool {
	f, err := os.CreateTemp(dir, ".probe-*")
	if err != nil {
		return IsDiskFull(err)
	}
	defer os.Remove(f.Name()) //nolint:errcheck // a leftover file is harmless
	_, err = f.Write(make([]byte, diskProbeFileBytes))
	return IsDiskFull(cmp.Or(err, f.Close()))
}
