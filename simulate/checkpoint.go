package simulate

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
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
	"weir/internal/wire"
	"weir/ledger"
	"weir/problem"
	"weir/record"
	"weir/replica"
	"weir/selection"
	"weir/vec"
)

// A checkpoint's file begins with a line that names its format. The checkpoint, each flight and
// each pipeline follow in gob. The vectors come last: the bases and the feedback memories that the
// checkpoint lists, each memory after its length, the clients' states likewise, and the snapshot of
// the model to the end. So at most one of these is copied at a time, when the file is written and
// when it is read.

// checkpointFormat is the format of the checkpoint of a run with ledger.FirstRules. That of later
// rules is larger by their number, so that builds which do not know these refuse it. Every change
// of the content comes with new rules.
const checkpointFormat = 2

// A run that ended before its first checkpoint leaves only the first line: it goes on from its
// beginning, by the rules that it had.

// checkpoint is the state of a run between two events. It contains finished work that has not
// arrived. Of unfinished work it contains the base: repeating the work gives the same bits.
type checkpoint[T vec.Float] struct {
	Config   []byte
	Ledger   []byte
	Now      int64
	Wall     time.Duration
	Events   []event
	Flights  int
	Ahead    int                               // number of clients, if they have pipelines
	Bases    []uint64                          // versions that are needed again
	Toward   map[uint64]selection.Direction[T] // of the model up to a base
	Newest   selection.Direction[T]
	Memories []uint32 // clients with feedback state, those at work first
	States   []uint32 // clients whose next round needs what the last one returned
	Held     []uint64
	Tally    tally
	Journal  *replica.Journal
	Failures client.Failures
	Combine  replica.Combining
	Measured record.States // see run.measured
	// Validated says that the clients have evaluated the newest version: gob drops an empty Measured.
	Validated   bool
	StartDigest string // problem.Description.StartDigest

	flights []savedFlight[T]
	ahead   []savedPipeline[T] // by client
	bases   map[uint64][]T
	atWork  []*compress.Memory[T] // the first of Memories
}

type savedFlight[T vec.Float] struct {
	Client                               uint32
	Seq, Base                            uint64
	Round                                problem.Round
	Assigned, Started, Finished, Arrives int64
	Drops                                int64
	Downloaded                           int
	Done, Here, Void                     bool
	Start                                []T
	Update                               []byte
	Report                               problem.Report
	Stats                                compress.Stats
	Density, Cosine                      float64
	Fault                                string

	update *compress.Update // becomes Update when the flight is written
}

func (s savedFlight[T]) sealed() savedFlight[T] {
	if s.update != nil {
		s.Update = s.update.Append(nil)
	}
	return s
}

// state returns the run's state without its vectors. It shares data that the run changes later.
func (r *run[T]) state() *checkpoint[T] {
	c := &checkpoint[T]{
		Config: r.config.Shared(), Ledger: r.replica.Ledger.AppendSnapshot(nil),
		Now: r.now, Wall: r.wall + time.Since(r.began), Events: r.events, Tally: r.tally, Journal: r.replica.Journal,
		Failures: r.failures, Combine: r.replica.Combining, Held: r.held, Newest: r.direction,
		Measured: r.measured, Validated: r.measured != nil, StartDigest: r.replica.Problem.StartDigest,
		Toward: map[uint64]selection.Direction[T]{}, bases: map[uint64][]T{},
	}
	for i, s := range r.states {
		if s != nil {
			c.States = append(c.States, uint32(i))
		}
	}
	for _, f := range r.flights {
		if f != nil {
			c.flights = append(c.flights, c.save(f, r.pool.isDone(f) && f.err == nil && f.undo == nil))
			if f.undo != nil { // its work is repeated
				c.remember(f.client, f.undo)
			} else {
				c.remember(f.client, f.memory)
			}
		}
	}
	c.saveAhead(r)
	for i := range r.flights {
		if r.memories.Has(uint32(i)) {
			c.Memories = append(c.Memories, uint32(i))
		}
	}
	c.Flights, c.Ahead = len(c.flights), len(c.ahead)
	c.Bases = slices.Sorted(maps.Keys(c.bases))
	return c
}

// remember adds the memory of a client at work, if it has one.
func (c *checkpoint[T]) remember(client uint32, m *compress.Memory[T]) {
	if m != nil {
		c.Memories, c.atWork = append(c.Memories, client), append(c.atWork, m)
	}
}

