package problem

import (
	"context"
	"fmt"
	"io"
	"sync"

	"weir/internal/phase"
	"weir/kind"
)

// Config holds the settings of one kind of problem. Its tagged fields are the config keys in the
// section "problem".
type Config interface {
	// Open returns the problem: a Problem[float32] or a Problem[float64]. A *kind.Fault names the
	// invalid key, such as problem.file or clients.count. Cancelling ctx aborts only the opening.
	Open(ctx context.Context, r Run) (any, error)
	// Float64 reports whether the problem's arithmetic is float64, not float32.
	Float64() bool
	// Measures returns the metrics usable as stop targets and report headlines, most important
	// first.
	Measures() []Measure
}

// Kinds is the registry of problem kinds. Each subpackage registers its own kind, and other modules
// may add more.
var Kinds = kind.NewTable[Config]("problem")

// StepKeys lists the config keys used by the problem kinds whose clients take gradient steps.
var StepKeys = []string{
	"local.optimizer", "local.lr", "local.batch", "local.epochs", "local.steps", "local.steps_by_speed", "local.budget",
	"local.schedule", "local.shorten_slow_rounds", "local.lr_changes", "stop.steps",
}

// ByBlock is a Config that may use block-coordinate updates: each client owns a block of the
// parameter vector that no other client changes.
type ByBlock interface{ OwnsBlocks() bool }

// HoldsOut marks a Config whose problem supports federated evaluation, by implementing ByClient.
type HoldsOut interface{ HoldsOut() }

// Reads is a Config whose problem is read from files.
type Reads interface {
	// Files returns the input paths. Folders among them are ignored, and some paths may not exist.
	Files() []string
}

// Planned is a Config that can predict how many samples a round will process.
type Planned interface {
	// Plan returns the number of samples processed in one round by a client with n samples,
	// counting repeats.
	Plan(l Local, n int, r Round) int
}

// Run holds the run settings that a problem depends on.
type Run struct {
	Name       string
	Clients    int
	Machines   int // the clients with which the run begins; Clients includes those that may be added
	Seed       uint64
	Local      Local
	Validation bool   // evaluate on a part of the training data that is held out from the clients
	Target     string // name of the early-stopping metric, or empty
	Best       string // name of the metric that selects the best checkpoint, or empty
	Schedule   Schedule
	Rules      Rules
	// ScheduledRate is Local.LR times Schedule without its rounding error. It is nil without local.lr_changes.
	ScheduledRate func(version uint64) float64
	// StepBudget is stop.steps, or 0.
	StepBudget uint64
	// BitsPerSecond is the rate of a simulated client's link, or 0 if it has no limit.
	BitsPerSecond float64
	// BudgetSchedule returns the multiplier of Local.LR for a share of StepBudget. It is nil unless
	// local.schedule follows the budget. LearningRate combines it with Schedule.
	BudgetSchedule func(share float64) float64
	// Start is the path of the warm-start file, problem.start. A problem reads frozen tensors or
	// its preprocessing from that file. Start is empty in runs with older Rules, and a worker in a
	// cluster may lack the file: see Description.StartDigest.
	Start string
	// OwnData is true if each machine has only the data of its own clients.
	OwnData bool
	// MustValidate is false if federated evaluation is only a default, which a trainer that knows
	// nothing of it must survive.
	MustValidate bool
	// PrivateSGD is the plan that every round must follow with privacy.kind: sample; otherwise nil.
	PrivateSGD *PrivateSGD
	// ChangedLocalKeys lists the keys of the section local that differ from their defaults.
	ChangedLocalKeys []string
	// StatesPartition is true if the user has chosen how the data is divided. It decides only on a warning.
	StatesPartition bool
	// NeedsESS is true if the staleness rule depends on the effective sample size of a round.
	NeedsESS bool
	// IsUnlimited is true if the config has no stop condition, so that only its scripts end the run.
	IsUnlimited bool
	// CallsCombine and CallsSelect are true if a program aggregates the updates, or selects the clients.
	CallsCombine, CallsSelect bool
	// SelectionArgs holds the hyperparameters of a selection program.
	SelectionArgs map[string]any
	// AggregationArgs holds those of an aggregation program.
	AggregationArgs map[string]any
	Machine
}

