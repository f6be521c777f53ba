package cli

import "weir/cli/bench"

type benchCmd struct {
	Sim       bench.SimCmd       `cmd:"" help:"Measure the speed and memory of the simulator."`
	Compress  bench.CompressCmd  `cmd:"" help:"Measure the speed and size of compression."`
	Path      bench.PathCmd      `cmd:"" help:"Measure every stage of an update, from the client to the next model version."`
	Methods   bench.MethodsCmd   `cmd:"" help:"Measure the cost of an update and of a compressed version for a large model."`
	Waterfill bench.WaterfillCmd `cmd:"" help:"Measure the speed of water-filling."`
	Ingest    bench.IngestCmd    `cmd:"" help:"Measure how many updates per second a cluster commits."`
	Workers   bench.WorkersCmd   `cmd:"" help:"Measure what many workers cost a cluster."`
	Selection bench.SelectionCmd `cmd:"" help:"Measure client selection among a million clients."`
	Trainer   bench.TrainerCmd   `cmd:"" help:"Measure the overhead that weir adds to external trainers."`
}
