package raftlog

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"weir/internal/atomicfile"
)

// ErrCommitted is wrapped by errors for overwriting entries that are known to be committed.
var ErrCommitted = errors.New("a committed entry would be overwritten")

// Log is raft's log store. Entries that are stored together share one sync. Old entries are deleted
// one segment file at a time.
type Log struct {
	dir           string
	knownFormats  Formats
	payloadFormat uint32        // payload format of new segments
	segmentBytes  int64         // size after which a new segment starts
	commitIndex   atomic.Uint64 // index of the newest entry known to be committed

	writeMu   sync.Mutex   // held while entries are stored or removed, including syncs
	headerBuf []byte       // reused buffer for the header of the entry being stored
	mu        sync.RWMutex // guards what readers see; not held during syncs
	segments  []*segment
}

// segment is one file of the log, with an index of its entries.
type segment struct {
	*File
	offsets []int64 // byte offset of each entry, followed by the end offset of the last entry
}

// newestIndex returns the index of the segment's newest entry, or firstIndex-1 if it is empty.
func (s *segment) newestIndex() uint64 { return s.firstIndex + uint64(len(s.offsets)) - 2 }

// OpenLog opens and verifies the log in dir, whose entries must have one of the known formats. A
// torn write at the end is truncated and reported to onTruncate. A new segment file starts after
// segmentBytes.
func OpenLog(dir string, known Formats, segmentBytes int64, onTruncate func(path string, bytes int64)) (*Log, error) {
	l := &Log{dir: dir, knownFormats: known, payloadFormat: known.Newest, segmentBytes: segmentBytes}
	paths, err := ListFiles(dir)
	if err != nil {
		return nil, err
	}
	var torn int64
	for _, path := range paths {
		if torn, err = l.openSegment(path); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	if len(l.segments) == 0 {
		return l, nil
	}
	s := l.segments[len(l.segments)-1]
	if torn > 0 { // only the last segment can be torn; trailing bytes in earlier ones are ignored
		onTruncate(s.path, torn)
	}
	if err := s.TruncateAndSync(); err != nil { // also syncs: raft acknowledges existing entries without storing them again
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func (l *Log) openSegment(path string) (torn int64, err error) {
	s := &segment{}
	f, tail, err := Open(path, l.knownFormats, func(r Record) error {
		s.offsets = append(s.offsets, r.offset)
		committed, err := decodeEntry(r.Payload, &raft.Log{})
		l.SetCommitIndex(committed)
		return err
	})
	if err != nil {
		return 0, err
	}
	s.File, s.offsets = f, append(s.offsets, tail.End)
	if last := l.lastIndexLocked(); len(l.segments) > 0 && f.firstIndex != last+1 {
		err := fmt.Errorf("%w: %s begins with entry %d, and the file before it ends with entry %d", ErrDamaged, path, f.firstIndex, last)
		return 0, errors.Join(err, f.Close())
	}
	l.segments = append(l.segments, s)
	return tail.Torn, nil
}

// SetFormat sets the payload format of new segments. The default is the newest known format.
func (l *Log) SetFormat(payloadFormat uint32) { l.payloadFormat = payloadFormat }

// lastIndexLocked returns the index of the newest entry, or 0 if there is none. The caller holds mu
// or writeMu, or has not shared the log with other goroutines yet.
func (l *Log) lastIndexLocked() uint64 {
	if len(l.segments) == 0 {
		return 0
	}
	return l.segments[len(l.segments)-1].newestIndex()
}

// FirstIndex returns the index of the oldest entry, or 0 if the log is empty.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.segments) == 0 || l.lastIndexLocked() < l.segments[0].firstIndex {
		return 0, nil
	}
	return l.segments[0].firstIndex, nil
}

// LastIndex returns the index of the newest entry, or 0 if the log is empty.
func (l *Log) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.segments) == 0 || l.lastIndexLocked() < l.segments[0].firstIndex {
		return 0, nil
	}
	return l.lastIndexLocked(), nil
}

// CommitIndex returns the index of the newest entry known to be committed.
func (l *Log) CommitIndex() uint64 { return l.commitIndex.Load() }

// SetCommitIndex records that the entries up to index are committed. This commit index is persisted
// with every entry that is stored afterwards.
func (l *Log) SetCommitIndex(index uint64) {
	for {
		known := l.commitIndex.Load()
		if index <= known || l.commitIndex.CompareAndSwap(known, index) {
			return
		}
	}
}

