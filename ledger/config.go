package ledger

import (
	"errors"
	"fmt"
	"math"

	"weir/aggregate"
	"weir/kind"
	"weir/schedule"
	"weir/selection"
	"weir/staleness"
)

// Rules is the number of the rules by which commands become decisions, and decisions a model. A run
// keeps the rules that it began with: its first log entry has their number, and so have snapshots.
type Rules uint8

// The rules so far.
const (
	// FirstRules are those of runs whose log and snapshots name none. The stride of an update
	// memory is constant.
	FirstRules  Rules = iota
	strideRules       // it adapts, and is at most aggregate.LongestStride
	foldRules         // it may be longer, and the log may have sums in place of updates

	// RulesV3 are those of release 0.2.0: memories are running means, and slow clients shorten the
	// stride.
	RulesV3

	// RulesV4 are the first after release 0.2.0: statistics are averaged as values.
	RulesV4

	// NewestRules are those of new runs. Code that depends on a change compares with the rules that
	// brought it.
	NewestRules Rules = iota - 1
)

// Config has all inputs of the ledger's decisions except the commands.
type Config struct {
	Rules       Rules
	Seed        uint64
	Clients     int // that are expected, to allocate their state at once; any number may register
	Concurrency int // clients at work at the same time, at least 1
	Dropouts    bool
	Aggregate   aggregate.Config
	Staleness   staleness.Config
	Selection   selection.Config
	Density     float64         // compress.density, which selection may divide among the clients
	Schedule    schedule.Config // of the outer learning rate
	Stop        Bounds
}

// Bounds are the stop conditions of a run; the first one reached ends it. Zero is no bound.
type Bounds struct {
	Versions uint64
	Time     int64 // nanoseconds
	Target   *Target
}

// Target is reached when the mean of the last Mean evaluations is Value or better.
type Target struct {
	Value   float64
	Smaller bool // smaller is better, as for a loss
	Mean    int
}

// Validate returns every fault of c, each beginning with its key.
func (c Config) Validate() error {
	var faults []error
	if c.Clients < 0 {
		faults = append(faults, fmt.Errorf("clients: %d: must not be negative", c.Clients))
	}
	if c.Concurrency < 1 {
		faults = append(faults, fmt.Errorf("concurrency: %d: must be at least 1", c.Concurrency))
	}
	if t := c.Stop.Target; c.Stop.Time < 0 || t != nil && (math.IsNaN(t.Value) || math.IsInf(t.Value, 0) || t.Mean < 1) {
		faults = append(faults, errors.New("stop: a bound must be a number that is not negative"))
	}
	return errors.Join(append(faults, kind.Check(c.Aggregate), kind.Check(c.Staleness), kind.Check(c.Selection))...)
}
