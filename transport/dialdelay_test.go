package transport

import (
	"testing"
	"time"

	"weir/config"
	"weir/protocol"
)

func TestOnlyLargeRunsSpreadTheirConnections(t *testing.T) {
	var bySecond [10]int
	for range 1000 {
		if delay := drawDialDelay(protocol.MaxSmallFleet); delay != 0 {
			t.Fatalf("a small run waits %v", delay)
		}
		second := drawDialDelay(1000) / time.Second
		if bySecond[second]++; bySecond[second] > 250 {
			t.Fatalf("connections in each second: %v", bySecond)
		}
	}
}

func TestOnlyWorkersOfLargeRunsStayAtANewServer(t *testing.T) {
	for workers, want := range map[int]bool{256: true, 1000: false} {
		d := newDirectConns(DialConfig{Cluster: config.Cluster{Workers: make([]config.Worker, workers)}})
		if d.setHomeServer("node-1"); d.mayLeaveHomeServer() != want {
			t.Errorf("%d workers: may leave at once: %v", workers, !want)
		}
		if d.homeSince = d.homeSince.Add(-30 * time.Second); !d.mayLeaveHomeServer() {
			t.Errorf("%d workers: may not leave after 30 s", workers)
		}
		d.close()
	}
}
