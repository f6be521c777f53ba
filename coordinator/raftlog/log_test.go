package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	_ "weir/internal/suite/seeded"
)

// memory is a folder in which syncs cost nothing, where the system has one.
func memory(t testing.TB) string {
	dir, err := os.MkdirTemp("/dev/shm", "raftlog-*")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// reopened opens a log and says how many bytes of a torn tail were cut off.
func reopened(t testing.TB, dir string, size int64) (*Log, int64, error) {
	t.Helper()
	var torn int64
	l, err := OpenLog(dir, Formats{1, 1}, size, func(_ string, bytes int64) { torn += bytes })
	return l, torn, err
}

func opened(t testing.TB, dir string, size int64) *Log {
	t.Helper()
	l, _, err := reopened(t, dir, size)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func entry(index, term uint64) *raft.Log {
	return &raft.Log{
		Index: index, Term: term, Data: []byte(fmt.Sprintf("entry %d of term %d", index, term)),
		AppendedAt: time.Unix(0, int64(index)),
	}
}

func store(t testing.TB, l *Log, first, last, term uint64) {
	t.Helper()
	var batch []*raft.Log
	for i := first; i <= last; i++ {
		batch = append(batch, entry(i, term))
	}
	if err := l.StoreLogs(batch); err != nil {
		t.Fatal(err)
	}
}

func closed(t testing.TB, c interface{ Close() error }) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
}

// The log against a map: appended to, cut at both ends, closed and opened in any order, it holds
// the same entries, without a gap. Of the oldest entries it may hold more than it must.
func TestLogIsAListOfEntries(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		dir, err := os.MkdirTemp(memory(t), "")
		if err != nil {
			t.Fatal(err)
		}
		l := opened(t, dir, 500)
		terms := map[uint64]uint64{}
		first, last := uint64(1), uint64(0)
		r.Repeat(map[string]func(*rapid.T){
			"store": func(r *rapid.T) {
				n, term := rapid.Uint64Range(1, 8).Draw(r, "entries"), rapid.Uint64Range(1, 99).Draw(r, "term")
				store(t, l, last+1, last+n, term)
				for range n {
					last++
					terms[last] = term
				}
			},
			"delete the newest": func(r *rapid.T) {
				if last < first {
					return
				}
				from := rapid.Uint64Range(first, last).Draw(r, "from")
				if err := l.DeleteSuffix(from); err != nil {
					r.Fatal(err)
				}
				last = from - 1
			},
			"delete the oldest": func(r *rapid.T) {
				if last < first {
					return
				}
				to := rapid.Uint64Range(first, last).Draw(r, "to")
				if err := l.DeletePrefix(to); err != nil {
					r.Fatal(err)
				}
				first = to + 1
			},
			"restart": func(r *rapid.T) {
				closed(t, l)
				torn := int64(0)
				if l, torn, err = reopened(t, dir, 500); err != nil || torn != 0 {
					r.Fatalf("%d bytes cut, %v", torn, err)
				}
			},
			"": func(r *rapid.T) {
				if last < first { // some may be left, or none
					return
				}
				oldest, _ := l.FirstIndex()
				if newest, _ := l.LastIndex(); newest != last || oldest > first {
					r.Fatalf("entries %d to %d, want %d to %d", oldest, newest, first, last)
				}
				for i := oldest; i <= last; i++ {
					var e raft.Log
					if err := l.GetLog(i, &e); err != nil {
						r.Fatal(err)
					}
					if want := entry(i, terms[i]); string(e.Data) != string(want.Data) || e.Index != i || e.Term != want.Term ||
						!e.AppendedAt.Equal(want.AppendedAt) {
						r.Fatalf("entry %d is %+v", i, e)
					}
				}
				if err := l.GetLog(last+1, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
					r.Fatalf("entry %d: %v", last+1, err)
				}
			},
		})
		closed(t, l)
	})
}

// Entries that are known to be committed are not deleted, not after a restart either.
func TestCommittedEntriesStay(t *testing.T) {
	dir := t.TempDir()
	l := opened(t, dir, 500)
	store(t, l, 1, 10, 1)
	l.SetCommitIndex(7)
	store(t, l, 11, 20, 1)
	closed(t, l)
	l = opened(t, dir, 500)
	defer l.Close()
	if err := l.DeleteSuffix(7); !errors.Is(err, ErrCommitted) {
		t.Errorf("deleting a committed entry: %v", err)
	}
	if err := l.DeleteSuffix(8); err != nil {
		t.Error(err)
	}
	if last, _ := l.LastIndex(); last != 7 || l.CommitIndex() != 7 {
		t.Errorf("%d is the last entry and %d committed, want 7", last, l.CommitIndex())
	}
}

