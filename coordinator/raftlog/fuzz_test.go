package raftlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// mended gives a file checksums that are right, so that what is in its head and its records counts.
func mended(file []byte) []byte {
	if len(file) < fileHeaderBytes {
		return file
	}
	file = slices.Clone(file)
	le := binary.LittleEndian
	le.PutUint32(file[28:], crc32.Checksum(file[:28], castagnoli))
	for rest := file[fileHeaderBytes:]; len(rest) >= recordHeaderBytes; {
		n := recordHeaderBytes + int(le.Uint32(rest))
		if n > len(rest) {
			break
		}
		le.PutUint32(rest[4:], checksum(le.Uint32(file[24:]), rest[:recordHeaderBytes], rest[recordHeaderBytes:n]))
		rest = rest[n:]
	}
	return file
}

// FuzzOpenLog opens a log of any bytes. One that is taken holds what it says, is appended to, and
// opened again.
func FuzzOpenLog(f *testing.F) {
	dir := f.TempDir()
	l := opened(f, dir, 1<<20)
	store(f, l, 1, 3, 1)
	l.SetCommitIndex(2)
	if err := l.StoreLogs([]*raft.Log{{Index: 4, Term: 2, Type: raft.LogNoop, Extensions: []byte("more"), Data: []byte("x")}}); err != nil {
		f.Fatal(err)
	}
	closed(f, l)
	files, err := ListFiles(dir)
	if err != nil {
		f.Fatal(err)
	}
	whole, err := os.ReadFile(files[0])
	if err != nil {
		f.Fatal(err)
	}
	f.Add(true, whole)
	f.Add(true, whole[:len(whole)-recordHeaderBytes-1])
	f.Add(false, whole)
	folder := memory(f)
	f.Fuzz(func(t *testing.T, mend bool, file []byte) {
		if mend {
			file = mended(file)
		}
		dir, err := os.MkdirTemp(folder, "")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		if err := os.WriteFile(filepath.Join(dir, "0000000001.log"), file, 0o600); err != nil {
			t.Fatal(err)
		}
		l, _, err := reopened(t, dir, 1<<20)
		if err != nil {
			if !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrFormat) && !errors.Is(err, errMalformedEntry) {
				t.Error(err)
			}
			return
		}
		last := l.lastIndexLocked()
		for _, s := range l.segments {
			for i := s.firstIndex; i <= last; i++ {
				var e raft.Log
				if err := l.GetLog(i, &e); err != nil || e.Index != i {
					t.Fatalf("entry %d of %d to %d: %+v, %v", i, s.firstIndex, last, e, err)
				}
			}
		}
		store(t, l, last+1, last+1, 9)
		closed(t, l)
		l, torn, err := reopened(t, dir, 1<<20)
		if err != nil || torn > 0 || l.lastIndexLocked() != last+1 {
			t.Fatalf("entry %d was appended, and %d bytes are torn: %v", last+1, torn, err)
		}
		closed(t, l)
	})
}
