package simulate

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/internal/semantics"
	"weir/internal/wire"
	"weir/ledger"
	"weir/problem"
	"weir/record"
	"weir/replica"
	"weir/selection"
	"weir/vec"
)

// A checkpoint file begins with a line that names its format. Gob encodings of the checkpoint
// struct, each flight and each pipeline follow. The vectors come last: the base versions, the
// length-prefixed feedback memories and client states, and the model snapshot up to the checksum.
// With this layout, writing and reading copy at most one vector at a time.

// checkpointFormat is the format number for a run with ledger.FirstRules. Later semantics versions
// (ledger.Rules) add their number to it, so that older builds reject the file. Every change to the
// file's content needs a new semantics version.
const checkpointFormat = 2

// A run that ended before its first checkpoint, and has not stored its end, leaves only the header line.
// Resuming it restarts the run from the beginning, with its original semantics version.

// checkpoint is the state of a run between two events. It stores updates that are computed but have
// not arrived. For unfinished rounds it stores only the base version, as training is deterministic.
type checkpoint[T vec.Float] struct {
	Config   []byte
	Ledger   []byte
	Now      int64
	Wall     time.Duration
	Events   []event
	Flights  int
	Ahead    int                               // number of clients, if they have pipelines
	Bases    []uint64                          // base versions that unfinished rounds need
	Toward   map[uint64]selection.Direction[T] // the model's direction of movement at each base version
	Newest   selection.Direction[T]
	Memories []uint32 // clients with error feedback state, active clients first
	States   []uint32 // clients with trainer state
	Held     []uint64
	Tally    tally
	Journal  *replica.Journal
	Failures client.Failures
	Combine  replica.Combining
	Select   replica.Selecting
	Measured record.States // see clientStore.clientStatesAtEvaluation
	// Validated says that the clients have evaluated the newest version: gob drops an empty Measured.
	Validated   bool
	StartDigest string // problem.Description.StartDigest
	// Timeline is the one with which the run began. A script that resumes from its own checkpoint states a shorter one.
	Timeline *problem.Timeline

	flights        []savedFlight[T]
	pipelines      []savedPipeline[T] // by client
	bases          map[uint64][]T
	activeMemories []*compress.Memory[T] // memories of the active clients, which lead the list Memories
}

type savedFlight[T vec.Float] struct {
	Client                               uint32
	Seq, Base                            uint64
	Round                                problem.Round
	Assigned, Started, Finished, Arrives int64
	Drops, Overlapped                    int64
	Downloaded                           int
	Done, Here, Void                     bool
	Start                                []T
	Update                               []byte
	Report                               problem.Report
	Stats                                compress.Stats
	Density, Cosine                      float64
	Fault                                string

	update *compress.Update // serialised into Update when the flight is written
}

func (s savedFlight[T]) withEncodedUpdate() savedFlight[T] {
	if s.update != nil {
		s.Update = s.update.Append(nil)
	}
	return s
}

// captureCheckpoint returns the run's state without its vectors. The result aliases live run data.
func (r *run[T]) captureCheckpoint() *checkpoint[T] {
	c := &checkpoint[T]{
		Config: r.config.Shared(), Ledger: r.replica.Ledger.AppendSnapshot(nil),
		Now: r.timeline.now, Wall: r.priorWallTime + time.Since(r.startTime), Events: r.timeline.events,
		Tally: r.counters, Journal: r.replica.Journal, StartDigest: r.replica.Problem.StartDigest,
		Failures: r.roster.Failures, Combine: r.replica.Combining, Select: r.replica.Selecting,
		Held: r.links.downloadedVersions, Newest: r.modelDirection,
		Measured: r.clients.clientStatesAtEvaluation, Validated: r.clients.clientStatesAtEvaluation != nil,
		Toward: map[uint64]selection.Direction[T]{}, bases: map[uint64][]T{},
	}
	c.Timeline = r.replica.Problem.Timeline
	for i, s := range r.clients.clientStates {
		if s != nil {
			c.States = append(c.States, uint32(i))
		}
	}
	r.rounds.save(c)
	for i := range r.config.Clients.Capacity() {
		if r.clients.feedbackMemories.Has(uint32(i)) {
			c.Memories = append(c.Memories, uint32(i))
		}
	}
	c.Flights, c.Ahead = len(c.flights), len(c.pipelines)
	c.Bases = slices.Sorted(maps.Keys(c.bases))
	return c
}

