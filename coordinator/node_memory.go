package coordinator

import (
	"cmp"
	"math"
	"os"
	"runtime/debug"

	"go.uber.org/zap"

	"weir/compress"
	"weir/config"
	"weir/internal/capacity"
	"weir/internal/hugepages"
	"weir/ledger"
	"weir/outer"
)

// A node spills (node_spill.go) if the model is large, or if the machine lacks the memory to do
// without. Smaller models stay in memory, where snapshots do not stop the run. See
// docs/memory.md.
const (
	maxInMemoryModelBytes = 128 << 20
	minSpilledModelBytes  = 8 << 20 // below this size, spilling saves less than the program itself takes
)

const (
	encodedModelCopies  = maxCachedModels + 1     // encoded models: the download cache plus the delta ring
	partialUpdateCopies = 3                       // copies of a partially replicated update while a snapshot is written
	memorySlackBytes    = 150<<20 + minCacheBytes // buffers, small in-flight updates and garbage
	binaryOverheadBytes = 100 << 20               // memory that the garbage collector does not account for

	// A node that does not spill allows this much garbage for each vector that it holds.
	garbageBytesPerVector = 16 << 20
	maxGarbagePercent     = 400

	// A node that spills collects garbage as soon as it reaches this percentage of the live heap. A
	// heap of a few large vectors is collected in a millisecond.
	spillGarbagePercent  = 5
	minSpillGarbageBytes = 16 << 20
	spillSlackBytes      = 100 << 20 // frames in raft's and NATS's queues
)

// MaxMemoryBytes returns the upper bound on a node's memory use, in bytes, for a model with dim
// parameters.
func MaxMemoryBytes(run config.Config, dim int) int64 {
	if run = run.ForModel(dim); vectorBytes(run, dim) > maxInMemoryModelBytes {
		return maxBytesWithSpilling(run, dim)
	}
	return maxBytesWithoutSpilling(run, dim)
}

func maxBytesWithoutSpilling(run config.Config, dim int) int64 {
	models := ledger.Vectors(run.Ledger(), run.Compress, run.Outer.Optimiser) + encodedModelCopies
	others := 2*feedbackMirrorBytes(run, dim) + memorySlackBytes + gcOverheadBytes(run, dim) // snapshots copy mirrors on write
	if run.Compress.Lossless() {                                                             // updates are as large as the model
		models += min(run.InFlight(), bufferQuotaInDenseUpdates) + partialUpdateCopies
	} else {
		others += vectorBytes(run, dim) / 3 // compressed updates waiting for the next commit
	}
	return int64(models)*vectorBytes(run, dim) + others
}

func maxBytesWithSpilling(run config.Config, dim int) int64 {
	model := vectorBytes(run, dim)
	state, scratch := ledger.CountVectors(run.Ledger(), run.Compress, run.Outer.Optimiser)
	live := int64(state+scratch)*model + encodedBytes(run, run.Compress, dim) + deltaBytes(run, dim)
	if run.Compress.Few() || run.Compress.Density() > 0 || run.Compress.Compressor == (compress.Lloyd{}) {
		live += model / 3 // small updates waiting for the next commit
	}
	if run.Evaluate.By == "node" {
		live += model
	}
	if run.KeepsBestModel() {
		live += model // a replaced version is read back from its file
	}
	if run.Combines() {
		live += 3 * model // the program's result, as it is returned, proposed and applied
	}
	if mirrors := feedbackMirrorBytes(run, dim); mirrors > 0 {
		live += 2*mirrors + 2*model // a snapshot's mirrors are encoded one by one, and decoded together
	}
	return live + max(live*spillGarbagePercent/100, minSpillGarbageBytes) + spillSlackBytes + binaryOverheadBytes
}

// encodedBytes returns the maximum size of a vector that is encoded with the configuration c.
func encodedBytes(run config.Config, c compress.Config, dim int) int64 {
	if !c.Lossless() {
		if run.Problem.Float64() {
			if codec, err := compress.NewCodec[float64](c, dim, 0); err == nil {
				return int64(codec.Fragments()) * compress.MaxFrame
			}
		} else if codec, err := compress.NewCodec[float32](c, dim, 0); err == nil {
			return int64(codec.Fragments()) * compress.MaxFrame
		}
	}
	return vectorBytes(run, dim)
}

