package raftlog

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"weir/internal/atomicfile"
)

// Format is the version of the file and record layout.
const Format = 1

const (
	fileMagic         = "weir log"
	fileSuffix        = ".log"
	fileHeaderBytes   = 32
	headerBlockBytes  = 4096 // at least one disk sector
	recordHeaderBytes = 24
)

// Formats is the range of payload formats that a reader supports.
type Formats struct{ Oldest, Newest uint32 }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var (
	// ErrDamaged is wrapped by errors about a corrupt log, which name the file and byte offset.
	ErrDamaged = errors.New("the log is damaged")
	// ErrFormat is wrapped by errors about an unsupported log format, which name both formats.
	ErrFormat = errors.New("the log was written by another version of weir")
)

// File is one segment file of a log. Only one goroutine may write to it.
type File struct {
	path         string
	file         *os.File
	checksumSeed uint32
	firstIndex   uint64
	lastIndex    uint64        // index of the newest record; firstIndex-1 if there is none
	syncedIndex  atomic.Uint64 // index of the newest record that is known to be on disk
	dirSynced    atomic.Bool   // the file's directory entry is known to be on disk
	endOffset    int64         // byte offset at which the next record begins
	writer       *bufio.Writer
	recordHeader [recordHeaderBytes]byte // reused buffer for the header of the record being written
}

// Create creates the file whose first record will have the index first. The first Sync makes the
// header and the directory entry durable. A crash before that may leave a file without a header,
// which ListFiles ignores and Create replaces.
func Create(dir string, first uint64, payloadFormat uint32) (*File, error) {
	path := filepath.Join(dir, fmt.Sprintf("%010d%s", first, fileSuffix))
	if has, err := hasHeader(path); has || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, fs.ErrExist), err)
	}
	file, err := reuseSpareSegmentFile(path)
	if file == nil && err == nil {
		file, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o666)
	}
	if err != nil {
		return nil, err
	}
	f := &File{path: path, file: file, checksumSeed: rand.Uint32(), firstIndex: first}
	f.syncedIndex.Store(first - 1)
	f.discardRecordsAfter(first-1, fileHeaderBytes)
	header := binary.LittleEndian.AppendUint32([]byte(fileMagic), Format)
	header = binary.LittleEndian.AppendUint32(header, payloadFormat)
	header = binary.LittleEndian.AppendUint64(header, first)
	header = binary.LittleEndian.AppendUint32(header, f.checksumSeed)
	header = binary.LittleEndian.AppendUint32(header, crc32.Checksum(header, castagnoli))
	if _, err := file.Write(header); err != nil {
		return nil, errors.Join(err, f.remove())
	}
	return f, nil
}

// Open opens a file for appending after its last complete record, and calls visit for each record.
// Records that a killed process wrote may not be on disk yet; TruncateAndSync syncs them.
func Open(path string, known Formats, visit func(Record) error) (*File, Tail, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, Tail{}, err
	}
	h, tail, err := readSegment(file, known, visit)
	if err != nil {
		return nil, tail, errors.Join(err, file.Close())
	}
	f := &File{path: path, file: file, checksumSeed: h.checksumSeed, firstIndex: h.firstIndex}
	f.syncedIndex.Store(tail.Last)
	f.discardRecordsAfter(tail.Last, tail.End)
	return f, tail, nil
}

// newAppendWriter returns a writer that starts at the end of the last record.
func (f *File) newAppendWriter() io.Writer { return io.NewOffsetWriter(f.file, f.endOffset) }

// discardRecordsAfter discards the records after the index last, which ends at the byte offset end.
func (f *File) discardRecordsAfter(last uint64, end int64) {
	f.lastIndex, f.endOffset = last, end
	f.writer = bufio.NewWriterSize(f.newAppendWriter(), 1<<16)
}

// TruncateAndSync removes everything after the last record, and syncs the rest.
func (f *File) TruncateAndSync() error {
	if err := f.file.Truncate(f.endOffset); err != nil {
		return err
	}
	return f.Sync()
}

// LastIndex returns the index of the newest record, or the file's first index minus 1 if it is
// empty.
func (f *File) LastIndex() uint64 { return f.lastIndex }

// Size returns the size of the file in bytes, including buffered records.
func (f *File) Size() int64 { return f.endOffset }

// Append appends a record with the pieces as its payload. Flush writes it to the file, and Sync to
// the disk.
func (f *File) Append(pieces ...[]byte) error {
	h, n := f.recordHeader[:], 0
	for _, p := range pieces {
		n += len(p)
	}
	binary.LittleEndian.PutUint32(h, uint32(n))
	binary.LittleEndian.PutUint64(h[8:], f.lastIndex+1)
	binary.LittleEndian.PutUint64(h[16:], f.syncedIndex.Load())
	binary.LittleEndian.PutUint32(h[4:], checksum(f.checksumSeed, h, pieces...))
	_, err := f.writer.Write(h)
	for _, p := range pieces {
		if err == nil && len(p) >= f.writer.Size() { // large pieces bypass the buffer
			err = f.writer.Flush()
		}
		if err == nil {
			_, err = f.writer.Write(p)
		}
	}
	f.lastIndex++
	f.endOffset += int64(recordHeaderBytes + n)
	return err
}

