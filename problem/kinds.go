package problem

import (
	"context"
	"fmt"
	"io"
	"sync"

	"weir/kind"
)

// Config has the settings of one kind of problem. Its tagged fields are keys of the section
// problem.
type Config interface {
	// Open returns the problem: a Problem[float32] or a Problem[float64]. A *kind.Fault names the
	// invalid key, such as problem.file or clients.count. The end of ctx ends the opening only.
	Open(ctx context.Context, r Run) (any, error)
	// Float64 reports whether the problem's arithmetic is float64, not float32.
	Float64() bool
	// Measures are the metrics that may end a run or head a report, the most important first.
	Measures() []Measure
}

// Kinds is the table of all kinds of problems. Each package below this one adds its kind, and other
// modules may add more.
var Kinds = kind.NewTable[Config]("problem")

// StepKeys are the config's keys for kinds of problems whose clients train in steps.
var StepKeys = []string{
	"local.optimizer", "local.lr", "local.batch", "local.epochs", "local.steps", "local.steps_by_speed", "local.budget",
	"local.schedule",
}

// ByBlock is a Config that reports whether each client owns a part of the vector that no other
// client changes.
type ByBlock interface{ OwnsBlocks() bool }

// HoldsOut is a Config whose problem is a ByClient.
type HoldsOut interface{ HoldsOut() }

// Reads is a Config whose problem is read from files.
type Reads interface {
	// Files returns their paths. Folders among them do not matter, and some may be missing.
	Files() []string
}

// Planned is a Config whose rounds use a number of samples that is known before they begin.
type Planned interface {
	// Plan returns the number of samples that a round of a client with n samples uses, counted once
	// for each use.
	Plan(l Local, n int, r Round) int
}

// Run has the settings of a run that its problem depends on.
type Run struct {
	Name       string
	Clients    int
	Seed       uint64
	Local      Local
	Validation bool   // evaluate on a part of the training data that is held out from the clients
	Target     string // metric that ends the run, or empty
	Best       string // metric whose best model is kept, or empty
	Schedule   Schedule
	Rules      Rules
	// Start is the path of problem.start, for what a problem takes from it besides the initial model:
	// frozen tensors, or the preprocessing of its data. It is empty in runs of earlier rules, and a
	// cluster's worker may lack the file: see Description.StartDigest.
	Start string
	Machine
}

// Schedule returns the factor of Local.LR in a round that starts from a version. It is nil if the
// rate is constant.
type Schedule func(version uint64) float64

// Of returns the learning rate lr at a version.
func (s Schedule) Of(lr float64, version uint64) float64 {
	if s == nil {
		return lr
	}
	return lr * s(version)
}

// Machine is what a problem finds on the machine that opens it.
type Machine struct {
	Data    string       // folder of the named data sets
	Shared  *sync.Map    // data sets that several runs of a process have in common; nil keeps none
	Logs    string       // folder for the output of trainers; empty keeps none
	Print   func(string) // gets what trainers print, line by line; may be nil
	Warn    func(error)  // told what a person should look at; may be nil
	Cluster bool         // the run is a cluster's, and not a simulation
	// Hosted are the clients whose rounds are worked on here; none stands for all.
	Hosted []uint32
	// Processes is the number of a trainer's processes here; 0 is as the config says.
	Processes int
	// Devices are the GPUs of trainers here; nil is as the config says.
	Devices []string
	// Wrap stands before the command of every trainer here, such as a jail.
	Wrap []string
	// Attached are the descriptors of a socket and of shared memory, if this process was started by
	// a trainer (trainer/PROTOCOL.md).
	Attached []int
}

// Local are the settings of a client's local work.
type Local struct {
	LR          float64 `json:"lr"`
	Momentum    float64 `json:"momentum"`
	WeightDecay float64 `json:"weight_decay"`
	Clip        float64 `json:"clip"`   // largest norm of a step's gradient; 0 is no bound
	Prox        float64 `json:"prox"`   // mu of FedProx
	Batch       int     `json:"batch"`  // samples of a step; 0 is all of the client's
	Epochs      float64 `json:"epochs"` // passes over the client's data in a round
	Steps       int     `json:"steps"`  // instead of Epochs, if above 0
}

// Close releases what an open problem holds besides memory.
func Close(opened any) error {
	if c, ok := opened.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// Fault returns a *kind.Fault for a key.
func Fault(key, format string, args ...any) error {
	return &kind.Fault{Key: key, Err: fmt.Errorf(format, args...)}
}
