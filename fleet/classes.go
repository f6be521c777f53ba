package fleet

import (
	"cmp"
	"fmt"
	"slices"
)

// Classes groups the clients by speed.
func (f *Fleet) Classes(cycles []int64) (names []string, members [][]int) {
	return Classes(f.computeTimes[:min(len(cycles), len(f.computeTimes))], cycles)
}

// Classes groups clients by speed, given their compute times and cycle times: one class if all
// cycle times are equal, two if there are exactly two compute times, and otherwise quartiles by
// cycle time. With fewer than four clients, each client is its own class.
func Classes(compute, cycles []int64) (names []string, members [][]int) {
	order := sortByCycle(cycles)
	n, low, high := len(order), slices.Min(compute), slices.Max(compute)
	switch {
	case cycles[order[0]] == cycles[order[n-1]]:
		return []string{"all clients"}, [][]int{order}
	case n < 4:
		for i := range order {
			names = append(names, fmt.Sprintf("client %d", order[i]))
			members = append(members, order[i:i+1])
		}
		return names, members
	case low != high && !slices.ContainsFunc(compute, func(t int64) bool { return t != low && t != high }):
		members = make([][]int, 2)
		for _, i := range order {
			class := 0
			if compute[i] == high {
				class = 1
			}
			members[class] = append(members[class], i)
		}
		return []string{"fast", "slow"}, members
	}
	for q, name := range []string{"fastest quarter", "second quarter", "third quarter", "slowest quarter"} {
		names = append(names, name)
		members = append(members, order[q*n/4:(q+1)*n/4])
	}
	return names, members
}

// sortByCycle returns the clients by cycle time, and then by number. It sorts the times with the
// clients, because looking them up would miss the CPU cache in a large fleet.
func sortByCycle(cycles []int64) []int {
	type entry struct {
		cycle  int64
		client int
	}
	entries := make([]entry, len(cycles))
	for i, cycle := range cycles {
		entries[i] = entry{cycle, i}
	}
	slices.SortFunc(entries, func(a, b entry) int {
		if a.cycle == b.cycle {
			return a.client - b.client
		}
		return cmp.Compare(a.cycle, b.cycle)
	})
	order := make([]int, len(cycles))
	for i, e := range entries {
		order[i] = e.client
	}
	return order
}
