package bench

import (
	"context"
	"fmt"
	"os"
	"text/tabwriter"

	"github.com/hashicorp/raft"

	"weir/cli/console"
	"weir/compress"
	"weir/config"
	"weir/coordinator/raftlog"
	"weir/internal/words"
	"weir/ledger"
	"weir/replica"
	"weir/vec"
)

// PathCmd is the command weir bench path.
type PathCmd struct {
	vectorFlags
}

// Help returns the command's long help text.
func (PathCmd) Help() string {
	return `Takes updates of n float32 values from the local model to the next version, on one thread, through the functions that a
real run calls. An update is read and written many times on the way; scripts/README.md#passes counts every pass.

  difference  subtracting the trained model from its base
  make        error feedback, selection and encoding in a simulation, which needs no wire format
  encode      the same on a worker, with frames and checksums
  log         appending to a node's raft log, with fsync; TMPDIR=/dev/shm excludes the disk
  verify      checking checksums, sizes, indices and values
  norm        computing the norm of the update, which admission depends on
  add         adding to the aggregation buffer, where a sparse update is queued until the version
  version     the step of the outer optimiser
  digest      SHA-256 of a version: every version with --record frames, otherwise one in ten
  publish     encoding a version as frames for the workers

The columns:

  bytes    minimum number of bytes that the stage must read and write
  share    fraction of the time of all stages
  of axpy  throughput for these bytes, relative to y += a*x in the same run; * marks a stage that
           takes more than 1.5 times as long as axpy would for the same bytes

Targets for the default n:

  topk 1%, verify and add  5 ms
  fp32 and int8, add       of axpy .8

Example:
  weir bench path --n 1000000`
}

// updatePathCases are the kinds of update to measure, each with its config overrides.
var updatePathCases = []struct {
	name string
	sets []string
}{
	{"fp32", []string{"aggregate.kind=fedbuff"}},
	{"int8", []string{"aggregate.kind=fedbuff", "compress.kind=quant", "compress.feedback=none"}},
	{"topk 1% econtrol", []string{"compress.kind=topk", "compress.density=0.01", "compress.values=int8"}},
	{"topk 1% econtrol per-client", []string{
		"aggregate.kind=fedbuff", "compress.kind=topk", "compress.density=0.01", "compress.values=int8", "compress.feedback=econtrol",
	}},
}

// stageResult is the measurement of one stage of the update path.
type stageResult struct {
	Name   string  `json:"name"`
	Stage  string  `json:"stage"`
	N      int     `json:"n"`
	NS     int64   `json:"ns"`      // median
	BestNS int64   `json:"best_ns"` // far below the median when the machine had other work
	Bytes  int     `json:"bytes"`   // minimum that the stage must read and write
	Share  float64 `json:"share"`   // fraction of the time of all stages
	OfAxpy float64 `json:"of_axpy"` // throughput relative to axpy; 0 if Bytes is 0
}

// isSlow reports whether a stage takes more than 1.5 times as long as axpy would for its Bytes.
func (r *stageResult) isSlow() bool { return r.Bytes > 0 && r.OfAxpy < 1/1.5 }

// Run measures every kind of update and prints a table or JSON.
func (c *PathCmd) Run(ctx context.Context, term console.Terminal) error {
	var all []stageResult
	delta := c.gaussianVector()
	for _, k := range updatePathCases {
		results, err := c.measurePath(ctx, term, k.sets, delta)
		if err != nil {
			return fmt.Errorf("%s: %w", k.name, err)
		}
		for _, r := range results {
			r.Name = k.name
			all = append(all, r)
		}
	}
	if c.JSON {
		return console.PrintJSON(term.Out, all)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "median\tbest\tbytes\tshare\tof axpy\t  stage")
	for _, r := range all {
		mark := ""
		if r.isSlow() {
			mark = " *"
		}
		fmt.Fprintf(table, "%.2f ms\t%.2f ms\t%s\t%.0f%%\t%s\t  %s: %s%s\n",
			float64(r.NS)/1e6, float64(r.BestNS)/1e6, words.Bytes(uint64(r.Bytes)), 100*r.Share, formatOrDash("%.2f", r.OfAxpy), r.Name,
			r.Stage, mark)
	}
	return table.Flush()
}

