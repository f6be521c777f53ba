package worker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/protocol"
	"weir/vec"
)

// A client's state file holds its state as of its last round, little-endian:
//
//	magic "weir client", format version, the run's configuration (length in 4 bytes, YAML)
//	client (4 bytes), settled (8), the newest version that was heard of (8), its proof (length in 1, bytes)
//	updates (1), each: seq (8), base (8), report's JSON (length in 4, bytes), frames (length in 4, bytes)
//	    frames of 4 GiB or more have the length 0xFFFFFFFF, followed by the length in 8 bytes
//	what the next round needs (length in 8, bytes)
//	memory as Memory.Append appends it (to the end)
//	CRC-32C of all before it (4)
const (
	stateMagic         = "weir client"
	stateFormatVersion = 3
)

// ErrState is returned by Run for saved state that is corrupt or belongs to another run.
var ErrState = errors.New("worker: cannot use the saved client state")

// savedClient is the content of a client's state file.
type savedClient[T vec.Float] struct {
	client.Client[T]   // only Over, Pending, Memory and State are saved
	newestKnownVersion protocol.Newest
}

func statePath(dir string, client uint32) string {
	return filepath.Join(dir, fmt.Sprintf("client-%d.state", client))
}

// writeTo serialises the client's state. Frames and feedback memory are large, so they are streamed
// without a copy, and checksummed while writing still has them in the CPU cache.
func (s *savedClient[T]) writeTo(file io.Writer, configYAML string, client uint32) error {
	le := binary.LittleEndian
	head := append([]byte(stateMagic), stateFormatVersion)
	head = le.AppendUint32(head, uint32(len(configYAML)))
	head = append(head, configYAML...)
	head = le.AppendUint32(head, client)
	head = le.AppendUint64(head, s.Over)
	head = le.AppendUint64(head, s.newestKnownVersion.Version)
	head = append(append(head, byte(len(s.newestKnownVersion.Proof))), s.newestKnownVersion.Proof...)
	head = append(head, byte(len(s.Pending)))
	sum := crc32.New(castagnoli)
	w := io.MultiWriter(file, sum)
	for _, u := range s.Pending {
		report := protocol.Encode(u.Report)
		head = le.AppendUint64(head, u.Seq)
		head = le.AppendUint64(head, u.Base)
		head = append(le.AppendUint32(head, uint32(len(report))), report...)
		head = appendFramesLength(head, uint64(len(u.Frames)))
		for _, piece := range append([][]byte{head}, u.Split()...) {
			if _, err := w.Write(piece); err != nil {
				return err
			}
		}
		head = head[:0]
	}
	_, err := w.Write(append(le.AppendUint64(head, uint64(len(s.State))), s.State...))
	if err == nil {
		err = s.Memory.Write(w)
	}
	if err == nil {
		_, err = file.Write(le.AppendUint32(nil, sum.Sum32()))
	}
	return err
}

// appendFramesLength appends the length of an update's frames. It takes four bytes, and eight more from 4 GiB on.
func appendFramesLength(dst []byte, length uint64) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(min(length, math.MaxUint32)))
	if length >= math.MaxUint32 {
		dst = binary.LittleEndian.AppendUint64(dst, length)
	}
	return dst
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ReadClientState reads a client's state file, for audits that add its pending updates and residual to
// what was committed. It returns nil if there is no file.
func ReadClientState[T vec.Float](cfg Config, codec *compress.Codec[T], id uint32) (*client.Client[T], error) {
	s, err := loadState(codec, cfg.Dir, string(cfg.Run.Shared()), id)
	if s == nil {
		return nil, err
	}
	return &s.Client, nil
}

// loadState reads a client's state file, and returns nil if there is none.
func loadState[T vec.Float](codec *compress.Codec[T], dir, configYAML string, client uint32) (*savedClient[T], error) {
	path := statePath(dir, client)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil //nolint:nilnil // a new client has no file
	}
	if err != nil {
		return nil, err
	}
	s, err := parseState(codec, b, configYAML, client)
	if err != nil {
		return nil, addStateAdvice(path, err)
	}
	return s, nil
}

var (
	errOtherRun = errors.New("the file belongs to another run, or to this run with a different config")
	errCorrupt  = errors.New("the file is corrupt")
)

// addStateAdvice adds a next step to the error about a state file. Only a corrupt file may be
// removed: an intact one holds work that another build or config can still deliver.
func addStateAdvice(path string, err error) error {
	advice := "the file is intact: start the worker with the data, the trainer and the build that wrote it"
	switch {
	case errors.Is(err, errOtherRun):
		advice = "correct the config, or give a new run its own name or --dir"
	case errors.Is(err, errCorrupt):
		advice = "restore the file from a backup, or remove it: the client then starts afresh and loses its unsent updates"
	}
	mismatch := &mismatchError{err: fmt.Errorf("%w: %s: %w: %s", ErrState, path, err, advice)}
	if cause := (*mismatchError)(nil); errors.As(err, &cause) {
		mismatch.config = cause.config
	}
	return mismatch
}