// addActiveMemory adds the feedback memory of an active client, if it has one.
func (c *checkpoint[T]) addActiveMemory(client uint32, m *compress.Memory[T]) {
	if m != nil {
		c.Memories, c.activeMemories = append(c.Memories, client), append(c.activeMemories, m)
	}
}

// encodeCheckpoint writes the content of the checkpoint file. It calls release as soon as it has
// written all feedback memories that the pool may modify.
func (r *run[T]) encodeCheckpoint(out io.Writer, release func()) error {
	c := r.captureCheckpoint()
	fmt.Fprintf(out, checkpointHeaderFormat, checkpointFormat+int(r.replica.Ledger.Rules())) // the next write reports any error
	scalars := gob.NewEncoder(out)
	err := scalars.Encode(c)
	for i := 0; i < c.Flights && err == nil; i++ {
		err = scalars.Encode(c.flights[i].withEncodedUpdate())
	}
	for i := 0; i < c.Ahead && err == nil; i++ {
		err = scalars.Encode(c.pipelines[i].withEncodedUpdates())
	}
	if err != nil {
		return err
	}
	var piece []byte
	for _, number := range c.Bases {
		piece = vec.Append(piece[:0], c.bases[number])
		if _, err := out.Write(piece); err != nil {
			return err
		}
	}
	for i, client := range c.Memories {
		piece = append(piece[:0], make([]byte, 8)...)
		if i < len(c.activeMemories) {
			piece = c.activeMemories[i].Append(piece)
		} else {
			release()
			piece = r.clients.feedbackMemories.Append(piece, client)
		}
		binary.LittleEndian.PutUint64(piece, uint64(len(piece)-8))
		if _, err := out.Write(piece); err != nil {
			return err
		}
	}
	release()
	for _, client := range c.States {
		length := binary.LittleEndian.AppendUint64(nil, uint64(len(r.clients.clientStates[client])))
		if _, err := out.Write(length); err != nil {
			return err
		}
		if _, err := out.Write(r.clients.clientStates[client]); err != nil {
			return err
		}
	}
	return r.replica.Model.WriteSnapshot(out)
}

// checkpointHeaderFormat is the header line of a checkpoint file.
const checkpointHeaderFormat = "weir checkpoint %d\n"

// readSemanticsVersion reads the header line of a checkpoint file and returns the run's semantics
// version.
func readSemanticsVersion(in *bufio.Reader) (ledger.Rules, error) {
	format := 1 // format 1 had no header line
	line, err := in.ReadSlice('\n')
	if errors.Is(err, io.EOF) && strings.HasPrefix(checkpointHeaderFormat, string(line)) {
		return 0, errTruncatedCheckpoint
	}
	const newest = checkpointFormat + int(ledger.NewestRules)
	if n, err := fmt.Sscanf(string(line), checkpointHeaderFormat, &format); n != 1 || err != nil ||
		format < checkpointFormat || format > newest {
		return 0, fmt.Errorf("it has format %d, this weir reads %d to %d: resume with the weir version that started the run", format,
			checkpointFormat, newest)
	}
	if string(line) != fmt.Sprintf(checkpointHeaderFormat, format) { // one wrong bit turns 13 into 03, which has no checksum
		return 0, errDamagedCheckpoint
	}
	return ledger.Rules(format - checkpointFormat), nil
}

// decode reads the gob section of a checkpoint file, between the header line and the vectors.
func (c *checkpoint[T]) decode(in *bufio.Reader) error {
	scalars := gob.NewDecoder(in)
	err := scalars.Decode(c)
	for i := 0; i < c.Flights && err == nil; i++ {
		var f savedFlight[T]
		err = scalars.Decode(&f)
		c.flights = append(c.flights, f)
	}
	for i := 0; i < c.Ahead && err == nil; i++ {
		var p savedPipeline[T]
		err = scalars.Decode(&p)
		c.pipelines = append(c.pipelines, p)
	}
	return err
}

