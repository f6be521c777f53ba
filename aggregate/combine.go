package aggregate

import "weir/kind"

// Combiner is an aggregation function: it turns the updates of a window into the next server step.
// A function written in Go implements Aggregator; ByProgram runs an external program. Combiner
// itself has no methods, so that types written for earlier releases still satisfy it.
type Combiner interface{}

// Aggregator is an aggregation function written in Go. It scales the weight of each update before
// the update enters the window's sum, which is enough for robust rules such as clipping to the
// median norm. It needs no vectors, so it also works with sparse and pre-aggregated updates. Add an
// implementation to Combiners to make it a value of aggregate.combine.
//
// Every replica calls the methods, so they must be deterministic and keep no state.
type Aggregator interface {
	// ScalesWeights reports whether WeightFactor can differ from 1. If so, the ledger tracks the
	// median norm for Arrival, and refuses MeanMemory, which ignores the weights of updates.
	ScalesWeights() bool
	// WeightFactor returns the multiplier, in [0, 1], for the weight of an admitted update. The
	// normaliser is not scaled, so a factor below 1 shortens the server step. A second call, with
	// the norms of the changes to the normalisation statistics, scales those changes further.
	WeightFactor(a Arrival) float64
}

// Arrival describes an admitted update to an Aggregator.
type Arrival struct {
	Norm        float64 // L2 norm of the decoded update
	Clients     int     // number of clients that have registered
	Concurrency int     // maximum number of clients that train at the same time

	// MedianNorm is the upper median of the clients' newest norms, including this update's, with the
	// precision of a NormCode. ClientsInMedian is the number of clients that it covers. Both are 0
	// unless the Aggregator scales weights.
	MedianNorm      float64
	ClientsInMedian int
}

// Aggregator returns c.Combine if it implements Aggregator, and otherwise Sum, which leaves the
// weights unchanged.
func (c Config) Aggregator() Aggregator {
	if a, ok := c.Combine.(Aggregator); ok {
		return a
	}
	return Sum{}
}

// UsesProgram reports whether an external program aggregates the updates.
func (c Config) UsesProgram() bool {
	_, ok := c.Combine.(ByProgram)
	return ok
}

// Combiners is the table of all aggregation functions.
var Combiners = kind.NewTable("aggregation function", sumCombinerKind, clipCombinerKind, programCombinerKind)

// Sum is the default aggregation function: the weighted sum of the updates, which the server
// optimiser applies.
type Sum struct{}

var sumCombinerKind = kind.Kind[Combiner]{
	Name: "sum", Doc: "weighted sum of the updates, applied by the server optimiser (outer.kind)", Default: Sum{},
}

// ScalesWeights implements Aggregator.
func (Sum) ScalesWeights() bool { return false }

// WeightFactor implements Aggregator.
func (Sum) WeightFactor(Arrival) float64 { return 1 }

// ByProgram is the aggregation function that runs a user's program to compute the next model from
// the individual updates. The struct holds only the settings: the ledger buffers the updates, and
// the simulator or the coordinator calls the program.
type ByProgram struct {
	Command []string       `yaml:"command" example:"[python, median.py]" doc:"command line of the aggregation program; by default problem.command"`
	Folder  kind.Path      `yaml:"folder" method:"-" doc:"working directory of the aggregation program; by default the config's folder"`
	Timeout kind.Duration  `yaml:"timeout" method:"-" doc:"timeout for aggregating one version, after which the program counts as hung; 0 is no limit"`
	Name    string         `yaml:"name" doc:"name of the aggregation function in summaries and reports"`
	Args    map[string]any `yaml:"args" doc:"hyperparameters of the aggregation function"`
}

var programCombinerKind = kind.Kind[Combiner]{
	Name: "program", Doc: "custom aggregation function, written in Python", Default: ByProgram{Folder: "."},
	Brings: [][]string{{"aggregate.max_norm=0"}}, // no norm bound: the program sees every update
}

// Program is a policy that closes rounds as FedAvg does, and aggregates with ByProgram.
type Program struct{ FedAvg }

var programKind = kind.Kind[Policy]{
	Name: "program", Doc: "synchronous rounds with a custom aggregation function, written in Python", Default: Program{},
	Brings: [][]string{{"aggregate.weights=share", "staleness.kind=constant"}, {"aggregate.combine=program"}},
}
