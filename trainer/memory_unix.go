//go:build unix

package trainer

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"weir/internal/childproc"
)

// sharedMemory is a file that both this process and a trainer program map.
type sharedMemory struct{ *os.File }

// newSharedMemory returns empty shared memory: a memfd, or else an unlinked temporary file.
func newSharedMemory() (sharedMemory, error) {
	if !childproc.IsPortable() {
		f, err := createMemfd()
		return sharedMemory{f}, err
	}
	f, err := os.CreateTemp("", "weir-trainer-*.memory")
	if err != nil {
		return sharedMemory{}, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return sharedMemory{}, errors.Join(err, f.Close())
	}
	return sharedMemory{f}, nil
}

// mapRegion reserves and maps the given number of bytes, starting at an offset.
func (m sharedMemory) mapRegion(offset, bytes int) ([]byte, error) {
	reserve := fallocate
	if childproc.IsPortable() {
		reserve = appendZeros
	}
	// Reserve the space first, so that a shortage is an error here and not a SIGBUS on first
	// access.
	if err := reserve(m.File, int64(offset+bytes)); err != nil {
		return nil, fmt.Errorf("reserving %d bytes of shared memory: %w", bytes, err)
	}
	b, err := unix.Mmap(int(m.Fd()), int64(offset), bytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("mapping %d bytes of shared memory: %w", bytes, err)
	}
	return b, nil
}

// appendZeros grows a file to a size by writing zeros, so that it has no holes.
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

// growRegion replaces a mapped region by a longer one at the same offset.
func (m sharedMemory) growRegion(region *[]byte, offset, bytes int) error {
	b, err := m.mapRegion(offset, bytes)
	if err == nil {
		unmap(*region)
		*region = b
	}
	return err
}

func unmap(mapped []byte) {
	if mapped != nil {
		_ = unix.Munmap(mapped) // cannot fail for a region that mapRegion returned
	}
}