// measurePath measures the stages of one kind of update.
func (c *PathCmd) measurePath(ctx context.Context, term console.Terminal, sets []string, delta []float32) ([]stageResult, error) {
	dir, err := os.MkdirTemp("", "weir-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary folder
	w, err := newUpdatePathState(sets, delta, dir)
	if err != nil {
		return nil, err
	}
	defer w.log.Close() //nolint:errcheck // a temporary file
	stages := w.stages()
	cases := make([]vectorBenchmarkCase, len(stages))
	for i, s := range stages {
		cases[i] = vectorBenchmarkCase{name: s.name, run: func(*vectorBenchmarkCase) error { return s.run() }}
	}
	times, err := c.measure(ctx, term, cases)
	if err != nil {
		return nil, err
	}
	return compareStages(stages, times, len(w.encodedUpdate)), nil
}

// compareStages relates each stage to the first one, axpy, and omits axpy from the result.
// updateBytes is the size of an encoded update.
func compareStages(stages []updatePathStage, times []vectorResult, updateBytes int) []stageResult {
	results := make([]stageResult, len(stages))
	var total int64
	for i, t := range times {
		bytes := int(stages[i].minVectorsAccessed*float64(4*t.N)) + stages[i].minUpdatesAccessed*updateBytes
		results[i] = stageResult{Stage: t.Name, N: t.N, NS: t.NS, BestNS: t.BestNS, Bytes: bytes}
		if i > 0 {
			total += t.NS
		}
	}
	speed := func(r stageResult) float64 { return float64(r.Bytes) / float64(max(r.NS, 1)) }
	for i, r := range results {
		results[i].Share, results[i].OfAxpy = float64(r.NS)/float64(max(total, 1)), speed(r)/speed(results[0])
	}
	return results[1:]
}

// updatePathStage is one step of the update path. It must read and write at least
// minVectorsAccessed vectors and minUpdatesAccessed encoded updates, which gives a lower bound on
// its memory traffic.
type updatePathStage struct {
	name               string
	minVectorsAccessed float64
	minUpdatesAccessed int
	run                func() error
}

// updatePathState holds the state that an update passes through from a client to the next version.
type updatePathState struct {
	delta          []float32
	model          *ledger.Model[float32]
	log            *raftlog.Log
	lastLogIndex   uint64 // index of the last log entry
	isUncompressed bool   // updates are not compressed
	updateSeq      uint64
	encodedUpdate  []byte // the most recently encoded update
	frames         []compress.Frame
}

func newUpdatePathState(sets []string, delta []float32, dir string) (*updatePathState, error) {
	cfg, err := config.New(sets...)
	if err != nil {
		return nil, err
	}
	m, err := ledger.NewMachine(cfg.Ledger(), cfg.Compress, cfg.Outer.Optimiser, make([]float32, len(delta)))
	if err != nil {
		return nil, err
	}
	log, err := raftlog.OpenLog(dir, raftlog.Formats{Newest: replica.NewestLogFormat}, logSegmentBytes, nil)
	return &updatePathState{delta: delta, model: m.Model, log: log, isUncompressed: cfg.Compress.Lossless()}, err
}

const (
	updateWeight    = 0.5
	logSegmentBytes = 64 << 20 // size of a log segment file, as on a node
	entriesPerSync  = 8        // log entries that a node stores with one fsync
)

// stages returns axpy and the stages, in the order in which an update passes them.
func (w *updatePathState) stages() []updatePathStage {
	codec := w.model.Codec()
	worker, simulator := codec.NewEncoder(), codec.NewEncoder()
	workers, simulators := codec.NewMemory(0), codec.NewMemory(0)
	var made compress.Update
	var published []byte
	change, sum := make([]float32, len(w.delta)), make([]float32, len(w.delta))
	encode, codes, norm, add, copies := 1.0, 1, 0.0, 2.0, 1
	if w.isUncompressed {
		codes = 0 // a simulation does not copy the values, and verification yields the norm
	}
	if codec.Ordered() {
		encode = 4         // encoding also reads the estimate, and updates the residual
		add, copies = 0, 2 // the update is queued until the next version
	}
	if codec.Mirrored() {
		norm, add, copies = 1, 3, 1
	}
	return []updatePathStage{
		{"axpy", 3, 0, func() error { vec.Axpy(sum, updateWeight, w.delta); return nil }},
		{"difference", 3, 0, func() error { vec.Change(change, w.model.Newest().X, sum); return nil }},
		{"make", encode, codes, func() error {
			_, err := simulator.Make(&made, compress.ID{Seq: w.updateSeq}, simulators, w.delta)
			return err
		}},
		{"encode", encode, 1, func() (err error) {
			w.updateSeq++
			w.encodedUpdate, _, err = worker.Encode(nil, compress.ID{Seq: w.updateSeq}, workers, w.delta)
			return err
		}},
		{"log", 0, 2, w.appendToLog},
		{"verify", 0, 1, w.verifyUpdate},
		{"norm", norm, codes, func() error { w.model.Norm(w.frames); return nil }},
		{"add", add, copies, func() error { w.model.Decode(w.frames, updateWeight, 1); return nil }},
		{"version", 4, 0, func() error {
			base := w.model.Hold(w.model.Newest()) // clients hold their base version too
			w.model.Commit(updateWeight, 1, 1)
			w.model.Release(base)
			return nil
		}},
		{"digest", 1, 0, func() error { w.model.Digest(); return nil }},
		{"publish", 2, 0, func() (err error) {
			published, err = compress.AppendWhole(published[:0], w.updateSeq, w.model.Newest().X)
			return err
		}},
	}
}

// appendToLog writes the update's frames to the log, and then truncates the log.
func (w *updatePathState) appendToLog() error {
	var entries []*raft.Log
	for rest := w.encodedUpdate; len(rest) > 0; {
		n := compress.SizeOf(rest)
		w.lastLogIndex++
		entries = append(entries, &raft.Log{Index: w.lastLogIndex, Data: rest[:n]})
		if rest = rest[n:]; len(entries) == entriesPerSync || len(rest) == 0 {
			if err := w.log.StoreLogs(entries); err != nil {
				return err
			}
			entries = entries[:0]
		}
	}
	return w.log.DeletePrefix(w.lastLogIndex)
}

// verifyUpdate checks the update, as followers and replays do.
func (w *updatePathState) verifyUpdate() error {
	frames, why := w.model.Check(ledger.Command{Kind: ledger.Admit, Seq: w.updateSeq}, w.encodedUpdate)
	if why != ledger.None {
		return fmt.Errorf("update %d failed verification: %v", w.updateSeq, why)
	}
	w.frames = frames
	return nil
}
