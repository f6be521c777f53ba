package coordinator

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/s2"
	"go.uber.org/zap"

	"weir/ledger"
	"weir/record"
	"weir/replica"
	"weir/vec"
)

// frozen is a snapshot that is being written: copied scalars, vectors shared with the live model,
// and the record's files up to their present ends.
type frozen[T vec.Float] struct {
	head  replica.Snapshot
	model *ledger.Frozen[T]
	rows  *record.Frozen
	sync  func() error // syncs the recorded log; nil without one
	thaw  func()
}

// Snapshot copies the scalars. Raft calls it between two entries.
func (n *node[T]) Snapshot() (raft.FSMSnapshot, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.broken != nil {
		return nil, n.broken
	}
	if n.state.Waits() {
		return nil, errors.New("a window waits for the program that combines its updates: the next snapshot comes after it")
	}
	var sync func() error
	if n.recorder != nil {
		var err error
		if sync, err = n.recorder.Syncing(); err != nil {
			return nil, err
		}
	}
	s := n.state
	model, err := s.Model.Freeze()
	if err != nil {
		return nil, err
	}
	head, err := s.Snapshot()
	if err != nil {
		return nil, err
	}
	head.Rows = n.rec != nil
	f := &frozen[T]{head: head, model: model, sync: sync}
	if n.rec != nil {
		if f.rows, err = n.rec.Freeze(); err != nil {
			return nil, err
		}
	}
	f.thaw = func() {
		n.mu.Lock()
		s.Model.Thaw(model)
		n.mu.Unlock()
	}
	n.logged, n.commits = 0, 0
	n.show()
	return f, nil
}