func parseState[T vec.Float](codec *compress.Codec[T], b []byte, configYAML string, id uint32) (*savedClient[T], error) {
	le := binary.LittleEndian
	if len(b) < len(stateMagic)+1 || string(b[:len(stateMagic)]) != stateMagic {
		return nil, fmt.Errorf("%w: it lacks the header of a client state file", errCorrupt)
	}
	// The checksum is computed as if the file had this build's format. If it matches although the
	// format number differs, that number is corrupt. If neither matches, another build wrote the
	// file.
	header, body := append([]byte(stateMagic), stateFormatVersion), len(b)-4
	matches := body >= len(header) &&
		le.Uint32(b[body:]) == crc32.Update(crc32.Checksum(header, castagnoli), castagnoli, b[len(header):body])
	switch format := b[len(stateMagic)]; {
	case format != stateFormatVersion && !matches:
		return nil, fmt.Errorf("the file has format %d, but this build uses format %d", format, stateFormatVersion)
	case format != stateFormatVersion || !matches:
		return nil, fmt.Errorf("%w: checksum mismatch", errCorrupt)
	}
	r := stateReader{rest: b[len(stateMagic)+1 : body]}
	stored := r.readBytes(int(r.uint32()))
	if differs := config.DifferencesExceptStop(stored, []byte(configYAML)); len(differs) > 0 {
		return nil, &mismatchError{err: fmt.Errorf("%w: %s", errOtherRun, differs[0]), config: stored}
	}
	if other := r.uint32(); other != id {
		return nil, fmt.Errorf("the file belongs to client %d", other)
	}
	s := &savedClient[T]{Client: client.Client[T]{Codec: codec, Over: r.uint64()}, newestKnownVersion: protocol.Newest{Version: r.uint64()}}
	s.newestKnownVersion.Proof = string(r.readBytes(int(r.byte())))
	for range r.byte() {
		u := &client.Update{Seq: r.uint64(), Base: r.uint64()}
		if err := protocol.Decode(r.readBytes(int(r.uint32())), &u.Report); err != nil {
			return nil, err
		}
		if u.Frames = r.readBytes(int(r.framesLength())); u.Report.Void == 0 {
			check := codec.Check
			if compress.IsMasked(u.Frames) {
				check = codec.CheckMasked
			}
			if _, err := check(u.Frames); err != nil {
				return nil, err
			}
		}
		s.Made(u)
	}
	s.State = slices.Clone(r.readBytes(int(r.uint64()))) // a copy, so that the file's buffer can be freed
	var err error
	if s.Memory, err = codec.RestoreMemory(r.rest); len(r.rest) > len(b)/4 { // the frames must not keep a second copy of the memory alive
		for _, u := range s.Pending {
			u.Frames = slices.Clone(u.Frames)
		}
	}
	return s, err
}

// stateReader decodes little-endian values, and yields zeros past the end of its verified input.
type stateReader struct{ rest []byte }

func (r *stateReader) readBytes(n int) []byte {
	n = max(0, min(n, len(r.rest)))
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *stateReader) readUint(size int) (v uint64) {
	for i, b := range r.readBytes(size) {
		v |= uint64(b) << (8 * i)
	}
	return v
}

func (r *stateReader) byte() uint8    { return uint8(r.readUint(1)) }
func (r *stateReader) uint32() uint32 { return uint32(r.readUint(4)) }
func (r *stateReader) uint64() uint64 { return r.readUint(8) }

// framesLength reads what appendFramesLength has written.
func (r *stateReader) framesLength() uint64 {
	if length := r.uint32(); length < math.MaxUint32 {
		return uint64(length)
	}
	return r.uint64()
}

// minUncachedStateBytes is the size from which a state file bypasses the page cache. A smaller file
// is cheap to cache, and its round should not wait for the disk.
const minUncachedStateBytes = 32 << 20

// save replaces a client's state file atomically.
func (s *savedClient[T]) save(dir, configYAML string, client uint32) error {
	write, bytes := atomicfile.WriteNoSync, s.Memory.Size()
	for _, u := range s.Pending {
		bytes += len(u.Frames)
	}
	if bytes >= minUncachedStateBytes {
		write = atomicfile.WriteUncached
	}
	return write(statePath(dir, client), func(w io.Writer) error { return s.writeTo(w, configYAML, client) })
}
