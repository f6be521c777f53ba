package worker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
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

// A client's file holds its state as of its last round, little-endian:
//
//	magic "weir client", format version, the run's configuration (length in 4 bytes, YAML)
//	client (4 bytes), settled (8), the newest version that was heard of (8), its proof (length in 1, bytes)
//	updates (1), each: seq (8), base (8), report's JSON (length in 4, bytes), frames (length in 4, bytes)
//	what the next round needs (length in 8, bytes)
//	memory as Memory.Append appends it (to the end)
//	CRC-32C of all before it (4)
const (
	stateMagic   = "weir client"
	stateVersion = 3
)

// ErrState is returned by Run for a client's file that is damaged or belongs to another run.
var ErrState = errors.New("worker: state on disk does not fit")

// saved is the content of a client's file.
type saved[T vec.Float] struct {
	client.Client[T] // Over, Pending, Memory and State
	newest           protocol.Newest
}

func statePath(dir string, client uint32) string {
	return filepath.Join(dir, fmt.Sprintf("client-%d.state", client))
}

// write writes a client's file. Frames and memories are long, so they are not gathered first. They
// are written while their checksum has them in the cache.
func (s *saved[T]) write(file io.Writer, run string, client uint32) error {
	le := binary.LittleEndian
	head := append([]byte(stateMagic), stateVersion)
	head = le.AppendUint32(head, uint32(len(run)))
	head = append(head, run...)
	head = le.AppendUint32(head, client)
	head = le.AppendUint64(head, s.Over)
	head = le.AppendUint64(head, s.newest.Version)
	head = append(append(head, byte(len(s.newest.Proof))), s.newest.Proof...)
	head = append(head, byte(len(s.Pending)))
	sum := crc32.New(castagnoli)
	w := io.MultiWriter(sum, file)
	for _, u := range s.Pending {
		report := protocol.Encode(u.Report)
		head = le.AppendUint64(head, u.Seq)
		head = le.AppendUint64(head, u.Base)
		head = append(le.AppendUint32(head, uint32(len(report))), report...)
		head = le.AppendUint32(head, uint32(len(u.Frames)))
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

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ReadClient reads a client's file, for audits that add what it holds to what was committed. It
// returns nil if there is none.
func ReadClient[T vec.Float](cfg Config, codec *compress.Codec[T], id uint32) (*client.Client[T], error) {
	s, err := loadState(codec, cfg.Dir, string(cfg.Run.Shared()), id)
	if s == nil {
		return nil, err
	}
	return &s.Client, nil
}

// loadState reads a client's file, and returns nil if there is none.
func loadState[T vec.Float](codec *compress.Codec[T], dir, run string, client uint32) (*saved[T], error) {
	path := statePath(dir, client)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil //nolint:nilnil // a client that is new here
	}
	if err != nil {
		return nil, err
	}
	s, err := parseState(codec, b, run, client)
	if err != nil {
		return nil, adviseOnState(path, err)
	}
	return s, nil
}

var (
	errOtherRun = errors.New("it is of another run, or of this one with another config")
	errDamaged  = errors.New("it is damaged")
)

// adviseOnState adds the next step to the error of a client's file. Only a damaged file may be
// removed: an intact one holds work that another build or config can still deliver.
func adviseOnState(path string, err error) error {
	advice := "the file is intact: start the worker with the data, the trainer and the build that wrote it"
	switch {
	case errors.Is(err, errOtherRun):
		advice = "correct the config; for a new run, give it a name or --dir of its own"
	case errors.Is(err, errDamaged):
		advice = "bring the file back from a copy, or remove it: the client then begins anew, and what it had not sent is lost"
	}
	mismatch := &mismatchError{err: fmt.Errorf("%w: %s: %w: %s", ErrState, path, err, advice)}
	if cause := (*mismatchError)(nil); errors.As(err, &cause) {
		mismatch.config = cause.config
	}
	return mismatch
}

func parseState[T vec.Float](codec *compress.Codec[T], b []byte, run string, id uint32) (*saved[T], error) {
	le := binary.LittleEndian
	if len(b) < len(stateMagic)+1 || string(b[:len(stateMagic)]) != stateMagic {
		return nil, fmt.Errorf("%w: it is no client's state", errDamaged)
	}
	// The checksum is computed as if the file had this build's format. If it matches although the
	// format number differs, that number is damaged. If neither matches, another build wrote the file.
	header, body := append([]byte(stateMagic), stateVersion), len(b)-4
	matches := body >= len(header) &&
		le.Uint32(b[body:]) == crc32.Update(crc32.Checksum(header, castagnoli), castagnoli, b[len(header):body])
	switch format := b[len(stateMagic)]; {
	case format != stateVersion && !matches:
		return nil, fmt.Errorf("its format is %d, this build writes %d", format, stateVersion)
	case format != stateVersion || !matches:
		return nil, fmt.Errorf("%w: its checksum is wrong", errDamaged)
	}
	r := stateReader{rest: b[len(stateMagic)+1 : body]}
	stored := r.take(int(r.uint32()))
	if differs := config.DifferencesExceptStop(stored, []byte(run)); len(differs) > 0 {
		return nil, &mismatchError{err: fmt.Errorf("%w: %s", errOtherRun, differs[0]), config: stored}
	}
	if other := r.uint32(); other != id {
		return nil, fmt.Errorf("it is of client %d", other)
	}
	s := &saved[T]{Client: client.Client[T]{Codec: codec, Over: r.uint64()}, newest: protocol.Newest{Version: r.uint64()}}
	s.newest.Proof = string(r.take(int(r.byte())))
	for range r.byte() {
		u := &client.Update{Seq: r.uint64(), Base: r.uint64()}
		if err := protocol.Decode(r.take(int(r.uint32())), &u.Report); err != nil {
			return nil, err
		}
		if u.Frames = r.take(int(r.uint32())); u.Report.Void == 0 {
			if _, err := codec.Check(u.Frames); err != nil {
				return nil, err
			}
		}
		s.Made(u)
	}
	s.State = slices.Clone(r.take(int(r.uint64()))) // the file's other bytes are not kept in memory
	var err error
	s.Memory, err = codec.RestoreMemory(r.rest)
	return s, err
}

// stateReader reads values, and zeros past the end. The checksum was verified before.
type stateReader struct{ rest []byte }

func (r *stateReader) take(n int) []byte {
	n = max(0, min(n, len(r.rest)))
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *stateReader) number(size int) (v uint64) {
	for i, b := range r.take(size) {
		v |= uint64(b) << (8 * i)
	}
	return v
}

func (r *stateReader) byte() uint8    { return uint8(r.number(1)) }
func (r *stateReader) uint32() uint32 { return uint32(r.number(4)) }
func (r *stateReader) uint64() uint64 { return r.number(8) }

// save replaces a client's file atomically.
func (s *saved[T]) save(dir, run string, client uint32) error {
	return atomicfile.Swap(statePath(dir, client), func(w io.Writer) error { return s.write(w, run, client) })
}
