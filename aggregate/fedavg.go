package aggregate

import (
	"math"

	"weir/kind"
)

// FedAvg is the synchronous policy. A round closes when all its clients have responded or left,
// when the grace period after a quorum ends, or at the deadline: docs/aggregation.md#fedavg.
type FedAvg struct {
	Deadline   kind.Duration `yaml:"deadline" doc:"round timeout: how long a round waits for stragglers; 0 is no limit"`
	Quorum     float64       `yaml:"quorum" range:"[0,1]" doc:"quorum: fraction of a round's clients that must respond before the round can close; 0 is all"`
	Grace      kind.Duration `yaml:"grace" doc:"grace period: how long a round waits for the remaining clients after reaching its quorum"`
	WaitForAll bool          `yaml:"wait_for_all" before:"false" doc:"full participation: a round also waits for clients whose workers are away, until they return or are retired; a failed round interrupts the run"`
}

// WaitsForAll reports whether a policy makes no version without an absent or failing client.
func WaitsForAll(p Policy) bool {
	f, isFedAvg := p.(FedAvg)
	return isFedAvg && f.WaitForAll
}

var fedAvgKind = kind.Kind[Policy]{
	Name: "fedavg", Doc: "FedAvg: synchronous rounds that wait for all selected clients (McMahan et al. 2017)", Default: FedAvg{},
	Brings: [][]string{{"aggregate.weights=share", "staleness.kind=constant"}},
}

// InRounds implements the interface InRounds.
func (FedAvg) InRounds() {}

// Full implements Policy.
func (FedAvg) Full(_, awaited int) bool { return awaited == 0 }

// Due implements Policy.
func (f FedAvg) Due(opened int64) int64 {
	if f.Deadline == 0 {
		return Never
	}
	return opened + int64(f.Deadline)
}

// Enough implements Quorate.
func (f FedAvg) Enough() (share float64, grace int64) { return f.Quorum, int64(f.Grace) }

// Participation implements Policy. With m of n clients sampled uniformly, the participation rate is
// m/n. That is exact if every round waits for all its clients and none drops out.
func (f FedAvg) Participation(each []float64, p Population) bool {
	fill(each, float64(p.Concurrency)/float64(len(each)))
	return f.Deadline == 0 && (f.Quorum == 0 || f.Quorum == 1) && !p.Dropouts
}

// QuorumWithoutOne returns the largest quorum, with one decimal place, that lets a round of the
// given number of clients close without its slowest client.
func QuorumWithoutOne(clients int) float64 {
	return math.Floor(10*(1-1/float64(max(2, clients)))) / 10
}
