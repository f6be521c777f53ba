package aggregate

import (
	"math"

	"weir/kind"
)

// Never is a timestamp later than any other. It stands for "no deadline".
const Never = math.MaxInt64

// Policy is an aggregation policy: it decides when the window closes. The ledger consults it after
// every arrival, and at the times that Due returns. A policy may also implement the optional
// interfaces below.
type Policy interface {
	// Full reports whether the window should close with the number of updates that have arrived.
	// awaited is the number of clients that may still respond.
	Full(arrived, awaited int) bool
	// Due returns the deadline of a window that opened at the given time, or Never. Times are in
	// nanoseconds since the run began.
	Due(opened int64) int64
	// Participation sets each[i] to the expected number of client i's updates per window, and
	// reports whether the values are exact. Inexact values serve as the prior of an estimate.
	Participation(each []float64, p Population) (exact bool)
}

// Policies is the table of all aggregation policies.
var Policies = kind.NewTable("aggregation policy", fedAvgKind, fedAsyncKind, fedBuffKind, fedFixKind, co2Kind, programKind, adaptiveKind)

// InRounds marks a synchronous Policy, whose clients are selected together when a window opens.
// Under other policies a client is selected whenever a concurrency slot is free.
type InRounds interface{ InRounds() }

// Quorate is a Policy with a quorum: it may close a window before all its clients have responded.
type Quorate interface {
	// Enough returns the quorum (the fraction of the window's clients that must respond, 0 for all)
	// and the grace period in nanoseconds for which the window then waits for the rest.
	Enough() (share float64, grace int64)
}

// Dividing is a Policy with a fixed buffer size, Quota, by which it divides the window's sum.
type Dividing interface{ Quota() int }

// Mixing is a Policy that multiplies every update by a fixed mixing weight, Gain.
type Mixing interface{ Gain() float64 }

// Timed is a Policy that commits at fixed intervals.
type Timed interface {
	// Period returns the time between commits in nanoseconds. 0 means the median of the clients'
	// cycle times, which are declared at the start of the run or measured during it.
	Period() int64
	// Every returns a copy of the policy with the given period.
	Every(period int64) Policy
}

// Rounds reports whether the policy is synchronous, that is, whether it implements InRounds.
func Rounds(p Policy) bool {
	_, rounds := p.(InRounds)
	return rounds
}

// Quota returns the policy's fixed buffer size, or 0 if it has none.
func Quota(p Policy) int {
	if d, ok := p.(Dividing); ok {
		return d.Quota()
	}
	return 0
}

// Gain returns the policy's mixing weight, which multiplies every update, or 1 if it has none.
func Gain(p Policy) float64 {
	if m, ok := p.(Mixing); ok {
		return m.Gain()
	}
	return 1
}

// Config is the aggregate section of a run's config.
type Config struct {
	Policy  Policy    `yaml:"kind" doc:"aggregation policy: when buffered updates become the next model version"`
	Memory  Memory    `yaml:"memory" doc:"variance reduction (update memory): what the server stores of earlier updates"`
	Combine Combiner  `yaml:"combine" before:"sum" doc:"aggregation function: how the buffered updates are combined into the next model version"`
	Weights Weighting `yaml:"weights" doc:"aggregation weights of the updates"`
	MaxNorm NormBound `yaml:"max_norm" doc:"norm bound: larger updates are refused; a number, or a multiple of the clients' median norm such as 12x; 0 is no bound; a simulation has none unless this key or clients.durations is set"`

	Separation int `yaml:"separation" range:"[0,10000000]" unit:"versions" doc:"minimum separation: the least difference between the numbers of two versions with updates of the same client; 0 and 1 are no limit"`

	Secure bool `yaml:"secure" before:"false" doc:"secure aggregation (experimental): sites mask their updates, so that the servers see only the sum of each group that the sites have pinned in site.yaml; needs a service"`
	Groups int  `yaml:"groups" before:"1" range:"[0,100000]" doc:"number of groups that the sites form for secure aggregation; each sends one update in a round; the default policy is fedavg for one group, and fedbuff for several"`
}

// DefaultConfig returns fedfix with unbiased weights.
func DefaultConfig() Config {
	return Config{
		Policy: FedFix{}, Memory: NoMemory{}, Combine: Sum{}, Weights: Unbiased{Cap: 10}, MaxNorm: NormBound{Value: 12, Medians: true},
		Groups: 1,
	}
}
