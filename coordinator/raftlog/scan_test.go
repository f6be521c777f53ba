package raftlog

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"
)

// The checksum of any part of a file, from one pass over it, is that of its bytes.
func TestSums(t *testing.T) {
	random := rand.NewChaCha8([32]byte{7})
	file := make([]byte, 5*checksumBlockBytes+100)
	random.Read(file) //nolint:errcheck // never fails
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.IntRange(recordHeaderBytes, len(file)).Draw(t, "size")
		from := rapid.IntRange(0, size-recordHeaderBytes).Draw(t, "from")
		at := rapid.IntRange(from+recordHeaderBytes, size).Draw(t, "at")
		n, seed := rapid.IntRange(0, size-at).Draw(t, "bytes"), rapid.Uint32().Draw(t, "seed")
		h := bytes.Clone(file[at-recordHeaderBytes : at])
		binary.LittleEndian.PutUint32(h, uint32(n))
		binary.LittleEndian.PutUint32(h[4:], checksum(seed, h, file[at:at+n]))
		s := &rangeChecksummer{file: bytes.NewReader(file), startOffset: int64(from), fileSize: int64(size)}
		if valid, err := s.isValidRecord(seed, h, int64(at)); err != nil || !valid {
			t.Errorf("a valid record is not recognized: %v", err)
		}
		h[8] ^= 1
		if valid, err := s.isValidRecord(seed, h, int64(at)); err != nil || valid {
			t.Errorf("a broken record is taken as valid: %v", err)
		}
	})
}

// counted counts the bytes that are read.
type counted struct {
	*os.File
	bytes int
}

func (c *counted) ReadAt(b []byte, at int64) (int, error) {
	n, err := c.File.ReadAt(b, at)
	c.bytes += n
	return n, err
}

// A file that took the place of an old one opens at a cost that does not grow with what the old one
// held, and without a loss: when its process ended well, and when it was killed before it wrote the
// sync marker after the newest record.
func TestRecycledFilesOpenFast(t *testing.T) {
	const size, record = 2 << 20, 1 << 10
	dir, random, next := memory(t), rand.NewChaCha8([32]byte{9}), uint64(1)
	l := opened(t, dir, size)
	store := func(bytes int) {
		for range bytes / (16 * record) {
			var batch []*raft.Log
			for range 16 {
				e := &raft.Log{Index: next, Term: 1, Data: make([]byte, record)}
				random.Read(e.Data) //nolint:errcheck // never fails
				batch, next = append(batch, e), next+1
			}
			if err := l.StoreLogs(batch); err != nil {
				t.Fatal(err)
			}
		}
	}
	store(size + size/8)
	if err := l.DeletePrefix(next - 10); err != nil { // the first file becomes a spare
		t.Fatal(err)
	}
	store(size)
	s := l.segments[len(l.segments)-1]
	path, end, seed := s.path, s.endOffset, s.checksumSeed
	closed(t, l)
	info, err := os.Stat(path)
	if err != nil || info.Size() < size || end > size/2 {
		t.Fatalf("%s was not recycled: %d bytes, %d of them new: %v", path, info.Size(), end, err)
	}
	for _, killed := range []bool{false, true} {
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		if killed {
			if _, err := file.WriteAt(make([]byte, recordHeaderBytes), end); err != nil {
				t.Fatal(err)
			}
		}
		tail, err := Read(path, Formats{1, 1}, func(Record) error { return nil })
		if err != nil || tail.Last != next-1 || tail.End != end || (tail.Torn > 0) != killed {
			t.Errorf("killed %v: %+v, %v; want entry %d", killed, tail, err, next-1)
		}
		c := &counted{File: file}
		if later, err := wasRecordSynced(c, seed, end, info.Size(), next); err != nil || later {
			t.Errorf("old records count: %v, %v", later, err)
		}
		if c.bytes > 20*size {
			t.Errorf("%d MB were read to search %d MB", c.bytes>>20, size>>20)
		}
		closed(t, file)
	}
	l, _, err = reopened(t, dir, size)
	if err != nil || l.lastIndexLocked() != next-1 {
		t.Fatalf("entry %d is the last, want %d: %v", l.lastIndexLocked(), next-1, err)
	}
	closed(t, l)
}