// readVectors decodes the rest of the checkpoint file and returns the model snapshot.
func (r *run[T]) readVectors(in io.Reader, c *checkpoint[T]) (model []byte, err error) {
	var piece bytes.Buffer // grows only as data arrives, so a corrupt length allocates little
	take := func(n int64) []byte {
		piece.Reset()
		if err == nil {
			_, err = io.CopyN(&piece, in, n)
		}
		return piece.Bytes()
	}
	counted := func() []byte {
		length := wire.Reader{Rest: take(8)}
		return take(int64(length.Uint64() & math.MaxInt64))
	}
	c.bases = make(map[uint64][]T, len(c.Bases))
	for _, number := range c.Bases {
		if b := take(int64(r.replica.Problem.Dim * vec.Size[T]())); err == nil {
			c.bases[number] = make([]T, r.replica.Problem.Dim)
			vec.Read(c.bases[number], b)
		}
	}
	for _, client := range c.Memories {
		if b := counted(); err == nil {
			err = r.clients.restoreMemory(client, b)
		}
	}
	for _, client := range c.States {
		if b := counted(); err == nil {
			err = r.clients.storeClientState(client, slices.Clone(b))
		}
	}
	if err != nil {
		return nil, err
	}
	return io.ReadAll(in)
}

// errTruncatedCheckpoint reports a checkpoint that holds less data than the problem needs.
var errTruncatedCheckpoint = errors.New("it ends too soon: the file is damaged, or this weir version loads the run's data differently; " +
	"resume with the weir version that started the run")

// saveFlight returns a flight's stored form. If the flight is unfinished, it also adds its base.
func (c *checkpoint[T]) saveFlight(f *flight[T], isDone bool) savedFlight[T] {
	s := savedFlight[T]{
		Client: f.client, Seq: f.seq, Base: f.Base.Number, Round: f.Round, Assigned: f.assignTime, Started: f.startTime,
		Finished: f.finishTime, Arrives: f.arrivalTime, Drops: f.dropoutTime, Downloaded: f.downloadedBytes,
		Done: isDone, Here: f.hasArrived, Overlapped: f.overlappedTime,
		Void: f.updateRecalled, Density: f.Density, Fault: f.failureReason,
	}
	if isDone {
		s.update, s.Report, s.Stats, s.Cosine = &f.update, f.report, f.measures.Stats, f.measures.Cosine
	} else {
		s.Start, s.Fault = f.startParams, "" // a corrected trainer may succeed
		c.bases[f.Base.Number] = f.Base.X
		if f.Direction != nil {
			c.Toward[f.Base.Number] = f.Direction
		}
	}
	return s
}

// baseVersions looks up a checkpoint's base versions, and the model's direction at each, by version
// number. Callers must take their own reference to a version with Model.Hold.
type baseVersions[T vec.Float] struct {
	byNumber    map[uint64]*ledger.Version[T]
	savedParams map[uint64][]T
	directions  map[uint64]selection.Direction[T]
}

func (b baseVersions[T]) get(number uint64) *ledger.Version[T] {
	v := b.byNumber[number]
	if v == nil {
		v = &ledger.Version[T]{Number: number, X: b.savedParams[number]}
		b.byNumber[number] = v
	}
	return v
}

// checkpointReader is an open checkpoint file, positioned after its header line.
type checkpointReader struct {
	file  *os.File
	in    *bufio.Reader
	rules ledger.Rules
}

func openCheckpoint(path string) (*checkpointReader, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNothingToResume
	} else if err != nil {
		return nil, err
	}
	in := bufio.NewReaderSize(file, 1<<16)
	rules, err := readSemanticsVersion(in)
	if err == nil && semantics.Has(rules, semantics.CheckpointChecksum) {
		var content io.Reader
		content, err = verifyChecksum(file, int64(len(fmt.Sprintf(checkpointHeaderFormat, checkpointFormat+int(rules)))))
		in.Reset(content)
	}
	if err != nil {
		file.Close() //nolint:errcheck // it was only read
		return nil, fmt.Errorf("reading the checkpoint %s: %w", path, err)
	}
	return &checkpointReader{file, in, rules}, nil
}

// isHeaderOnly reports whether the file has only its header, so that the run restarts from scratch.
func (s *checkpointReader) isHeaderOnly() bool {
	_, err := s.in.Peek(1)
	return errors.Is(err, io.EOF)
}

