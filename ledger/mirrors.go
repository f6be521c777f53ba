package ledger

import (
	"slices"

	"weir/compress"
	"weir/vec"
)

// Mirrors stores the server's copies of the clients' error feedback estimates: one model-sized
// vector h for every client that has sent an update. The model accesses one mirror at a time.
type Mirrors[T vec.Float] interface {
	// Has reports whether the client has a mirror.
	Has(client uint32) bool
	// Get returns the client's mirror, creating it if necessary. The caller may modify the mirror
	// until the next call.
	Get(client uint32) *compress.Mirror[T]
	// Set stores a client's mirror.
	Set(client uint32, m *compress.Mirror[T])
}

// KeepMirrors replaces the default in-memory mirror store. Call it before the first update.
func (m *Model[T]) KeepMirrors(store Mirrors[T]) { m.mirrors = store }

// inMemoryMirrors is a Mirrors store that keeps all mirrors in memory, without a size limit.
type inMemoryMirrors[T vec.Float] struct {
	codec              *compress.Codec[T]
	mirrors            []*compress.Mirror[T]
	sharedWithSnapshot []bool // indexed by client: whether a snapshot shares the mirror
}

func (s *inMemoryMirrors[T]) Has(client uint32) bool {
	return int(client) < len(s.mirrors) && s.mirrors[client] != nil
}

func (s *inMemoryMirrors[T]) Get(client uint32) *compress.Mirror[T] {
	if !s.Has(client) {
		s.Set(client, s.codec.NewMirror())
	}
	if int(client) < len(s.sharedWithSnapshot) && s.sharedWithSnapshot[client] {
		s.sharedWithSnapshot[client] = false
		s.mirrors[client] = s.mirrors[client].Clone()
	}
	return s.mirrors[client]
}

func (s *inMemoryMirrors[T]) Set(client uint32, m *compress.Mirror[T]) {
	for int(client) >= len(s.mirrors) {
		s.mirrors = append(s.mirrors, nil)
	}
	s.mirrors[client] = m
}

// freeze returns a copy-on-write snapshot of the mirrors.
func (s *inMemoryMirrors[T]) freeze() *inMemoryMirrors[T] {
	s.sharedWithSnapshot = make([]bool, len(s.mirrors))
	for i := range s.sharedWithSnapshot {
		s.sharedWithSnapshot[i] = true
	}
	return &inMemoryMirrors[T]{codec: s.codec, mirrors: slices.Clone(s.mirrors)}
}
