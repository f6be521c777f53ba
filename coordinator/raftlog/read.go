package raftlog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
)

// Record is one record of a file.
type Record struct {
	Index   uint64
	Payload []byte // the caller may retain it
	offset  int64  // byte offset of the record in the file
}

// Tail describes the end of a file.
type Tail struct {
	Last uint64 // index of the newest complete record; the file's first index minus 1 if there is none
	End  int64  // byte offset after that record
	Torn int64  // bytes of incomplete records that a crash has left after End
}

// fileHeader is the decoded header of a segment file.
type fileHeader struct {
	firstIndex   uint64
	checksumSeed uint32
}

// Read calls visit for each record of a file in order. It ignores a torn write at the end. It
// returns ErrDamaged, with the file and byte offset, if a synced record is corrupt, and ErrFormat
// if the format is not supported.
func Read(path string, known Formats, visit func(Record) error) (Tail, error) {
	f, err := os.Open(path)
	if err != nil {
		return Tail{}, err
	}
	defer f.Close() //nolint:errcheck // nothing was written
	_, tail, err := readSegment(f, known, visit)
	return tail, err
}

func readSegment(f *os.File, known Formats, visit func(Record) error) (fileHeader, Tail, error) {
	info, err := f.Stat()
	if err != nil {
		return fileHeader{}, Tail{}, err
	}
	size := info.Size() // records that are appended meanwhile are left out
	h, err := readFileHeader(f, known)
	if err != nil {
		return h, Tail{}, fmt.Errorf("%s: %w", f.Name(), err)
	}
	tail := Tail{Last: h.firstIndex - 1, End: fileHeaderBytes}
	in := bufio.NewReaderSize(io.NewSectionReader(f, fileHeaderBytes, size-fileHeaderBytes), 1<<18)
	for {
		r, err := readRecord(in, h.checksumSeed, size-tail.End, tail.Last+1)
		if err != nil {
			return h, tail, err
		}
		if len(r.Payload) == 0 {
			break
		}
		r.offset = tail.End
		if err := visit(r); err != nil {
			return h, tail, err
		}
		tail.Last, tail.End = r.Index, tail.End+recordHeaderBytes+int64(len(r.Payload))
	}
	mark, err := readRecord(io.NewSectionReader(f, tail.End, recordHeaderBytes), h.checksumSeed,
		min(recordHeaderBytes, size-tail.End), tail.Last)
	if err != nil || mark.Index > 0 {
		return h, tail, err // a sync marker is followed only by the old contents of a recycled file
	}
	corrupt, err := wasRecordSynced(f, h.checksumSeed, tail.End, size, tail.Last+1)
	if err != nil {
		return h, tail, err
	}
	if corrupt {
		return h, tail, fmt.Errorf("%w: %s: record %d at byte %d is corrupt, although it had been synced to disk", ErrDamaged,
			f.Name(), tail.Last+1, tail.End)
	}
	tail.Torn = size - tail.End
	return h, tail, nil
}

func (k Formats) String() string {
	if k.Oldest == k.Newest {
		return fmt.Sprintf("%d.%d", Format, k.Newest)
	}
	return fmt.Sprintf("%d.%d to %d.%d", Format, k.Oldest, Format, k.Newest)
}

// readFileHeader reads and validates a file's header.
func readFileHeader(f *os.File, known Formats) (fileHeader, error) {
	var b [fileHeaderBytes]byte
	if _, err := f.ReadAt(b[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return fileHeader{}, err
	}
	word := binary.LittleEndian.Uint32
	switch {
	case string(b[:len(fileMagic)]) != fileMagic:
		return fileHeader{}, fmt.Errorf("%w: the file has no header, so it predates format %d", ErrFormat, Format)
	case word(b[28:]) != crc32.Checksum(b[:28], castagnoli):
		return fileHeader{}, fmt.Errorf("%w: the file header is corrupt", ErrDamaged)
	case word(b[8:]) != Format || word(b[12:]) < known.Oldest || word(b[12:]) > known.Newest:
		return fileHeader{}, fmt.Errorf("%w: its format is %d.%d, this weir reads %s", ErrFormat, word(b[8:]), word(b[12:]), known)
	}
	return fileHeader{firstIndex: binary.LittleEndian.Uint64(b[16:]), checksumSeed: word(b[24:])}, nil
}

// readRecord reads the next record from in, which has the given number of bytes remaining. The
// record must have the index wantIndex, unless that is 0. For an unexpected, incomplete or corrupt
// record it returns a Record with the index 0.
func readRecord(in io.Reader, seed uint32, remaining int64, wantIndex uint64) (Record, error) {
	var h [recordHeaderBytes]byte
	if remaining < recordHeaderBytes {
		return Record{}, nil
	}
	if _, err := io.ReadFull(in, h[:]); err != nil {
		return Record{}, err
	}
	n, index := int64(binary.LittleEndian.Uint32(h[:])), binary.LittleEndian.Uint64(h[8:])
	if n > remaining-recordHeaderBytes || wantIndex != 0 && index != wantIndex {
		return Record{}, nil
	}
	payload := make([]byte, n)
	if _, err := io.ReadFull(in, payload); err != nil {
		return Record{}, err
	}
	if checksum(seed, h[:], payload) != binary.LittleEndian.Uint32(h[4:]) {
		return Record{}, nil
	}
	return Record{Index: index, Payload: payload}, nil
}
