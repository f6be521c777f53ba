package record

import (
	"maps"
	"slices"

	"weir/problem"
)

// LocateVersions returns the step of a prepared script's timeline at which each version stands. It is empty if the scripts
// do not report their positions.
//
// A late update reports the end of an earlier round, so the furthest update places a version. A version that has only late
// updates stands at the end of a round that no update reports. It gets the step of the version before it.
func (l *Loaded) LocateVersions() map[uint64]uint64 {
	steps := map[uint64]uint64{}
	for _, u := range l.Updates {
		if u.Reported == nil || u.Version == 0 {
			continue
		}
		if end, isReported := u.Reported.Get(problem.EndMetric); isReported {
			steps[u.Version] = max(steps[u.Version], uint64(end))
		}
	}
	var furthest uint64
	for _, version := range slices.Sorted(maps.Keys(steps)) {
		furthest = max(furthest, steps[version])
		steps[version] = furthest
	}
	return steps
}
