//go:build unix

package trainer

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"weir/internal/childproc"
)

// memory is a file that this process and a program both map.
type memory struct{ *os.File }

// newMemory returns memory of size 0: a memfd, or else a file without a name.
func newMemory() (memory, error) {
	if !childproc.Portable() {
		f, err := memfd()
		return memory{f}, err
	}
	f, err := os.CreateTemp("", "weir-trainer-*.memory")
	if err != nil {
		return memory{}, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return memory{}, errors.Join(err, f.Close())
	}
	return memory{f}, nil
}

// share makes room for bytes behind an offset, and maps them.
func (m memory) share(at, bytes int) ([]byte, error) {
	reserve := fallocate
	if childproc.Portable() {
		reserve = appendZeros
	}
	// Memory that is missing must be an error here, and not a SIGBUS at the first access.
	if err := reserve(m.File, int64(at+bytes)); err != nil {
		return nil, fmt.Errorf("no room for %d bytes of shared memory: %w", bytes, err)
	}
	b, err := unix.Mmap(int(m.Fd()), int64(at), bytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("shared memory of %d bytes: %w", bytes, err)
	}
	return b, nil
}

// appendZeros lets a file grow to a size, without holes.
func appendZeros(f *os.File, size int64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	zeros := make([]byte, min(size, 1<<20))
	for at := info.Size(); at < size && err == nil; at += int64(len(zeros)) {
		_, err = f.WriteAt(zeros[:min(size-at, int64(len(zeros)))], at)
	}
	return err
}

// extend replaces a part that begins at an offset by a longer one.
func (m memory) extend(part *[]byte, at, bytes int) error {
	b, err := m.share(at, bytes)
	if err == nil {
		unmap(*part)
		*part = b
	}
	return err
}

func unmap(mapped []byte) {
	if mapped != nil {
		_ = unix.Munmap(mapped) // it was mapped here
	}
}