// damaged writes a log of 20 entries, ten in each of two batches, then 10 more that were never
// synced, as a killed process leaves them, and changes the bytes of its only file.
func damaged(t *testing.T, change func(file []byte, at []int64) []byte) (file string, last uint64, err error) {
	t.Helper()
	dir := t.TempDir()
	l := opened(t, dir, 1<<20)
	store(t, l, 1, 10, 1)
	store(t, l, 11, 20, 1)
	s := l.segments[0]
	at := append([]int64(nil), s.offsets...)
	for i := uint64(21); i <= 30; i++ {
		e := entry(i, 1)
		if err := s.Append(appendEntryHeader(nil, e, 0), e.Data); err != nil {
			t.Fatal(err)
		}
		at = append(at, s.endOffset)
	}
	closed(t, l)
	path := filepath.Join(dir, "0000000001.log")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, change(b, at), 0o600); err != nil {
		t.Fatal(err)
	}
	l, _, err = reopened(t, dir, 1<<20)
	if err != nil {
		return path, 0, err
	}
	defer l.Close()
	last, err = l.LastIndex()
	return path, last, err
}

// What a crash can leave behind the newest synced entry is cut off; whatever else is wrong with a
// file is an error that names the file and the byte.
func TestTornTailsAndDamage(t *testing.T) {
	flip := func(i int64) func([]byte, []int64) []byte {
		return func(b []byte, at []int64) []byte {
			b[at[i]+30] ^= 4
			return b
		}
	}
	for _, c := range []struct {
		name   string
		change func(b []byte, at []int64) []byte
		last   uint64 // 0 for damage
		says   string
	}{
		{"nothing is wrong", func(b []byte, _ []int64) []byte { return b }, 30, ""},
		{"the last entry is short", func(b []byte, _ []int64) []byte { return b[:len(b)-1] }, 29, ""},
		{"garbage behind the last entry", func(b []byte, _ []int64) []byte { return append(b, strings.Repeat("garbage", 100)...) }, 30, ""},
		{"zeros behind the last entry", func(b []byte, _ []int64) []byte { return append(b, make([]byte, 5000)...) }, 30, ""},
		{"zeros in an unsynced entry, and whole ones behind it", func(b []byte, at []int64) []byte {
			clear(b[at[23]:at[25]])
			return b
		}, 23, ""},
		{"a flipped bit in an unsynced entry", flip(24), 24, ""},
		{"a flipped bit in the first batch", flip(4), 0, "record 5 at byte "},
		{"a flipped bit in the newest synced entry", flip(19), 0, "record 20 at byte "},
		{"a flipped length", func(b []byte, at []int64) []byte {
			b[at[4]+2] ^= 1
			return b
		}, 0, "record 5 at byte "},
		{"a hole in the middle", func(b []byte, at []int64) []byte {
			clear(b[at[3]:at[15]])
			return b
		}, 0, "record 4 at byte "},
		{"a flipped bit in the head", func(b []byte, _ []int64) []byte {
			b[17] ^= 1
			return b
		}, 0, "head"},
	} {
		t.Run(c.name, func(t *testing.T) {
			path, last, err := damaged(t, c.change)
			if last != c.last {
				t.Errorf("%d is the last entry, want %d: %v", last, c.last, err)
			}
			if c.last == 0 && (!errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), path) ||
				!strings.Contains(err.Error(), c.says)) {
				t.Errorf("%v, want damage at %s", err, c.says)
			}
		})
	}
}

// A file that a crash of the machine left before it was ever synced is none of the log, and the
// next file of that name replaces it.
func TestUnsyncedFilesAreReplaced(t *testing.T) {
	for name, left := range map[string][]byte{"empty": nil, "zeros": make([]byte, 10_000)} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			l := opened(t, dir, 500)
			store(t, l, 1, 20, 1) // more than a file takes
			closed(t, l)
			if err := os.WriteFile(filepath.Join(dir, "0000000021.log"), left, 0o600); err != nil {
				t.Fatal(err)
			}
			l = opened(t, dir, 500)
			store(t, l, 21, 30, 2)
			closed(t, l)
			l = opened(t, dir, 500)
			defer l.Close()
			if last, _ := l.LastIndex(); last != 30 || len(l.segments) != 2 {
				t.Errorf("%d is the last entry, in %d files", last, len(l.segments))
			}
		})
	}
}