// restore loads the last checkpoint. If the run restarts from scratch, it only discards the old rows.
func (r *run[T]) restore(fromScratch bool) error {
	if fromScratch {
		return r.replica.Journal.Record(r.opt.Rows)
	}
	var c checkpoint[T]
	in := r.opt.resumeFrom.in
	err := c.decode(in)
	if err == nil && len(config.DifferencesExceptStop(c.Config, r.config.Shared())) > 0 {
		return fmt.Errorf("the checkpoint %s was left by another configuration", r.opt.Checkpoint)
	}
	if err == nil {
		if err := r.config.CheckResumedStop(c.Config); err != nil {
			return err
		}
	}
	if err == nil && c.StartDigest != r.replica.Problem.StartDigest {
		return r.config.Fault("problem.start", "has changed since the run began: restore the file, or start a new run")
	}
	var model []byte
	if err == nil {
		r.replica.Problem = r.replica.Problem.ResumeTimeline(c.Timeline)
		model, err = r.readVectors(in, &c)
	}
	if err == nil {
		err = errors.Join(r.replica.Ledger.Restore(c.Ledger), r.replica.Model.Restore(model))
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, ledger.ErrSnapshot) {
		err = errTruncatedCheckpoint
	}
	if err != nil {
		return fmt.Errorf("reading the checkpoint %s: %w", r.opt.Checkpoint, err)
	}
	r.checkpoints.checkpointExists = true
	r.timeline.now, r.priorWallTime, r.timeline.events, r.counters = c.Now, c.Wall, c.Events, c.Tally
	r.replica.Journal, r.roster.Failures, r.replica.Combining, r.replica.Selecting = c.Journal, c.Failures, c.Combine, c.Select
	r.replica.Aim() // the resumed config may have a different target
	replica.WarnOfLateRates(r.replica, c.Config)
	r.modelDirection = c.Newest
	if c.Validated {
		r.clients.clientStatesAtEvaluation = record.States{}
		maps.Copy(r.clients.clientStatesAtEvaluation, c.Measured)
	}
	if r.previousParams != nil {
		copy(r.previousParams, r.replica.Model.Newest().X)
	}
	if len(c.Held) != len(r.links.downloadedVersions) {
		return fmt.Errorf("reading the checkpoint: it has %d clients, but the run has %d", len(c.Held), len(r.links.downloadedVersions))
	}
	r.links.downloadedVersions = c.Held
	newest := r.replica.Model.Newest()
	from := baseVersions[T]{map[uint64]*ledger.Version[T]{newest.Number: newest}, c.bases, c.Toward}
	if err := r.rounds.restore(&c, from); err != nil {
		return err
	}
	r.retainCheckpointStates()
	if err := r.replica.Journal.Record(r.opt.Rows); err != nil {
		return err
	}
	return r.passEarlierEnd(c.Config)
}

// With semantics.CheckpointChecksum, a checkpoint ends with the CRC-32C of all bytes before it.

var checksumTable = crc32.MakeTable(crc32.Castagnoli)

var errDamagedCheckpoint = errors.New("it is damaged, or ends too soon: restore it from a copy, or start a new run from the folder's config.yaml")

// writeWithChecksum writes what encode writes, and its checksum.
func writeWithChecksum(out io.Writer, encode func(io.Writer) error) error {
	sum := crc32.New(checksumTable)
	if err := encode(io.MultiWriter(out, sum)); err != nil {
		return err
	}
	_, err := out.Write(sum.Sum(nil))
	return err
}

// verifyChecksum checks a whole file before any of it is decoded, and returns the bytes between its
// header and its checksum. A file with only the header has no checksum.
func verifyChecksum(file *os.File, headerBytes int64) (io.Reader, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() == headerBytes {
		return io.NewSectionReader(file, headerBytes, 0), nil
	}
	end := info.Size() - crc32.Size
	if end <= headerBytes {
		return nil, errDamagedCheckpoint
	}
	sum := crc32.New(checksumTable)
	var stored [crc32.Size]byte
	if _, err := io.Copy(sum, io.NewSectionReader(file, 0, end)); err != nil {
		return nil, err
	}
	if _, err := file.ReadAt(stored[:], end); err != nil {
		return nil, err
	}
	if sum.Sum32() != binary.BigEndian.Uint32(stored[:]) {
		return nil, errDamagedCheckpoint
	}
	return io.NewSectionReader(file, headerBytes, end-headerBytes), nil
}
