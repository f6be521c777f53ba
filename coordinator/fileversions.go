package coordinator

import (
	"errors"
	"os"
	"sync"

	"weir/ledger"
	"weir/vec"
)

// fileVersions is the versionStore of a node that spills (spill.go). Its downloads are in
// spilleddownloads.go.
type fileVersions[T vec.Float] struct {
	n      *node[T]
	deltas deltaFiles // guarded by node.mu

	mu    sync.RWMutex                    // lock order: after node.mu
	files map[*ledger.Version[T]]*os.File // the versions that a commit has replaced while they were held
}

func (s *fileVersions[T]) reset(model *ledger.Model[T], newest uint64) {
	s.deltas = deltaFiles{newestVersion: newest}
	model.StoreHeldVersions(s)
}

func (s *fileVersions[T]) addDelta(model *ledger.Model[T], newest uint64) error {
	return s.deltas.add(s.n.cfg.Dir, newest, model.Delta(), model.Dense())
}

// readParameters returns a copy, because a commit may reuse the version's vector.
func (s *fileVersions[T]) readParameters(v *ledger.Version[T]) ([]T, error) {
	x := make([]T, s.n.statusView.Load().problem.Dim)
	return x, s.readValues(v, x, 0)
}

// SaveVersion implements ledger.VersionStore. The caller holds node.mu.
func (s *fileVersions[T]) SaveVersion(v *ledger.Version[T]) bool {
	n := s.n
	if n.vectorReaders.count > 0 {
		return false
	}
	f, err := createSpillFile(n.cfg.Dir)
	if err != nil {
		n.failOnSpillError(err)
		return false
	}
	if err := vec.Write(f, v.X); err != nil {
		n.failOnSpillError(errors.Join(err, f.Close()))
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files == nil {
		s.files = map[*ledger.Version[T]]*os.File{}
	}
	s.files[v] = f
	return true
}

// DeleteVersion implements ledger.VersionStore.
func (s *fileVersions[T]) DeleteVersion(v *ledger.Version[T]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.files[v]; f != nil {
		_ = f.Close() // the content is no longer needed
		delete(s.files, v)
	}
}

// has reports whether a held version is in a file.
func (s *fileVersions[T]) has(v *ledger.Version[T]) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.files[v] != nil
}

// readBytes fills dst with the little-endian parameters of a held version, from a byte offset on.
func (s *fileVersions[T]) readBytes(v *ledger.Version[T], dst []byte, offset int) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if f := s.files[v]; f != nil {
		_, err := f.ReadAt(dst, int64(offset))
		return err
	}
	copyParameterBytes(dst, v.X, offset)
	return nil
}

// readValues fills dst with the parameters of a held version, from coordinate lo on.
func (s *fileVersions[T]) readValues(v *ledger.Version[T], dst []T, lo int) error {
	var chunk [32 << 10]byte
	for width := vec.Size[T](); len(dst) > 0; {
		count := min(len(dst), len(chunk)/width)
		if err := s.readBytes(v, chunk[:count*width], lo*width); err != nil {
			return err
		}
		vec.Read(dst[:count], chunk[:count*width])
		dst, lo = dst[count:], lo+count
	}
	return nil
}