// deltaBytes returns the maximum size of the encoded difference between two versions, or 0 if
// versions are only sent in full.
func deltaBytes(run config.Config, dim int) int64 {
	if _, linear := run.Outer.Optimiser.(outer.Linear); run.Compress.Down.IsLossless() && !(linear && run.Compress.Few()) {
		return 0
	}
	return encodedBytes(run, run.Compress.Versions(), dim)
}

// gcOverheadBytes returns the bytes that GOMEMLIMIT does not cover without spilling: the binary,
// and one extra vector that is allocated during a collection.
func gcOverheadBytes(run config.Config, dim int) int64 {
	return binaryOverheadBytes + vectorBytes(run, dim)
}

// feedbackMirrorBytes returns the size in bytes of the server-side error-feedback state: one vector
// per client if the feedback rule mirrors the estimate h, and otherwise 0.
func feedbackMirrorBytes(run config.Config, dim int) int64 {
	if run.Compress.ServerMemory().Memory != "per-client" {
		return 0
	}
	return int64(run.Clients.Capacity()) * vectorBytes(run, dim)
}

// vectorBytes returns the size in bytes of one parameter vector.
func vectorBytes(run config.Config, dim int) int64 {
	if run.Problem.Float64() {
		return 8 * int64(dim)
	}
	return 4 * int64(dim)
}

// Disk space that a node needs besides the log since the newest snapshot.
const (
	snapshotsOnDisk    = 3         // raft keeps two, and writes the next
	spilledModelCopies = 2         // replaced versions that are still downloaded or evaluated
	logSlackBytes      = 320 << 20 // entries before the newest snapshot, and recycled log files
)

// maxDiskBytes returns the disk space that a node needs for a run, without a recorded log and
// without the CSV files, which grow for as long as the run lasts.
func maxDiskBytes(run config.Config, dim int, spills bool) int64 {
	model, update := vectorBytes(run, dim), encodedBytes(run, run.Compress, dim)
	state, _ := ledger.CountVectors(run.Ledger(), run.Compress, run.Outer.Optimiser)
	total := findSnapshotThreshold(model) + logSlackBytes
	total += model // the final model
	if every := run.Checkpoint.Every.Versions; every > 0 {
		total += int64(run.Stop.Versions/every) * model
	}
	if run.KeepsBestModel() {
		total += 2 * model // the best model, and the next while it is written
	}
	if spills {
		state--                                 // the window's sum is zero after a commit, and takes no space
		total += int64(run.InFlight()) * update // the log grows until the commit
		total += min(int64(run.InFlight())*update, bufferQuotaInDenseUpdates*model) + spilledModelCopies*model
		if deltaBytes(run, dim) > 0 {
			total += model
		}
	}
	return total + snapshotsOnDisk*(int64(state)*model+feedbackMirrorBytes(run, dim))
}

// EstimateNeed returns the memory and the disk space that a node needs for a model with dim
// parameters.
func EstimateNeed(run config.Config, dim int) capacity.Need {
	return estimateNeed(run, dim, vectorBytes(run, dim) > maxInMemoryModelBytes)
}

// Earlier releases refused larger models and updates. A run within these limits may have worked with
// less than the bounds, so it is refused only if not even the state and the final model would fit.
const (
	maxDimOfEarlierReleases         = 1 << 28
	maxUpdateBytesOfEarlierReleases = 256 << 20
)