// Persist writes the snapshot while the run continues. Raft then deletes the log before it, so a
// recorded log must have been synced.
func (f *frozen[T]) Persist(sink raft.SnapshotSink) error {
	out := bufio.NewWriterSize(sink, 1<<20)
	err := f.write(out)
	if err == nil {
		err = out.Flush()
	}
	if err == nil && f.sync != nil {
		err = f.sync()
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (f *frozen[T]) write(out io.Writer) error {
	head, err := f.head.Encode()
	if err != nil {
		return err
	}
	if err := writeSection(out, func(w io.Writer) error { _, err := w.Write(head); return err }); err != nil {
		return err
	}
	if err := writePacked(out, func(w io.Writer) error { _, err := f.model.WriteTo(w); return err }); err != nil {
		return err
	}
	if f.rows == nil {
		return nil
	}
	for _, rows := range []io.Reader{f.rows.Versions, f.rows.Updates} {
		if err := writePacked(out, func(w io.Writer) error { _, err := io.Copy(w, rows); return err }); err != nil {
			return err
		}
	}
	return nil
}

// Release ends the snapshot.
func (f *frozen[T]) Release() {
	f.thaw()
	if f.rows != nil {
		f.rows.Close()
	}
}

// A section is pieces, each with its length in four bytes, little-endian, and a length of 0 after
// the last.

type sectionWriter struct{ out io.Writer }

func (s sectionWriter) Write(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	var length [4]byte
	binary.LittleEndian.PutUint32(length[:], uint32(len(b)))
	if _, err := s.out.Write(length[:]); err != nil {
		return 0, err
	}
	return s.out.Write(b)
}

func writeSection(out io.Writer, write func(io.Writer) error) error {
	pieces := bufio.NewWriterSize(sectionWriter{out}, 1<<18)
	if err := write(pieces); err != nil {
		return err
	}
	if err := pieces.Flush(); err != nil {
		return err
	}
	_, err := out.Write(make([]byte, 4))
	return err
}

// writePacked writes a compressed section. Of a model, the sum of a window of sparse updates is
// mostly zeros.
func writePacked(out io.Writer, write func(io.Writer) error) error {
	return writeSection(out, func(w io.Writer) error {
		packed := s2.NewWriter(w)
		return errors.Join(write(packed), packed.Close())
	})
}

func packedReader(in io.Reader) io.Reader { return s2.NewReader(&sectionReader{in: in}) }

// sectionReader reads one section.
type sectionReader struct {
	in   io.Reader
	left uint32
	end  bool
}

func (s *sectionReader) Read(b []byte) (int, error) {
	for s.left == 0 {
		if s.end {
			return 0, io.EOF
		}
		var length [4]byte
		if _, err := io.ReadFull(s.in, length[:]); err != nil {
			return 0, err
		}
		s.left = binary.LittleEndian.Uint32(length[:])
		s.end = s.left == 0
	}
	n, err := s.in.Read(b[:min(len(b), int(s.left))])
	s.left -= uint32(n)
	return n, err
}

// Restore replaces the state by a snapshot. Raft calls it at the start, or when this node is too
// far behind for entries.
func (n *node[T]) Restore(snapshot io.ReadCloser) error {
	defer snapshot.Close()
	in := bufio.NewReaderSize(snapshot, 1<<20)
	b, err := io.ReadAll(&sectionReader{in: in})
	if err != nil {
		return fmt.Errorf("coordinator: reading a snapshot: %w", err)
	}
	head, err := replica.DecodeSnapshot(b)
	if err != nil {
		return fmt.Errorf("coordinator: reading a snapshot: %w", err)
	}
	model, err := io.ReadAll(packedReader(in))
	if err != nil {
		return fmt.Errorf("coordinator: reading a snapshot: %w", err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	err = n.restoreRows(head.Rows, in)
	if err == nil {
		err = n.restoreState(&head, model)
	}
	if err == nil && n.recorder != nil {
		n.recorder.Skip(head.Entries)
	}
	if err != nil {
		n.breakDown(err)
		return n.broken // with what to do about it
	}
	return nil
}

func (n *node[T]) restoreRows(present bool, in io.Reader) error {
	if n.rec == nil || !present {
		return nil
	}
	rec, err := n.rec.Replace(packedReader(in), func() io.Reader { return packedReader(in) })
	if err != nil {
		return fmt.Errorf("coordinator: restoring the record: %w", err)
	}
	n.rec = rec
	return nil
}

func (n *node[T]) restoreState(head *replica.Snapshot, model []byte) error {
	s, err := n.newState(nil)
	if err != nil {
		return err
	}
	if err := n.reconcileConfig(head.Genesis, s.Restore(head, model)); err != nil {
		return err
	}
	if s.Genesis != nil {
		if err := n.quorum.Began(s.Genesis.Run); err != nil {
			return err
		}
	}
	err = s.Journal.Record(n.rows())
	n.become(s)
	err = errors.Join(err, n.keeper.begin(n.rec, n.state))
	if s.Genesis != nil {
		n.begin()
	}
	if s.Finished {
		err = errors.Join(err, n.finish())
	}
	return err
}

// A snapshot is due when a node that starts from the last one would need about a second to replay
// the log. Such a node takes part in elections meanwhile, and may win one before it can lead.
// Replaying 128 MiB of updates takes about a second, and so does rebuilding 768 versions of a
// million parameters. The threshold is at least four times the size of the model, so writing
// snapshots costs a fraction of writing the log.
const (
	replayBytes = 128 << 20
	passes      = 24 // bytes of versions that are rebuilt in the time of replaying one byte of the log
)

// snapshotDue reports whether a snapshot is due. The caller holds the lock.
func (n *node[T]) snapshotDue() bool {
	if n.state.Waits() {
		return false
	}
	if n.cfg.snapshotAfter > 0 {
		return n.logged > n.cfg.snapshotAfter
	}
	dense := int64(n.state.Model.Dense())
	return n.logged+n.commits*dense/passes > max(replayBytes, 4*dense)
}

// snapshotter takes snapshots on request.
func (n *node[T]) snapshotter(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.snapshots:
		}
		n.mu.Lock()
		due := n.snapshotDue()
		n.mu.Unlock()
		if !due { // it was asked for while the last one was about to begin
			continue
		}
		if err := n.quorum.Snapshot(); err != nil {
			n.log.Warn("no snapshot was taken; the log goes on growing", zap.Error(err))
		}
	}
}
