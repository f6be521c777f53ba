package atomicfile

import (
	"errors"
	"io"
	"os"
	"sync"
	"unsafe"
)

const (
	directBlockBytes = 4 << 20 // large enough that the disk's latency does not matter
	directAlignment  = 4096    // of the memory, the offset and the length of a direct write
)

// directBlocks recycles the aligned buffers of directWriter.
var directBlocks = sync.Pool{New: func() any {
	b := make([]byte, directBlockBytes+directAlignment)
	skip := -uintptr(unsafe.Pointer(&b[0])) % directAlignment
	return (*[directBlockBytes]byte)(b[skip:])
}}

// WriteUncached is like WriteNoSync, for a large file that is seldom read. It bypasses the page
// cache where the system allows that: new pages of the cache cost many times the CPU time of a
// direct write, and count against a container's memory until they are on disk.
func WriteUncached(path string, write func(io.Writer) error) error {
	return replaceFileWith(path, func(f *os.File) error {
		block := directBlocks.Get().(*[directBlockBytes]byte)
		defer directBlocks.Put(block)
		w := &directWriter{file: f, block: block[:0], isDirect: setDirect(f, true) == nil}
		if err := write(w); err != nil {
			return err
		}
		return w.flush()
	})
}

// directWriter collects a file's bytes into aligned blocks.
type directWriter struct {
	file     *os.File
	block    []byte
	isDirect bool
}

func (w *directWriter) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		copied := copy(w.block[len(w.block):cap(w.block)], b[n:])
		w.block, n = w.block[:len(w.block)+copied], n+copied
		if len(w.block) == cap(w.block) {
			err = w.flush()
		}
	}
	return n, err
}

// flush writes the block. What cannot be written directly goes through the page cache: the file's
// unaligned end, and everything on a file system that needs another alignment.
func (w *directWriter) flush() error {
	rest := w.block
	w.block = w.block[:0]
	if w.isDirect {
		n, err := w.file.Write(rest[:len(rest)-len(rest)%directAlignment])
		if rest = rest[n:]; len(rest) == 0 {
			return err
		}
		w.isDirect = false
		if resetErr := setDirect(w.file, false); resetErr != nil {
			return errors.Join(err, resetErr)
		}
	}
	_, err := w.file.Write(rest)
	return err
}
