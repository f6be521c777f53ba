package learn

import (
	"slices"
	"testing"

	"weir/problem/learn/partition"
)

// A program that knows only the labels gets the partition of the built-in problem.
func TestSplitIsTheProblemsPartition(t *testing.T) {
	for _, rule := range []partition.Rule{partition.IID{}, partition.Dirichlet{Alpha: .1}, partition.Shards{Each: 2}, partition.Sorted{}} {
		c := small()
		c.Partition.Rule = rule
		p := open(t, c, "")
		labels := make([]uint16, p.dataSet.Train.Len())
		for i := range labels {
			labels[i] = uint16(p.dataSet.Train.Label(i))
		}
		got, err := c.Partition.Split(labels, c.Clients, c.Seed)
		if err != nil {
			t.Fatal(err)
		}
		for client := range c.Clients {
			if !slices.Equal(got.SamplesOf(client), p.partition.SamplesOf(client)) {
				t.Fatalf("%T: client %d has other samples", rule, client)
			}
		}
	}
}
