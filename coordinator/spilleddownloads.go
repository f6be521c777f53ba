package coordinator

import (
	"errors"
	"slices"

	"weir/compress"
	"weir/ledger"
	"weir/protocol"
	"weir/vec"
)

// A node that spills (spill.go) keeps no encoded download in memory. It encodes each piece of a
// full model from the version itself, and reads deltas from files. Other nodes serve large models
// in the same way (heldversions.go).

// downloadSource produces the bytes of a download on request. The caller of its methods must hold
// downloadCache.mu, and must not hold node.mu.
type downloadSource interface {
	// read fills dst with the bytes from offset on, which must exist.
	read(dst []byte, offset int) error
	// pause says that no worker is downloading now.
	pause()
	// close frees what the source holds.
	close()
}

var errVersionReplaced = errors.New("the node no longer has this version")

// versionReader reads the parameters of held versions.
type versionReader[T vec.Float] interface {
	// readBytes fills dst with the little-endian parameters from a byte offset on.
	readBytes(v *ledger.Version[T], dst []byte, offset int) error
	// viewValues returns the parameters lo to hi, for which it may use *buffer.
	viewValues(v *ledger.Version[T], lo, hi int, buffer *[]T) ([]T, error)
	// isFreeToHold reports whether holding v any longer costs no further work.
	isFreeToHold(v *ledger.Version[T]) bool
}

func (s *fileVersions[T]) viewValues(v *ledger.Version[T], lo, hi int, buffer *[]T) ([]T, error) {
	*buffer = slices.Grow((*buffer)[:0], hi-lo)[:hi-lo]
	return *buffer, s.readValues(v, *buffer, lo)
}

func (s *fileVersions[T]) isFreeToHold(v *ledger.Version[T]) bool { return s.has(v) }

// versionEncoder is the downloadSource of a full model. On a node that spills, it holds its version
// only while workers download it, so that a later commit need not write the version to a file.
type versionEncoder[T vec.Float] struct {
	n         *node[T]
	store     versionReader[T]
	number    uint64
	model     *ledger.Model[T]   // the model that version belongs to
	version   *ledger.Version[T] // nil while the version is not held
	codec     *compress.Codec[T]
	frameEnds []int
	headers   [][compress.HeaderSize]byte // of every frame; they contain the checksums

	values       []T    // buffer for one frame's values
	frame        []byte // the frame that was encoded last
	framePlusOne int    // 1 + the index of that frame; 0 if there is none
}

func (s *fileVersions[T]) openModel(number uint64) *cachedDownload { return s.n.openEncoder(s, number) }

// openEncoder is a versionStore's openModel without an encoded copy of the model.
func (n *node[T]) openEncoder(store versionReader[T], number uint64) *cachedDownload {
	e := &versionEncoder[T]{n: n, store: store, number: number}
	if e.holdVersion() != nil {
		return nil
	}
	if e.indexFrames() != nil {
		e.close()
		return nil
	}
	return n.downloads.addSourceLocked(protocol.Part{Version: number, Whole: true}, e, e.frameEnds, e.model.Dense())
}

// indexFrames encodes every frame once, to find its size and its header.
func (e *versionEncoder[T]) indexFrames() (err error) {
	if e.codec, err = compress.NewWhole[T](e.model.Codec().Dim()); err != nil {
		return err
	}
	for i := range e.codec.Fragments() {
		if err := e.encodeFrame(i); err != nil {
			return err
		}
		e.frameEnds, e.headers = appendFrameEnds(e.frameEnds, e.frame), append(e.headers, [compress.HeaderSize]byte(e.frame))
	}
	return nil
}

func (e *versionEncoder[T]) holdVersion() error {
	if e.version != nil {
		return nil
	}
	e.n.mu.Lock()
	defer e.n.mu.Unlock()
	v := e.n.findVersionLocked(e.number)
	if v == nil {
		return errVersionReplaced
	}
	e.model, e.version = e.n.state.Model, e.n.state.Model.Hold(v)
	return nil
}

func (e *versionEncoder[T]) encodeFrame(i int) error {
	if e.framePlusOne == i+1 {
		return nil
	}
	lo, hi := e.codec.Bounds(i)
	e.framePlusOne = 0
	values, err := e.store.viewValues(e.version, lo, hi, &e.values)
	if err == nil {
		e.frame, err = e.codec.AppendWholeFrame(e.frame[:0], e.number, i, values)
	}
	if err == nil {
		e.framePlusOne = i + 1
	}
	return err
}