func estimateNeed(run config.Config, dim int, spills bool) capacity.Need {
	run = run.ForModel(dim)
	need := capacity.Need{Process: "a node", Parameters: dim, Disk: capacity.Range{Max: maxDiskBytes(run, dim, spills)}}
	if need.Memory.Max = maxBytesWithoutSpilling(run, dim); spills {
		need.Memory.Max = maxBytesWithSpilling(run, dim)
	}
	need.Memory.Min, need.Disk.Min = need.Memory.Max, need.Disk.Max
	if dim <= maxDimOfEarlierReleases && (!run.Compress.Lossless() || vectorBytes(run, dim) <= maxUpdateBytesOfEarlierReleases) {
		state, _ := ledger.CountVectors(run.Ledger(), run.Compress, run.Outer.Optimiser)
		need.Memory.Min, need.Disk.Min = int64(state)*vectorBytes(run, dim), vectorBytes(run, dim)
	}
	return need
}

// resourcePlan says how a node uses its machine.
type resourcePlan struct {
	capacity.Need
	machine capacity.Machine
	spills  bool
	sums    bool // the node has the memory to pre-aggregate updates
}

// planResources decides whether the node spills. It returns an error if the machine is too small
// for the run.
func (c *Config) planResources(dim int) (p resourcePlan, err error) {
	if c.machine != nil {
		p.machine = *c.machine
	} else {
		p.machine = capacity.Measure(c.Dir)
	}
	limit := cmp.Or(p.machine.Memory, math.MaxInt64)
	if os.Getenv("GOMEMLIMIT") != "" {
		limit = min(limit, debug.SetMemoryLimit(-1))
	}
	model, connections := vectorBytes(c.Run, dim), EstimateConnectionBytes(c.countConnectingWorkers())
	lacksMemory := model >= minSpilledModelBytes && limit < maxBytesWithoutSpilling(c.Run.ForModel(dim), dim)+connections
	p.spills = model > maxInMemoryModelBytes || lacksMemory || c.alwaysSpill
	p.Need = estimateNeed(c.Run, dim, p.spills)
	p.Memory.Max += connections
	if p.sums = !p.spills; p.spills && len(c.Members) > 1 { // alone, a node would save only writes to its own disk
		extra := spilledSumBytes(c.Run, dim)
		if p.sums = extra <= spillSlackBytes/4 || p.Memory.Max+extra <= limit; p.sums {
			p.Memory.Max += extra
		}
	}
	return p, p.machine.Check(p.Need)
}

// spilledSumBytes returns the memory that pre-aggregation adds to maxBytesWithSpilling: the leader's
// copy of the window's sum, and a dense sum in place of the update that is being applied.
func spilledSumBytes(run config.Config, dim int) int64 {
	model := vectorBytes(run, dim)
	extra := model + max(0, model-encodedBytes(run, run.Compress, dim))
	return extra + extra*spillGarbagePercent/100
}

// planResourcesLocked checks the machine, says what the run needs, and configures the node for a
// model with dim parameters. Only its first call has an effect.
func (n *node[T]) planResourcesLocked(dim int) error {
	if n.hasPlannedResources {
		return nil
	}
	plan, err := n.cfg.planResources(dim)
	if err != nil {
		return err
	}
	plan.machine.Announce(n.log.With(zap.Bool("spills", plan.spills)), plan.Need)
	n.hasPlannedResources = true
	n.spiller.isEnabled.Store(plan.spills)
	n.hasMemoryForSums = plan.sums
	if n.cfg.OwnProcess {
		plan.configureGC(n.cfg.Run, dim)
		if !plan.spills && vectorBytes(n.cfg.Run, dim) >= minSpilledModelBytes { // a node that spills has no memory to round up
			hugepages.EnableForHeap()
		}
	}
	return nil
}

// configureGC configures the garbage collector so that the process stays within the plan. GOGC and
// GOMEMLIMIT take precedence.
func (p *resourcePlan) configureGC(run config.Config, dim int) {
	// Collections are rare for a small model. With a larger one, the fresh pages for that much garbage
	// would cost far more than the collections.
	percent := int(min(100*garbageBytesPerVector/max(vectorBytes(run, dim), 1), maxGarbagePercent))
	limit := p.Memory.Max - gcOverheadBytes(run, dim)
	if p.spills {
		percent = max(spillGarbagePercent, int(100*minSpillGarbageBytes/(p.Memory.Max-binaryOverheadBytes)))
		limit = p.Memory.Max - binaryOverheadBytes
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
}
