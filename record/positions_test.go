package record

import (
	"maps"
	"testing"

	"weir/problem"
)

func TestALateUpdateDoesNotPlaceAVersion(t *testing.T) {
	var l Loaded
	for _, u := range []struct{ version, end uint64 }{
		{1, 10},
		{1, 10},
		{2, 20},
		{3, 30},
		{3, 20}, // the late update arrives last
		{0, 40}, // refused
		{4, 20}, // the round's own updates are lost
		{5, 50},
	} {
		reported := &problem.Metrics{{Name: problem.EndMetric, Value: float64(u.end)}}
		l.Updates = append(l.Updates, UpdateRow{Version: u.version, Reported: reported})
	}
	if got, want := l.LocateVersions(), (map[uint64]uint64{1: 10, 2: 20, 3: 30, 4: 30, 5: 50}); !maps.Equal(got, want) {
		t.Errorf("the versions stand at %v, want %v", got, want)
	}
}
