package coordinator

import (
	"os"
	"runtime/debug"

	"weir/config"
	"weir/ledger"
)

const (
	encodedModelCopies  = maxCachedModels + 1     // encoded models: the download cache plus the delta ring
	partialUpdateCopies = 3                       // copies of a partially replicated update while a snapshot is written
	memorySlackBytes    = 150<<20 + minCacheBytes // buffers, small in-flight updates and garbage
	binaryOverheadBytes = 100 << 20               // memory that the garbage collector does not account for
)

// MaxMemoryBytes returns the upper bound on a node's memory use, in bytes, for a model with dim parameters.
// See docs/benchmarks.md#memory.
func MaxMemoryBytes(run config.Config, dim int) int64 {
	models := ledger.Vectors(run.Ledger(), run.Compress, run.Outer.Optimiser) + encodedModelCopies
	others := 2*feedbackMirrorBytes(run, dim) + memorySlackBytes + gcOverheadBytes(run, dim) // snapshots copy mirrors on write
	if run.Compress.Lossless() {                                                             // updates are as large as the model
		models += min(run.InFlight(), bufferQuotaInDenseUpdates) + partialUpdateCopies
	} else {
		others += vectorBytes(run, dim) / 4 // compressed updates waiting for the next commit
	}
	return int64(models)*vectorBytes(run, dim) + others
}

// gcOverheadBytes returns the bytes that GOMEMLIMIT does not cover: the binary, and one extra
// vector that is allocated during a collection.
func gcOverheadBytes(run config.Config, dim int) int64 {
	return binaryOverheadBytes + vectorBytes(run, dim)
}

// feedbackMirrorBytes returns the size in bytes of the server-side error-feedback state: one vector
// per client if the feedback rule mirrors the estimate h, and otherwise 0.
func feedbackMirrorBytes(run config.Config, dim int) int64 {
	if run.Compress.ServerMemory().Memory != "per-client" {
		return 0
	}
	return int64(run.Clients.Count) * vectorBytes(run, dim)
}

// vectorBytes returns the size in bytes of one parameter vector.
func vectorBytes(run config.Config, dim int) int64 {
	if run.Problem.Float64() {
		return 8 * int64(dim)
	}
	return 4 * int64(dim)
}

// configureGC configures the garbage collector so that collections are rare and the process stays
// within the bound given by Memory. GOGC and GOMEMLIMIT take precedence.
func (c *Config) configureGC(dim int) {
	if !c.OwnProcess {
		return
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(MaxMemoryBytes(c.Run, dim) - gcOverheadBytes(c.Run, dim))
	}
}