// write writes the checkpoint's file. It calls release once it needs no memory that the pool may
// change.
func (r *run[T]) write(out io.Writer, release func()) error {
	c := r.state()
	fmt.Fprintf(out, formatLine, checkpointFormat+int(r.replica.Ledger.Rules())) // the next write has the error too
	scalars := gob.NewEncoder(out)
	err := scalars.Encode(c)
	for i := 0; i < c.Flights && err == nil; i++ {
		err = scalars.Encode(c.flights[i].sealed())
	}
	for i := 0; i < c.Ahead && err == nil; i++ {
		err = scalars.Encode(c.ahead[i].sealed())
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
		if i < len(c.atWork) {
			piece = c.atWork[i].Append(piece)
		} else {
			release()
			piece = r.memories.Append(piece, client)
		}
		binary.LittleEndian.PutUint64(piece, uint64(len(piece)-8))
		if _, err := out.Write(piece); err != nil {
			return err
		}
	}
	release()
	for _, client := range c.States {
		length := binary.LittleEndian.AppendUint64(nil, uint64(len(r.states[client])))
		if _, err := out.Write(length); err != nil {
			return err
		}
		if _, err := out.Write(r.states[client]); err != nil {
			return err
		}
	}
	return r.replica.Model.WriteSnapshot(out)
}

// formatLine begins a checkpoint's file.
const formatLine = "weir checkpoint %d\n"

// readRules reads the first line of a checkpoint's file, and returns the rules of its run.
func readRules(in *bufio.Reader) (ledger.Rules, error) {
	format := 1 // which had no such line
	line, err := in.ReadSlice('\n')
	if errors.Is(err, io.EOF) && strings.HasPrefix(formatLine, string(line)) {
		return 0, errOther
	}
	const newest = checkpointFormat + int(ledger.NewestRules)
	if n, err := fmt.Sscanf(string(line), formatLine, &format); n != 1 || err != nil || format < checkpointFormat || format > newest {
		return 0, fmt.Errorf("it has format %d, this weir reads %d to %d: go on with the weir that began the run", format,
			checkpointFormat, newest)
	}
	return ledger.Rules(format - checkpointFormat), nil
}

// read decodes a checkpoint's file from the second line up to the vectors.
func (c *checkpoint[T]) read(in *bufio.Reader) error {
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
		c.ahead = append(c.ahead, p)
	}
	return err
}

// readVectors decodes the rest of the file. Model is the snapshot of the model.
func (r *run[T]) readVectors(in io.Reader, c *checkpoint[T]) (model []byte, err error) {
	var piece bytes.Buffer // grows with what is read, so a damaged length allocates little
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
			err = r.restoreMemory(client, b)
		}
	}
	for _, client := range c.States {
		if b := counted(); err == nil {
			err = r.keep(client, slices.Clone(b))
		}
	}
	if err != nil {
		return nil, err
	}
	return io.ReadAll(in)
}

// errOther refuses a checkpoint that has less than the problem needs.
var errOther = errors.New("it ends too soon: this weir reads the run's data otherwise, or the file is damaged; " +
	"go on with the weir that began the run")

// restoreMemory stores a client's memory.
func (r *run[T]) restoreMemory(client uint32, b []byte) error {
	m, err := r.codec.RestoreMemory(b)
	if err != nil || int(client) >= len(r.flights) {
		return errors.Join(errors.New("feedback memory does not fit"), err)
	}
	r.epochs += epoch(m)
	r.memories.Set(client, m)
	return nil
}

// save adds a flight, and the base of an unfinished one.
func (c *checkpoint[T]) save(f *flight[T], isDone bool) savedFlight[T] {
	s := savedFlight[T]{
		Client: f.client, Seq: f.seq, Base: f.base.Number, Round: f.round, Assigned: f.assigned, Started: f.started,
		Finished: f.finished, Arrives: f.arrives, Drops: f.drops, Downloaded: f.downloaded, Done: isDone, Here: f.here,
		Void: f.void, Density: f.density, Fault: f.fault,
	}
	if isDone {
		s.update, s.Report, s.Stats, s.Cosine = &f.update, f.report, f.stats, f.cosine
	} else {
		s.Start = f.start
		c.bases[f.base.Number] = f.base.X
		if f.direction != nil {
			c.Toward[f.base.Number] = f.direction
		}
	}
	return s
}

// bases finds a checkpoint's versions by number, and the model's direction up to each. The result
// is not held.
type bases[T vec.Float] struct {
	known  map[uint64]*ledger.Version[T]
	saved  map[uint64][]T
	toward map[uint64]selection.Direction[T]
}

