package replica

import (
	"slices"

	"weir/fleet"
	"weir/record"
)

// summariseSpeedClasses summarises what each speed class of clients contributed to the model.
func summariseSpeedClasses(f *fleet.Fleet, cycles []int64, committed []uint64, achieved, target []float64) []record.Class {
	names, members := f.Classes(cycles)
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
