// Package spill is an LRU cache for per-client vectors that spills to disk: the most recently used
// values stay in a bounded amount of memory, and the others go to a temporary file.
package spill

import (
	"container/list"
	"fmt"
	"os"
	"slices"
)

// Value is a client's state: a *compress.Memory, or the server's *compress.Mirror of it.
type Value interface {
	Append(dst []byte) []byte // appends the encoded value
	Size() int                // encoded size in bytes, which approximates the size in memory
}

// Config has the settings of a Store.
type Config struct {
	Budget int64       // memory limit in bytes; the most recently used value always stays in memory
	Dir    string      // directory of the spill file; empty means the system's temporary directory
	Warn   func(error) // called whenever a value cannot be written to the file
}

// Store holds one value per client. A value that cannot be written to disk stays in memory, even
// over budget, so a full disk loses nothing.
//
// A Store of mirrors is a ledger.Mirrors.
type Store[V Value] struct {
	config      Config
	newValue    func() V
	decodeValue func([]byte) (V, error)

	lru           *list.List // entries in memory, most recently used first
	cachedEntries map[uint32]*list.Element
	usedBytes     int64 // total size of the values in memory

	file        *os.File // nil until a value is written
	fileExtents map[uint32]extent
	fileSize    int64  // offset at which the next extent is allocated
	buffer      []byte // scratch space for one encoded value
}

type entry[V Value] struct {
	client uint32
	value  V
	size   int64
}

// extent is the region of the spill file that is reserved for a client.
type extent struct {
	offset           int64
	length, capacity int // size of the value, 0 if it is not in the file; reserved size (both in bytes)
}

// New returns an empty store. Fresh makes the value of a new client, and restore decodes one.
func New[V Value](config Config, fresh func() V, restore func([]byte) (V, error)) *Store[V] {
	return &Store[V]{
		config: config, newValue: fresh, decodeValue: restore,
		lru: list.New(), cachedEntries: map[uint32]*list.Element{}, fileExtents: map[uint32]extent{},
	}
}

// Has reports whether the client has a value.
func (s *Store[V]) Has(client uint32) bool {
	return s.cachedEntries[client] != nil || s.fileExtents[client].length > 0
}

// Get returns the client's value, or a new one if it has none. The caller may modify the value,
// but not its size, until the next call to the Store.
func (s *Store[V]) Get(client uint32) V {
	if e := s.cachedEntries[client]; e != nil {
		s.lru.MoveToFront(e)
		return e.Value.(entry[V]).value
	}
	v := s.Take(client)
	s.Set(client, v)
	return v
}

// Take removes and returns the client's value, or a new one if it has none. The caller may modify
// the value, and stores it again with Set.
//
// Take panics if the value cannot be read back, since that part of the state is gone.
func (s *Store[V]) Take(client uint32) V {
	if e := s.cachedEntries[client]; e != nil {
		s.remove(e)
		return e.Value.(entry[V]).value
	}
	at := s.fileExtents[client]
	if at.length == 0 {
		return s.newValue()
	}
	s.buffer = s.readExtent(s.buffer[:0], at)
	v, err := s.decodeValue(s.buffer)
	if err != nil {
		panic(fmt.Errorf("the vectors of client %d in %s are damaged: %w", client, s.file.Name(), err))
	}
	at.length = 0
	s.fileExtents[client] = at
	return v
}

// Set stores a client's value.
func (s *Store[V]) Set(client uint32, v V) {
	if e := s.cachedEntries[client]; e != nil {
		s.remove(e)
	}
	if at := s.fileExtents[client]; at.length > 0 {
		at.length = 0
		s.fileExtents[client] = at
	}
	size := int64(v.Size())
	s.cachedEntries[client] = s.lru.PushFront(entry[V]{client, v, size})
	s.usedBytes += size
	for s.usedBytes > s.config.Budget && s.lru.Len() > 1 {
		if err := s.evict(); err != nil {
			s.config.Warn(err)
			return
		}
	}
}

func (s *Store[V]) remove(e *list.Element) {
	old := s.lru.Remove(e).(entry[V])
	delete(s.cachedEntries, old.client)
	s.usedBytes -= old.size
}

// evict moves the least recently used value to the file.
func (s *Store[V]) evict() error {
	if s.file == nil {
		file, err := os.CreateTemp(s.config.Dir, ".weir-vectors-*")
		if err != nil {
			return err
		}
		os.Remove(file.Name()) //nolint:errcheck // unlink early where possible, so a killed process leaves no file
		s.file = file
	}
	e := s.lru.Back()
	old := e.Value.(entry[V])
	s.buffer = old.value.Append(s.buffer[:0])
	at := s.fileExtents[old.client]
	if at.length = len(s.buffer); at.length > at.capacity {
		at.offset, at.capacity = s.fileSize, at.length
	}
	if _, err := s.file.WriteAt(s.buffer, at.offset); err != nil {
		return err
	}
	s.fileSize = max(s.fileSize, at.offset+int64(at.capacity))
	s.fileExtents[old.client] = at
	s.remove(e)
	return nil
}

// Append appends a client's encoded value to dst. A value in the file stays there.
func (s *Store[V]) Append(dst []byte, client uint32) []byte {
	if at := s.fileExtents[client]; at.length > 0 {
		return s.readExtent(dst, at)
	}
	return s.Get(client).Append(dst)
}

// readExtent appends a region of the spill file to dst.
func (s *Store[V]) readExtent(dst []byte, at extent) []byte {
	n := len(dst)
	dst = slices.Grow(dst, at.length)[:n+at.length]
	if _, err := s.file.ReadAt(dst[n:], at.offset); err != nil {
		panic(fmt.Errorf("reading client vectors from the spill file: %w", err))
	}
	return dst
}

// Close removes the file.
func (s *Store[V]) Close() {
	if s.file != nil {
		s.file.Close()
		os.Remove(s.file.Name()) //nolint:errcheck // a temporary file
	}
}
