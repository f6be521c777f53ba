package main

import (
	"weir/aggregate"
	"weir/kind"
)

// Quorum closes a round when a share of its clients has answered (Bonawitz et al. 2019).
type Quorum struct {
	Share float64 `yaml:"quorum" range:"(0,1]" doc:"share of a round's clients that are waited for"`
}

func init() {
	aggregate.Policies.Add(kind.Kind[aggregate.Policy]{
		Name: "quorum", Doc: "rounds: waits for a share of the clients", Default: Quorum{Share: 0.8},
		Brings: [][]string{{"aggregate.weights=share"}},
	})
}

// InRounds marks the policy as synchronous: the clients of a round are selected together.
func (Quorum) InRounds() {}

// Full implements aggregate.Policy.
func (q Quorum) Full(arrived, awaited int) bool {
	return float64(arrived) >= float64(q.Share*float64(arrived+awaited))
}

// Due implements aggregate.Policy: no window closes by time.
func (Quorum) Due(int64) int64 { return aggregate.Never }

// Participation implements aggregate.Policy. All clients take part equally often.
func (q Quorum) Participation(each []float64, p aggregate.Population) (exact bool) {
	for i := range each {
		each[i] = float64(q.Share*float64(p.Concurrency)) / float64(len(each))
	}
	return false
}