func (b bases[T]) get(number uint64) *ledger.Version[T] {
	v := b.known[number]
	if v == nil {
		v = &ledger.Version[T]{Number: number, X: b.saved[number]}
		b.known[number] = v
	}
	return v
}

// load restores a flight.
func (r *run[T]) load(s savedFlight[T], from bases[T]) (*flight[T], error) {
	base := from.get(s.Base)
	if int(s.Client) >= len(r.flights) || !s.Done && len(base.X) != r.replica.Problem.Dim {
		return nil, errors.New("reading the checkpoint: a client in flight does not fit the problem")
	}
	f := &flight[T]{
		client: s.Client, seq: s.Seq, base: r.replica.Model.Hold(base), round: s.Round, assigned: s.Assigned, started: s.Started,
		finished: s.Finished, arrives: s.Arrives, drops: s.Drops, downloaded: s.Downloaded, here: s.Here, void: s.Void, start: s.Start,
		report: s.Report, stats: s.Stats, density: s.Density, cosine: s.Cosine, fault: s.Fault, direction: from.toward[s.Base],
	}
	if !s.Done {
		return f, nil
	}
	f.state = done
	if s.Fault != "" { // it has no update
		return f, nil
	}
	var err error
	f.update, err = r.codec.Open(s.Update)
	return f, err
}

// saved is the file of the last checkpoint, after its first line.
type saved struct {
	file  *os.File
	in    *bufio.Reader
	rules ledger.Rules
}

func openCheckpoint(path string) (*saved, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNothingToResume
	} else if err != nil {
		return nil, err
	}
	in := bufio.NewReaderSize(file, 1<<16)
	rules, err := readRules(in)
	if err != nil {
		file.Close() //nolint:errcheck // it was only read
		return nil, fmt.Errorf("reading the checkpoint %s: %w", path, err)
	}
	return &saved{file, in, rules}, nil
}

// begins reports whether the run goes on from its beginning.
func (s *saved) begins() bool {
	_, err := s.in.Peek(1)
	return errors.Is(err, io.EOF)
}

// restore continues from the last checkpoint, or drops the rows of a run that begins again.
func (r *run[T]) restore(begins bool) error {
	if begins {
		return r.replica.Journal.Record(r.opt.Rows)
	}
	var c checkpoint[T]
	in := r.opt.from.in
	err := c.read(in)
	if err == nil && len(config.DifferencesExceptStop(c.Config, r.config.Shared())) > 0 {
		return fmt.Errorf("the checkpoint %s was left by another configuration", r.opt.Checkpoint)
	}
	if err == nil && c.StartDigest != r.replica.Problem.StartDigest {
		return r.config.Fault("problem.start", "has changed since the run began: restore it, or begin another run")
	}
	var model []byte
	if err == nil {
		model, err = r.readVectors(in, &c)
	}
	if err == nil {
		err = errors.Join(r.replica.Ledger.Restore(c.Ledger), r.replica.Model.Restore(model))
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, ledger.ErrSnapshot) {
		err = errOther
	}
	if err != nil {
		return fmt.Errorf("reading the checkpoint %s: %w", r.opt.Checkpoint, err)
	}
	r.saver.saved = true
	r.now, r.wall, r.events, r.tally = c.Now, c.Wall, c.Events, c.Tally
	r.replica.Journal, r.failures, r.replica.Combining = c.Journal, c.Failures, c.Combine
	r.replica.Aim() // the target may be another one
	r.direction = c.Newest
	if c.Validated {
		r.measured = record.States{}
		maps.Copy(r.measured, c.Measured)
	}
	if r.before != nil {
		copy(r.before, r.replica.Model.Newest().X)
	}
	if len(c.Held) != len(r.held) {
		return errors.New("reading the checkpoint: its clients are not those of the problem")
	}
	r.held = c.Held
	if err := r.board(&c); err != nil {
		return err
	}
	return r.replica.Journal.Record(r.opt.Rows)
}

// board restores the clients in flight.
func (r *run[T]) board(c *checkpoint[T]) error {
	newest := r.replica.Model.Newest()
	from := bases[T]{map[uint64]*ledger.Version[T]{newest.Number: newest}, c.bases, c.Toward}
	for _, s := range c.flights {
		f, err := r.load(s, from)
		if err != nil {
			return err
		}
		f.memory = r.memories.Take(s.Client)
		r.flights[s.Client] = f
		if !s.Done && s.Finished > 0 && s.Drops >= s.Finished && r.replica.Problem.Dim > 0 {
			r.pool.submit(f)
		}
	}
	return r.boardAhead(c, from)
}
