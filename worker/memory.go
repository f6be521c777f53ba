package worker

import (
	"os"
	"runtime/debug"
	"sync"

	"weir/compress"
	"weir/config"
	"weir/internal/capacity"
	"weir/problem/program"
	"weir/trainer"
	"weir/vec"
)

// A worker's memory consists almost entirely of buffers that are as large as the model. The worker
// reuses them, since fresh pages cost more than the work that is done on them, and since the
// garbage collector would otherwise double their number.

const (
	largeModelBytes  = 64 << 20  // from this size on, a worker saves memory at the cost of concurrency
	memorySlackBytes = 250 << 20 // the program, messages in flight, and small garbage
)

// vectorPool recycles the vectors of model versions, of their directions and of rounds' deltas. It is
// safe for concurrent use.
type vectorPool[T vec.Float] struct {
	dim  int
	mu   sync.Mutex
	free [][]T
}

// get returns a vector with undefined values.
func (p *vectorPool[T]) get() []T {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := len(p.free) - 1
	if last < 0 {
		return make([]T, p.dim)
	}
	x := p.free[last]
	p.free = p.free[:last]
	return x
}

func (p *vectorPool[T]) put(x []T) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = append(p.free, x)
}

// minRecycledFrames is the number of frames from which an update's buffer is worth recycling.
const minRecycledFrames = 2

// takeFrameBuffer returns an empty buffer that holds any update without growing, or nil if updates
// are small.
func (p *trainingPool[T]) takeFrameBuffer() []byte {
	if p.codec.Fragments() < minRecycledFrames {
		return nil
	}
	select {
	case b := <-p.spareFrameBuffers:
		return b
	default:
		return make([]byte, 0, frameBufferBytes(p.codec))
	}
}

// recycleFrameBuffer keeps the buffer of a settled update for a later update.
func (p *trainingPool[T]) recycleFrameBuffer(b []byte) {
	if cap(b) >= frameBufferBytes(p.codec) {
		select {
		case p.spareFrameBuffers <- b[:0]:
		default:
		}
	}
}

func frameBufferBytes[T vec.Float](c *compress.Codec[T]) int {
	return c.Fragments() * compress.MaxFrame
}

// hasTwoVectors reports whether a worker holds at most two vectors, apart from its feedback memory.
// A round needs two, its base and its delta, and so does a download. So the worker's rounds take
// turns with the downloads and evaluations of other versions. Without a pipeline only the download
// for an evaluation is delayed by that, since a trainer does one thing at a time.
func hasTwoVectors(run *config.Config, modelBytes int64, clients int) bool {
	return modelBytes >= largeModelBytes && clients == 1 && run.Local.Pipeline == 0 && len(run.Clients.Durations) == 0 &&
		run.Local.Start != "predicted"
}

// gcPercent returns the garbage, in percent of the live heap, that causes a collection. Vectors have
// no pointers, so collections are cheap however large the model is.
func gcPercent(modelBytes int64) int {
	const garbageBytesPerVector = 16 << 20
	return int(min(max(100*garbageBytesPerVector/max(modelBytes, 1), 2), 100))
}

// configureGC limits the garbage of a worker that has its process to itself. GOGC takes precedence.
func (c *Config) configureGC(modelBytes int64) {
	if c.OwnProcess && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent(modelBytes))
	}
}

// MaxMemoryBytes returns the most memory that a worker takes for a model of dim parameters, if it
// hosts that many clients and trains on that many cores. The result includes the memory that is
// shared with trainer programs. It excludes the data, the clients' states, and whatever trains. See
// docs/memory.md.
func MaxMemoryBytes(run config.Config, dim, clients, cores int) int64 {
	if run.Problem.Float64() {
		return maxMemoryBytes[float64](&run, dim, clients, cores)
	}
	return maxMemoryBytes[float32](&run, dim, clients, cores)
}

func maxMemoryBytes[T vec.Float](run *config.Config, dim, clients, cores int) int64 {
	codec, err := compress.NewCodec[T](run.Compress, dim, run.Seed)
	if err != nil { // such a worker does not start
		return memorySlackBytes
	}
	modelBytes, active := int64(dim)*int64(vec.Size[T]()), min(clients, run.InFlight())
	cores = min(cores, active)
	versions, deltas := 3+active, cores // the newest, the next, the evaluated one, and each round's base
	directions := versions
	if hasTwoVectors(run, modelBytes, clients) {
		versions, deltas, directions = 2, 0, 1
	}
	if run.Selection.Directed() {
		versions += directions
	}
	if run.Local.Start == "predicted" { // each round's previous version, its start, and the deltas that no version includes
		versions, deltas = versions+1+active, deltas+cores+active*(run.Local.Pipeline+2)
	}
	feedback := compress.CountClientVectors(run.Compress.Feedback)
	memories := feedback * clients
	if run.Staleness.Cutoff > 0 { // the undo state
		memories += feedback * active
	}
	frames := int64(active*(run.Local.Pipeline+1)) * int64(frameBufferBytes(codec))
	heap := int64(versions+deltas+memories)*modelBytes + frames
	bytes := heap + heap*int64(gcPercent(modelBytes))/100 + memorySlackBytes
	if _, isProgram := run.Problem.Config.(program.Config); isProgram {
		takesChanges := run.Problem.IsPrepared() && run.Local.HasAutoOverlap()
		bytes += int64(cores*trainer.SlotCount(modelBytes, takesChanges)) * modelBytes
	}
	return bytes
}

// EstimateNeed returns the memory and the disk space that a worker needs for a model of dim
// parameters, if it hosts that many clients and trains on that many cores. Like MaxMemoryBytes, it
// excludes the data, the clients' states, and whatever trains.
func EstimateNeed(run config.Config, dim, clients, cores int) capacity.Need {
	if run.Problem.Float64() {
		return estimateNeed[float64](run, dim, clients, cores)
	}
	return estimateNeed[float32](run, dim, clients, cores)
}

func estimateNeed[T vec.Float](run config.Config, dim, clients, cores int) capacity.Need {
	model, feedback := int64(dim)*int64(vec.Size[T]()), int64(compress.CountClientVectors(run.Compress.Feedback))
	update := model
	if codec, err := compress.NewCodec[T](run.Compress, dim, run.Seed); err == nil {
		update = min(update, int64(codec.Fragments())*compress.MaxFrame)
	}
	stateFile := feedback*model + int64(run.Local.Pipeline+1)*update
	return capacity.Need{
		Process: "a worker (without its trainer)", Parameters: dim,
		// Every round has a base and a delta, and advances the feedback memory.
		Memory: capacity.Range{Min: (2 + feedback) * model, Max: MaxMemoryBytes(run, dim, clients, cores)},
		// A state file is replaced only when its successor is complete.
		Disk: capacity.Range{Min: max(feedback, 1) * update, Max: int64(clients+min(clients, cores)) * stateFile},
	}
}

// checkCapacity says what the run needs, and returns an error if this machine is too small for it.
func checkCapacity[T vec.Float](cfg *Config, dim int) error {
	machine, need := capacity.Measure(cfg.Dir), estimateNeed[T](cfg.Run, dim, len(cfg.Clients), cfg.Cores)
	if err := machine.Check(need); err != nil {
		return err
	}
	machine.Announce(cfg.Log, need)
	return nil
}
