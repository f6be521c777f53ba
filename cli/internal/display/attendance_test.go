package display

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/coordinator/web"
)

func TestALostWorkerIsAnnouncedOnceAndSoIsItsReturn(t *testing.T) {
	var a Attendance
	for _, step := range []struct {
		second          int64
		leader, process string
		isGone          bool
		want            string
	}{
		{0, "a", "1", false, ""},
		{1, "a", "1", true, "w is lost"},
		{30, "a", "1", true, ""},
		{31, "a", "1", false, "w is back"},
		{32, "b", "1", true, ""}, // a failover
		{33, "b", "1", false, ""},
		{34, "b", "2", false, "w is back"}, // a restart within the lease
		{35, "c", "2", true, ""},           // its machine had the leader too
		{45, "c", "2", true, "w is lost"},
	} {
		s := web.Status{Leader: step.leader, Workers: []web.WorkerStatus{{ID: "w", Process: step.process, Gone: step.isGone}}}
		if got, _, _ := strings.Cut(strings.Join(a.TakeNotices(&s, time.Unix(step.second, 0)), ""), " at "); got != step.want {
			t.Errorf("second %d: got %q, want %q", step.second, got, step.want)
		}
	}
}

func TestAWorkerWhoseClientsHaveMovedIsNotMissed(t *testing.T) {
	workers := []web.WorkerStatus{{ID: "kept", Clients: []uint32{0, 1}}, {ID: "removed", Gone: true}}
	for absent := range 2 {
		s := web.Status{Workers: workers, States: map[string]int{"working": 2, "absent": absent}}
		if got := new(Attendance).TakeNotices(&s, time.Unix(1, 0)); len(got) != absent {
			t.Errorf("%d absent clients: %q", absent, got)
		}
	}
}

func TestAThousandWorkersHaveTheirLeaseToFindANewLeader(t *testing.T) {
	s := web.Status{Leader: "a", Workers: make([]web.WorkerStatus, 1000)}
	for i := range s.Workers {
		s.Workers[i] = web.WorkerStatus{ID: strconv.Itoa(i), Process: "1"}
	}
	var a Attendance
	a.TakeNotices(&s, time.Unix(0, 0))
	s.Leader, s.Workers[0].Gone = "b", true
	for _, second := range []int64{1, 40, 41} {
		if got := a.TakeNotices(&s, time.Unix(second, 0)); (len(got) > 0) != (second == 41) {
			t.Errorf("second %d: %q", second, got)
		}
	}
}