// GetLog reads an entry.
func (l *Log) GetLog(index uint64, into *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, s := range slices.Backward(l.segments) {
		if index > s.newestIndex() {
			break
		}
		if index >= s.firstIndex {
			return s.readEntry(index, into)
		}
	}
	return raft.ErrLogNotFound
}

func (s *segment) readEntry(index uint64, into *raft.Log) error {
	i := index - s.firstIndex
	size := s.offsets[i+1] - s.offsets[i]
	r, err := readRecord(io.NewSectionReader(s.file, s.offsets[i], size), s.checksumSeed, size, index)
	if err == nil && r.Index == 0 {
		err = fmt.Errorf("%w: %s: entry %d at byte %d is corrupt", ErrDamaged, s.path, index, s.offsets[i])
	}
	if err != nil {
		return err
	}
	into.Index = index
	_, err = decodeEntry(r.Payload, into)
	return err
}

// StoreLogs appends and syncs entries. On an error the log is unchanged.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	s, err := l.segmentForAppend(entries[0].Index)
	if err != nil {
		return err
	}
	last, end, offsets := s.lastIndex, s.endOffset, s.offsets
	for _, e := range entries {
		if e.Index != s.lastIndex+1 {
			err = fmt.Errorf("raftlog: entry %d does not follow entry %d", e.Index, s.lastIndex)
			break
		}
		l.headerBuf = appendEntryHeader(l.headerBuf[:0], e, l.CommitIndex())
		if err = s.Append(l.headerBuf, e.Extensions, e.Data); err != nil {
			break
		}
		offsets = append(offsets, s.endOffset)
	}
	if err == nil {
		err = s.Sync()
	}
	if err != nil {
		s.discardRecordsAfter(last, end)
		return err
	}
	l.mu.Lock()
	s.offsets = offsets
	l.mu.Unlock()
	return nil
}

// segmentForAppend returns the segment for the next entry, and starts a new segment if the last one
// is full. The caller holds writeMu.
func (l *Log) segmentForAppend(next uint64) (*segment, error) {
	if n := len(l.segments); n > 0 {
		if s := l.segments[n-1]; s.endOffset < l.segmentBytes || s.lastIndex < s.firstIndex {
			return s, nil
		}
		next = l.lastIndexLocked() + 1
	}
	f, err := Create(l.dir, next, l.payloadFormat)
	if err != nil {
		return nil, err
	}
	s := &segment{File: f, offsets: []int64{f.endOffset}}
	l.mu.Lock()
	l.segments = append(l.segments, s)
	l.mu.Unlock()
	return s, nil
}

// DeletePrefix deletes the segments that contain only entries up to the index last.
func (l *Log) DeletePrefix(last uint64) error {
	l.writeMu.Lock()
	l.mu.Lock()
	n := 0
	for n < len(l.segments) && l.segments[n].newestIndex() <= last {
		n++
	}
	obsolete := l.segments[:n]
	l.segments = slices.Clone(l.segments[n:])
	l.mu.Unlock()
	l.writeMu.Unlock()
	for _, s := range obsolete { // oldest first, so that a crash leaves no gap in the log
		if err := s.recycleOrRemove(); err != nil {
			return err
		}
	}
	return atomicfile.SyncDir(l.dir)
}

// DeleteSuffix deletes the entries from the index first on. It returns ErrCommitted if any of them
// is known to be committed.
func (l *Log) DeleteSuffix(first uint64) error {
	if committed := l.CommitIndex(); first <= committed {
		return fmt.Errorf("%w: cannot delete entry %d, since entries up to %d are committed", ErrCommitted, first, committed)
	}
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	for len(l.segments) > 0 { // newest first, so that a crash leaves no gap in the log
		s := l.segments[len(l.segments)-1]
		if s.firstIndex < first {
			keep := min(first-s.firstIndex+1, uint64(len(s.offsets)))
			l.mu.Lock()
			s.offsets = slices.Clone(s.offsets[:keep])
			l.mu.Unlock()
			s.discardRecordsAfter(s.newestIndex(), s.offsets[keep-1])
			return s.TruncateAndSync()
		}
		l.mu.Lock()
		l.segments = l.segments[:len(l.segments)-1]
		l.mu.Unlock()
		if err := errors.Join(s.remove(), atomicfile.SyncDir(l.dir)); err != nil {
			return err
		}
	}
	return nil
}

// Close closes the log.
func (l *Log) Close() error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	var err error
	for _, s := range l.segments {
		err = errors.Join(err, s.Close())
	}
	l.segments = nil
	return err
}