// checksum returns the CRC-32C of a record with the header h and the given payload.
func checksum(seed uint32, h []byte, pieces ...[]byte) uint32 {
	sum := crc32.Update(crc32.Update(seed, castagnoli, h[:4]), castagnoli, h[8:recordHeaderBytes])
	for _, p := range pieces {
		sum = crc32.Update(sum, castagnoli, p)
	}
	return sum
}

// Flush writes the records to the file: they survive a crash of the process.
func (f *File) Flush() error { return f.writer.Flush() }

// Sync writes the records to disk: they survive a crash of the machine.
func (f *File) Sync() error {
	sync, err := f.PrepareSync()
	if err == nil {
		err = sync()
	}
	if err != nil {
		return err
	}
	return f.writeSyncMarker()
}

// PrepareSync flushes the records, and returns a function that syncs them. That function may run
// concurrently with further appends.
func (f *File) PrepareSync() (sync func() error, err error) {
	last := f.lastIndex
	return func() error {
		err := datasync(f.file)
		if err == nil && !f.dirSynced.Load() {
			err = atomicfile.SyncDir(filepath.Dir(f.path))
			f.dirSynced.Store(err == nil)
		}
		if err == nil {
			f.syncedIndex.Store(last)
		}
		return err
	}, f.writer.Flush()
}

// writeSyncMarker appends a record without payload, which states that all earlier records are on
// disk. The next record overwrites the marker.
func (f *File) writeSyncMarker() error {
	h := f.recordHeader[:]
	binary.LittleEndian.PutUint32(h, 0)
	binary.LittleEndian.PutUint64(h[8:], f.lastIndex)
	binary.LittleEndian.PutUint64(h[16:], f.syncedIndex.Load())
	binary.LittleEndian.PutUint32(h[4:], checksum(f.checksumSeed, h))
	_, err := f.file.WriteAt(h, f.endOffset)
	return err
}

// Close flushes and closes the file.
func (f *File) Close() error { return errors.Join(f.writer.Flush(), f.file.Close()) }

// remove closes and deletes the file.
func (f *File) remove() error { return errors.Join(f.file.Close(), os.Remove(f.path)) }

// maxRecycledSegmentFiles is the number of obsolete files that are kept for recycling. Their blocks
// are already allocated, on disk and in the page cache, so writing to them is cheaper. Only files that
// the log has needed become spares, and it needs them again before the next snapshot, so spares do
// not raise the peak use of the disk.
const maxRecycledSegmentFiles = 16

func sparePath(dir string, i int) string { return filepath.Join(dir, fmt.Sprintf("spare-%d", i)) }

// recycleOrRemove closes the file and keeps it as a spare, or deletes it if enough spares exist.
func (f *File) recycleOrRemove() error {
	for i := range maxRecycledSegmentFiles {
		name := sparePath(filepath.Dir(f.path), i)
		if _, err := os.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		// Erase and sync the header first, so that a crash cannot return the file to the log.
		if _, err := f.file.WriteAt(make([]byte, headerBlockBytes), 0); err != nil {
			return errors.Join(err, f.remove())
		}
		return errors.Join(datasync(f.file), f.file.Close(), os.Rename(f.path, name))
	}
	return f.remove()
}

// reuseSpareSegmentFile renames a spare file to path and opens it. It returns nil if there is no
// spare.
func reuseSpareSegmentFile(path string) (*os.File, error) {
	for i := range maxRecycledSegmentFiles {
		if os.Rename(sparePath(filepath.Dir(path), i), path) == nil {
			return os.OpenFile(path, os.O_RDWR, 0)
		}
	}
	return nil, nil
}

// hasHeader reports whether a file was ever synced. A machine crash leaves an unsynced file empty
// or full of zeros, whereas a file with a corrupt header has non-zero bytes in its first block.
func hasHeader(path string) (bool, error) {
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer file.Close() //nolint:errcheck // nothing was written
	block := make([]byte, headerBlockBytes)
	n, err := file.ReadAt(block, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return n >= fileHeaderBytes && len(bytes.Trim(block[:n], "\x00")) > 0, err
}

// ListFiles returns the paths of a log's segment files in order, except those that were never
// synced.
func ListFiles(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []string
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if FirstIndexOf(path) == 0 {
			continue
		}
		has, err := hasHeader(path)
		if err != nil {
			return nil, err
		}
		if has {
			files = append(files, path)
		}
	}
	slices.SortFunc(files, func(a, b string) int { return cmp.Compare(FirstIndexOf(a), FirstIndexOf(b)) })
	return files, nil
}

// FirstIndexOf parses the index of a segment's first record from its file name. It returns 0 for
// other files.
func FirstIndexOf(path string) uint64 {
	name, ok := strings.CutSuffix(filepath.Base(path), fileSuffix)
	first, err := strconv.ParseUint(name, 10, 64)
	if !ok || err != nil {
		return 0
	}
	return first
}
