package worker

import (
	"weir/compress"
	"weir/config"
	"weir/internal/capacity"
	"weir/vec"
)

// EstimateNeed returns the memory and the disk space that a worker needs for a model of dim
// parameters, if it hosts that many clients and trains on that many cores. Like MaxMemoryBytes, it
// excludes the data, the clients' states, and whatever trains.
func EstimateNeed[T vec.Float](run config.Config, dim, clients, cores int) capacity.Need {
	model, feedback := int64(dim)*int64(vec.Size[T]()), int64(feedbackVectorCount(run.Compress.Feedback))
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
	machine, need := capacity.Measure(cfg.Dir), EstimateNeed[T](cfg.Run, dim, len(cfg.Clients), cfg.Cores)
	if err := machine.Check(need); err != nil {
		return err
	}
	machine.Announce(cfg.Log, need)
	return nil
}
