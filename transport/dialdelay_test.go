package transport

import (
	"testing"
	"time"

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
