package coordinator

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/s2"

	"weir/ledger"
	"weir/record"
	"weir/replica"
	"weir/vec"
)

// fsmSnapshot implements raft.FSMSnapshot. It holds a copy of the scalars, vectors shared
// copy-on-write with the live model, and the record's files up to their current lengths.
type fsmSnapshot[T vec.Float] struct {
	header          replica.Snapshot
	model           *ledger.Frozen[T]
	recordFiles     *record.Frozen
	syncRecordedLog func() error // syncs the recorded log; nil if frames are not recorded
	startWriting    func()
	releaseModel    func()
}

// Snapshot implements raft.FSM. It copies only the scalars, so that applying entries resumes
// quickly.
func (n *node[T]) Snapshot() (raft.FSMSnapshot, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.fatalErr != nil {
		return nil, n.fatalErr
	}
	if n.state.Waits() {
		return nil, errors.New("cannot take a snapshot while the log waits for the aggregation program or a plan; it will be taken afterwards")
	}
	var sync func() error
	if n.logRecorder != nil {
		var err error
		if sync, err = n.logRecorder.PrepareSync(); err != nil {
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
	head.Rows = n.runRecord != nil
	f := &fsmSnapshot[T]{header: head, model: model, syncRecordedLog: sync}
	if n.runRecord != nil {
		if f.recordFiles, err = n.runRecord.Freeze(); err != nil {
			return nil, err
		}
		f.header.Tables = f.recordFiles.Names
	}
	n.vectorReaders.count++
	n.vectorReaders.snapshotTakenAt = time.Now()
	f.startWriting = func() {
		n.mu.Lock()
		n.vectorReaders.snapshotTakenAt = time.Time{}
		n.mu.Unlock()
	}
	f.releaseModel = func() {
		n.mu.Lock()
		n.vectorReaders.count--
		n.vectorReaders.snapshotTakenAt = time.Time{}
		s.Model.Thaw(model)
		n.mu.Unlock()
	}
	n.snapshots.recordSnapshotLocked()
	n.publishStatusLocked()
	return f, nil
}

// Persist writes the snapshot while the run continues. Raft then compacts its log, so the recorded
// log must be synced first.
func (f *fsmSnapshot[T]) Persist(sink raft.SnapshotSink) error {
	f.startWriting()
	out := bufio.NewWriterSize(sink, 1<<20)
	err := f.write(out)
	if err == nil {
		err = out.Flush()
	}
	if err == nil && f.syncRecordedLog != nil {
		err = f.syncRecordedLog()
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (f *fsmSnapshot[T]) write(out io.Writer) error {
	head, err := f.header.Encode()
	if err != nil {
		return err
	}
	if err := writeSection(out, func(w io.Writer) error { _, err := w.Write(head); return err }); err != nil {
		return err
	}
	if err := writeCompressedSection(out, func(w io.Writer) error { _, err := f.model.WriteTo(w); return err }); err != nil {
		return err
	}
	if f.recordFiles == nil {
		return nil
	}
	for _, rows := range f.recordFiles.Tables {
		if err := writeCompressedSection(out, func(w io.Writer) error { _, err := io.Copy(w, rows); return err }); err != nil {
			return err
		}
	}
	return nil
}

// Release frees the snapshot's references to the model and the record.
func (f *fsmSnapshot[T]) Release() {
	f.releaseModel()
	if f.recordFiles != nil {
		f.recordFiles.Close()
	}
}

// A snapshot consists of sections. A section is a sequence of chunks, each prefixed with its length
// as a little-endian uint32, and is terminated by a length of 0.

type sectionWriter struct{ out io.Writer }

// maxSectionChunkBytes keeps a chunk's length within its 32 bits, also for an update above 4 GiB.
const maxSectionChunkBytes = 1 << 30

func (s sectionWriter) Write(b []byte) (written int, err error) {
	for chunk := range slices.Chunk(b, maxSectionChunkBytes) {
		if _, err := s.out.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(chunk)))); err != nil {
			return written, err
		}
		n, err := s.out.Write(chunk)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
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

// writeCompressedSection writes an S2-compressed section. Compression pays off because the window
// sum of sparse updates is mostly zeros.
func writeCompressedSection(out io.Writer, write func(io.Writer) error) error {
	return writeSection(out, func(w io.Writer) error {
		packed := s2.NewWriter(w)
		return errors.Join(write(packed), packed.Close())
	})
}

func newCompressedSectionReader(in io.Reader) io.Reader { return s2.NewReader(&sectionReader{in: in}) }

// sectionReader reads one section.
type sectionReader struct {
	in             io.Reader
	remainingBytes uint32
	atEnd          bool
}

func (s *sectionReader) Read(b []byte) (int, error) {
	for s.remainingBytes == 0 {
		if s.atEnd {
			return 0, io.EOF
		}
		var length [4]byte
		if _, err := io.ReadFull(s.in, length[:]); err != nil {
			return 0, err
		}
		s.remainingBytes = binary.LittleEndian.Uint32(length[:])
		s.atEnd = s.remainingBytes == 0
	}
	n, err := s.in.Read(b[:min(len(b), int(s.remainingBytes))])
	s.remainingBytes -= uint32(n)
	return n, err
}

// Restore implements raft.FSM. Raft calls it at startup, and when this node is too far behind to
// catch up from the log.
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
	n.downloads.source.cache.clear() // its entries may hold versions of the state that is replaced
	n.mu.Lock()
	defer n.mu.Unlock()
	err = n.restoreStateLocked(&head, in)
	if err == nil && n.logRecorder != nil {
		n.logRecorder.SkipThrough(head.Entries)
	}
	if err != nil {
		n.failFatallyLocked(err)
		return n.fatalErr // includes advice on how to recover
	}
	return nil
}

func (n *node[T]) restoreRecordLocked(head *replica.Snapshot, in io.Reader) error {
	if n.runRecord == nil || !head.Rows {
		return nil
	}
	rec, err := n.runRecord.Replace(head.Tables, func() io.Reader { return newCompressedSectionReader(in) })
	if err != nil {
		return fmt.Errorf("coordinator: restoring the record: %w", err)
	}
	n.runRecord = rec
	return nil
}

// makeRoomForSnapshotLocked checks that the machine can hold the snapshot's model. A node that
// spills also drops its old state, because it has no memory for two.
func (n *node[T]) makeRoomForSnapshotLocked(head *replica.Snapshot) error {
	if n.spiller.isEnabled.Load() {
		empty, err := n.newState(n.newJournalSink())
		if err != nil {
			return err
		}
		n.checkpointer.releaseCandidates(n.state.Model, n.state.Ledger.Version())
		empty.Genesis, n.state = n.state.Genesis, empty // the status keeps showing the old state
		runtime.GC()
	}
	if head.Problem == nil {
		return nil
	}
	return n.planResourcesLocked(head.Problem.Dim)
}

// restoreStateLocked restores the state and the record. The reader in is positioned after head.
func (n *node[T]) restoreStateLocked(head *replica.Snapshot, in io.Reader) error {
	s, err := n.newState(nil)
	if err == nil {
		err = n.makeRoomForSnapshotLocked(head)
	}
	if err != nil {
		return err
	}
	if err := n.reconcileConfigLocked(head.Genesis, s.Restore(head, newCompressedSectionReader(in))); err != nil {
		return err
	}
	if head.Opening != nil {
		err = n.planResourcesLocked(s.Dim())
	}
	if err := errors.Join(err, n.restoreRecordLocked(head, in)); err != nil {
		return err
	}
	if s.Genesis != nil {
		if err := n.quorum.SetRunID(s.Genesis.Run); err != nil {
			return err
		}
	}
	err = s.Journal.Record(n.newJournalSink())
	n.setStateLocked(s)
	err = errors.Join(err, n.checkpointer.reset(n.runRecord, n.state, n.cfg.Run.Checkpoint))
	if s.Genesis != nil {
		n.signalGenesisLocked()
	}
	if s.Finished {
		err = errors.Join(err, n.finishRunLocked())
	}
	return err
}