func (e *versionEncoder[T]) read(dst []byte, offset int) error {
	if err := e.holdVersion(); err != nil {
		return err
	}
	for i, _ := slices.BinarySearch(e.frameEnds, offset+1); len(dst) > 0; i++ {
		count := min(len(dst), e.frameEnds[i]-offset)
		if err := e.readFromFrame(dst[:count], i, offset-frameStart(e.frameEnds, i)); err != nil {
			return err
		}
		dst, offset = dst[count:], offset+count
	}
	return nil
}

// readFromFrame fills dst from an offset in frame i. Only a sparse frame has to be encoded again:
// the payload of a dense frame is a range of the version.
func (e *versionEncoder[T]) readFromFrame(dst []byte, i, offset int) error {
	lo, hi := e.codec.Bounds(i)
	if e.frameEnds[i]-frameStart(e.frameEnds, i) != compress.HeaderSize+(hi-lo)*vec.Size[T]() {
		err := e.encodeFrame(i)
		if err == nil {
			copy(dst, e.frame[offset:])
		}
		return err
	}
	if offset < compress.HeaderSize {
		dst, offset = dst[copy(dst, e.headers[i][offset:]):], compress.HeaderSize
	}
	return e.store.readBytes(e.version, dst, lo*vec.Size[T]()+offset-compress.HeaderSize)
}

// pause keeps a version that is already in a file, in case a worker has lost its last piece.
func (e *versionEncoder[T]) pause() {
	if e.version != nil && !e.store.isFreeToHold(e.version) {
		e.close()
	}
}

func (e *versionEncoder[T]) close() {
	if e.version != nil {
		e.n.mu.Lock()
		defer e.n.mu.Unlock()
		e.model.Release(e.version)
		e.model, e.version = nil, nil
	}
}

// spooledDeltas is the downloadSource of the deltas of consecutive versions. Downloads share the
// files with deltaFiles, so only the garbage collector closes them.
type spooledDeltas []*spool

func (d spooledDeltas) read(dst []byte, offset int) error {
	for _, s := range d {
		if count := min(len(dst), s.size()-offset); count > 0 {
			if _, err := s.file.ReadAt(dst[:count], int64(offset)); err != nil {
				return err
			}
			dst = dst[count:]
		}
		offset = max(0, offset-s.size())
	}
	return nil
}

func (spooledDeltas) pause() {}
func (spooledDeltas) close() {}

// deltaFiles is the deltaRing of a node that spills. It is guarded by node.mu.
type deltaFiles struct {
	deltas        spooledDeltas
	newestVersion uint64 // version that the last delta leads to
}

const maxDeltaFiles = 128

// add stores the delta that leads to version, and drops the oldest deltas beyond maxBytes. An empty
// delta drops them all.
func (d *deltaFiles) add(dir string, version uint64, frames []byte, maxBytes int) error {
	if len(frames) == 0 || version != d.newestVersion+1 {
		d.deltas = nil
	}
	if d.newestVersion = version; len(frames) == 0 {
		return nil
	}
	s, err := newSpool(dir)
	if err == nil {
		err = s.appendFrames(frames)
	}
	if err != nil {
		d.deltas = nil
		return err
	}
	d.deltas = append(d.deltas, s)
	kept := 0
	for _, s := range slices.Backward(d.deltas) {
		if maxBytes -= s.size(); maxBytes < 0 || kept == maxDeltaFiles {
			break
		}
		kept++
	}
	d.deltas = slices.Delete(d.deltas, 0, len(d.deltas)-kept)
	return nil
}

// deltasBetween is like deltaRing.deltasBetween.
func (d *deltaFiles) deltasBetween(held, to uint64) (deltas spooledDeltas, ok bool) {
	oldestBase := d.newestVersion - uint64(len(d.deltas))
	if held < oldestBase || to < held || to > d.newestVersion {
		return nil, false
	}
	return slices.Clone(d.deltas[held-oldestBase : to-oldestBase]), true
}

func (s *fileVersions[T]) openDeltas(p protocol.Part, _, modelBytes int) *cachedDownload {
	n := s.n
	n.mu.Lock()
	deltas, ok := s.deltas.deltasBetween(p.Have-1, p.Version)
	n.mu.Unlock()
	if !ok {
		return nil
	}
	var frameEnds []int
	for _, d := range deltas {
		start := frameStart(frameEnds, len(frameEnds))
		for _, end := range d.frameEnds {
			frameEnds = append(frameEnds, start+end)
		}
	}
	return n.downloads.addSourceLocked(p, deltas, frameEnds, modelBytes)
}
