package alarms

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"weir/protocol"
	"weir/record"
)

func TestAWorkerHasOneAlarmAndOneEvent(t *testing.T) {
	cfg := load(t, "clients: {count: 6}")
	a := New(&cfg, zap.NewNop())
	runRounds := func(slowdown int64) {
		for round := range uint64(50) {
			for client := range uint32(6) {
				r := protocol.Report{Computed: int64(time.Second)}
				if client >= 3 {
					r.Computed *= slowdown
				}
				a.RecordRoundTimes(client, fmt.Sprint("worker-", client/3), round, &r, 0)
			}
		}
	}
	runRounds(1)
	runRounds(5)
	if all := a.List(); len(all) != 1 || all[0].Worker != "worker-1" || !strings.HasPrefix(all[0].Text, "3 clients of worker-1") {
		t.Errorf("alarms %+v", all)
	}
	runRounds(1)
	e := a.DrainEvents()
	if len(e) != 2 || e[0].Kind != record.AlarmRaised || e[1].Kind != record.AlarmCleared || e[1].Machine != "worker-1" {
		t.Errorf("events %+v", e)
	}
}
