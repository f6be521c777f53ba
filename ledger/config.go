package ledger

import (
	"errors"
	"fmt"
	"math"

	"weir/aggregate"
	"weir/internal/semantics"
	"weir/kind"
	"weir/schedule"
	"weir/selection"
	"weir/staleness"
)

// Rules is the semantics version of a run: it fixes how commands become decisions, and how
// decisions change the model. A run keeps the semantics version that it started with, which is
// stored in its first log entry and in its snapshots.
type Rules uint8

// The semantics versions. The package internal/semantics lists the behaviours of each.
const (
	// FirstRules is the semantics version of release 0.1.0, whose logs and snapshots name none.
	FirstRules Rules = semantics.Release010
	// RulesV3 is the semantics version of release 0.2.0.
	RulesV3 Rules = semantics.Release020
	// RulesV4 is the semantics version of release 0.3.0.
	RulesV4 Rules = semantics.Release030
	// RulesV5 is the semantics version of release 0.4.0.
	RulesV5 Rules = semantics.Release040
	// RulesV6 is the semantics version of release 0.5.0.
	RulesV6 Rules = semantics.Release050
	// RulesV7 is the semantics version of release 0.6.0.
	RulesV7 Rules = semantics.Release060
	// RulesV8 is the semantics version of release 0.7.0.
	RulesV8 Rules = semantics.Release070
	// RulesV9 is the semantics version of release 0.8.0.
	RulesV9 Rules = semantics.Release080
	// NewestRules is the semantics version of new runs.
	NewestRules Rules = semantics.Newest
)

// IsSupported reports whether this build implements the semantics version.
func (r Rules) IsSupported() bool { return r == FirstRules || r >= RulesV3 && r <= NewestRules }

// Config holds all inputs of the ledger's decisions other than the commands.
type Config struct {
	Rules       Rules
	Seed        uint64
	Clients     int // expected number of clients, for Uptake and preallocation; any number may register
	Concurrency int // maximum number of clients that train at the same time, at least 1
	Dropouts    bool
	SizedLater  bool // clients state their sizes with their first updates (Command.Size)
	Aggregate   aggregate.Config
	Staleness   staleness.Config
	Selection   selection.Config
	Density     float64         // compress.density, which the selection rule may distribute among clients
	Schedule    schedule.Config // learning rate schedule of the server optimiser
	Stop        Bounds

	// MaxClients, if positive, lets clients with lower numbers register in any order once the run has started.
	MaxClients int
	// GrowsConcurrency lets all clients train at once, however many register.
	GrowsConcurrency bool

	// RoundSteps is the configured number of optimiser steps in a round, or 0 if it is not known in advance.
	RoundSteps int
	// WeighsSteps says that the weights or the server optimiser depend on each update's optimiser steps.
	WeighsSteps bool
	// FollowsScript says that a script's timeline is the step budget: see PlanVersion.
	FollowsScript bool
	// AwaitsAllScripts says that the end of one client's script does not end the run, since the others may still write files.
	AwaitsAllScripts bool
	// MeasuresGain says that the server optimiser is outer.Gain. It needs FollowsScript.
	MeasuresGain bool
	// IsAsynchronous says that a script's rounds close by the clock: see ScriptWindow. It needs FollowsScript.
	IsAsynchronous bool
	// HasProbes says that a client's first round may be a short one, which measures its speed.
	HasProbes bool

	// FixedWindows makes every window close at its buffer size, for a program that counts rounds by versions.
	FixedWindows bool
	// StatesFedBuff says that the user has named the policy, so fedbuff does not stand for the adaptive one.
	StatesFedBuff bool

	ClientPrivacy bool // updates are clipped and versions get noise; see Model.Noise
	SamplePrivacy bool // updates have the noise of DP-SGD, which weights and the norm bound allow for
}

// CountsSteps reports whether admit commands have Command.Steps.
func (c Config) CountsSteps() bool { return c.Stop.Steps > 0 || c.WeighsSteps }

// Bounds holds the stop conditions of a run, which stops at the first one it reaches. A zero field
// sets no limit.
type Bounds struct {
	Versions uint64
	Time     int64 // nanoseconds
	Target   *Target
	Updates  uint64 // committed updates
	Steps    uint64 // committed optimiser steps; a run has this limit from its start, or never
	AtStart  bool   // the run stops before its first round
}

// Target is a stop condition on a metric. It is reached when the mean of the last Mean evaluations
// is Value or better.
type Target struct {
	Value   float64
	Smaller bool // smaller values are better, as for a loss
	Mean    int
}

// Validate returns all errors in c, each prefixed with its config key.
func (c Config) Validate() error {
	var errs []error
	if !c.Rules.IsSupported() {
		errs = append(errs, fmt.Errorf("rules: %d: this build does not support that semantics version", c.Rules))
	}
	if c.Clients < 0 {
		errs = append(errs, fmt.Errorf("clients: %d: must not be negative", c.Clients))
	}
	if c.Concurrency < 1 {
		errs = append(errs, fmt.Errorf("concurrency: %d: must be at least 1", c.Concurrency))
	}
	if t := c.Stop.Target; c.Stop.Time < 0 || t != nil && (math.IsNaN(t.Value) || math.IsInf(t.Value, 0) || t.Mean < 1) {
		errs = append(errs, errors.New("stop: time must not be negative, and target must be a finite number, averaged over at least 1 evaluation"))
	}
	if _, ok := c.Aggregate.Memory.(aggregate.MeanMemory); ok && c.Aggregate.Aggregator().ScalesWeights() {
		errs = append(errs, errors.New("aggregate.memory: must be none, because mean would ignore the weights that aggregate.combine sets"))
	}
	return errors.Join(append(errs, kind.Check(c.Aggregate), kind.Check(c.Staleness), kind.Check(c.Selection))...)
}
