package aggregate

import "weir/kind"

// Combiner is an aggregation function: it turns the updates of a window into the next server step.
type Combiner interface{}

// Combiners is the table of all aggregation functions.
var Combiners = kind.NewTable("aggregation function", sumKind, byProgramKind)

// Sum is the default aggregation function: the weighted sum of the updates, which the server
// optimiser applies.
type Sum struct{}

var sumKind = kind.Kind[Combiner]{
	Name: "sum", Doc: "weighted sum of the updates, applied by the server optimiser (outer.kind)", Default: Sum{},
}

// ByProgram is the aggregation function that runs a user's program to compute the next model from
// the individual updates. The struct holds only the settings: the ledger buffers the updates, and
// the simulator or the coordinator calls the program.
type ByProgram struct {
	Command []string      `yaml:"command" example:"[python, median.py]" doc:"command line of the aggregation program; by default problem.command"`
	Folder  kind.Path     `yaml:"folder" doc:"working directory of the aggregation program; by default the config's folder"`
	Timeout kind.Duration `yaml:"timeout" doc:"timeout for aggregating one version, after which the program counts as hung; 0 is no limit"`
}

var byProgramKind = kind.Kind[Combiner]{
	Name: "program", Doc: "custom aggregation function, written in Python", Default: ByProgram{Folder: "."},
	Brings: [][]string{{"aggregate.max_norm=0"}}, // no norm bound: the program sees every update
}

// Program is a policy that closes rounds as FedAvg does, and aggregates with ByProgram.
type Program struct{ FedAvg }

var programKind = kind.Kind[Policy]{
	Name: "program", Doc: "synchronous rounds with a custom aggregation function, written in Python", Default: Program{},
	Brings: [][]string{{"aggregate.weights=share", "staleness.kind=constant"}, {"aggregate.combine=program"}},
}
