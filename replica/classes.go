package replica

import (
	"slices"

	"weir/fleet"
	"weir/record"
)

// summariseSpeedClasses summarises what each speed class of clients contributed to the model.
func (r *Run[T]) summariseSpeedClasses(cycles []int64, committed []uint64, achieved, target []float64) []record.Class {
	names, members := r.groupBySpeed(cycles)
	var total uint64
	for _, c := range committed {
		total += c
	}
	all := make([]record.Class, len(names))
	for i, name := range names {
		class := record.Class{Name: name, Clients: len(members[i])}
		var classUpdates uint64
		times := make([]int64, 0, len(members[i]))
		for _, m := range members[i] {
			classUpdates += committed[m]
			class.Share += achieved[m]
			class.Target += target[m]
			times = append(times, cycles[m])
		}
		slices.Sort(times)
		class.Cycle = float64(times[(len(times)-1)/2]+times[len(times)/2]) / 2e9
		if total > 0 {
			class.Participation = float64(classUpdates) / float64(total)
		}
		all[i] = class
	}
	return all
}

// groupBySpeed groups clients by their cycle times, or by their times for a step if slow clients take
// fewer steps. Their rounds then take about equally long.
func (r *Run[T]) groupBySpeed(cycles []int64) (names []string, members [][]int) {
	if r.Journal.StepRule.Steps == 0 {
		return r.Fleet.Classes(cycles)
	}
	times := make([]int64, len(cycles))
	for i := range times {
		client := uint32(i)
		if times[i] = r.Fleet.StepTime(client); r.Journal.Speeds.isKnown(client) && r.Ledger.Standing(client).Declared == 0 {
			times[i] = int64(r.Journal.Speeds.StepTimes[i])
		}
	}
	return fleet.Classes(times, times)
}