// Schedule is a learning rate schedule: it returns the multiplier of Local.LR for a round that
// starts from the given model version. It is nil if the learning rate is constant.
type Schedule func(version uint64) float64

// Of returns the learning rate lr, scaled for the given model version.
func (s Schedule) Of(lr float64, version uint64) float64 {
	if s == nil {
		return lr
	}
	return lr * s(version)
}

// RoundSteps sums the optimiser steps of some open rounds.
type RoundSteps struct {
	Done    int `json:"done"`
	Planned int `json:"planned"`
}

// Machine holds the local settings of the machine that opens a problem.
type Machine struct {
	Data    string       // folder of the named data sets
	Shared  *sync.Map    // cache of data sets shared by the runs of one process; nil disables caching
	Logs    string       // folder for trainer logs; empty disables them
	Print   func(string) // receives the trainers' output line by line; may be nil
	Warn    func(error)  // receives warnings for the user; may be nil
	Cluster bool         // true in a cluster run, false in a simulation
	// ShowSteps is told every second how far the trainers have come in their long rounds; it may be nil.
	ShowSteps func(RoundSteps)
	// PrintsErrors gives Print the trainers' standard error too.
	PrintsErrors bool
	// ShowPhases is told every second what the prepared scripts are doing; it may be nil.
	ShowPhases func([]phase.Status)
	// OtherData lists a site's further data folders, which may hold its own table.
	OtherData []string
	// Hosted lists the clients that train on this machine; empty means all clients.
	Hosted []uint32
	// Processes overrides the configured number of trainer processes on this machine, unless 0.
	Processes int
	// Devices overrides the configured GPUs of the trainers on this machine, unless nil.
	Devices []string
	// Env holds variables, as NAME=VALUE, that trainers get in addition to those of this process.
	Env []string
	// Wrap is a command prefix for every trainer on this machine, such as a sandbox.
	Wrap []string
	// Attached holds the file descriptors of a socket and of shared memory, if a trainer started
	// this process (trainer/PROTOCOL.md).
	Attached []int
	// Functions is set instead if that program only aggregates or selects.
	Functions *AttachedFunctions
	// AgreeSchema discloses the summary of this site's table to the run, and waits for the schema
	// that all sites share. It is nil except on a worker.
	AgreeSchema func(context.Context, *TableSummary) (*Schema, error)
	// MinRows is the size below which a table's summary discloses no statistics.
	MinRows int
	// UsableColumns and PersonColumn are the site's limits on its table: see dataset.Options.
	UsableColumns []string
	PersonColumn  string
}

// Local holds the hyperparameters of a client's local training.
type Local struct {
	LR          float64 `json:"lr"`
	Momentum    float64 `json:"momentum"`
	WeightDecay float64 `json:"weight_decay"`
	Clip        float64 `json:"clip"`   // gradient clipping: maximum gradient norm; 0 disables clipping
	Prox        float64 `json:"prox"`   // proximal coefficient mu of FedProx
	Batch       int     `json:"batch"`  // batch size; 0 means all of the client's samples
	Epochs      float64 `json:"epochs"` // local epochs per round
	Steps       int     `json:"steps"`  // local steps per round; overrides Epochs if above 0

	// Overlap is how many of the next round's Steps a client takes before that round's model arrives.
	Overlap int `json:"overlap,omitzero"`
	// HasAutoOverlap says that Round.Overlap takes the place of Overlap, if the problem has Description.CanOverlap.
	HasAutoOverlap bool `json:"auto_overlap,omitzero"`
}

// Close releases an open problem's resources, if the problem is an io.Closer.
func Close(opened any) error {
	if c, ok := opened.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// Fault returns a validation error, a *kind.Fault, for a config key.
func Fault(key, format string, args ...any) error {
	return &kind.Fault{Key: key, Err: fmt.Errorf(format, args...)}
}

// AttachedFunctions is a program that has started this process, and serves a run's aggregation function,
// its selection function, or both over one connection.
type AttachedFunctions struct {
	Socket, Memory    int // file descriptors
	Combines, Selects bool
	Opened            any // the connection, once a function has needed it
}

// ScriptStatus is the present phase of a prepared script, as Machine.ShowPhases gets it.
type ScriptStatus = phase.Status

// PhaseName names a phase of a prepared script.
type PhaseName = phase.Name
