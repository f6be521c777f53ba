package coordinator

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"weir/config"
	"weir/internal/capacity"
)

func TestNodeCountsItsWorkers(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	c := Config{Run: loadConfig(t, uploadingRun), Log: zap.New(core), machine: new(capacity.Machine)}
	for workers, want := range map[int]int64{64: 0, 1064: 450e6} {
		c.Workers = make([]config.Worker, workers)
		plan, err := c.planResources(10)
		if extra := plan.Memory.Max - EstimateNeed(c.Run, 10).Memory.Max; err != nil || extra != want {
			t.Errorf("%d workers add %d bytes, want %d: %v", workers, extra, want, err)
		}
		for _, limit := range []uint64{0, 1024, 4096} {
			c.checkDescriptors(limit)
		}
	}
	if logs.Len() != 1 || logs.FilterMessageSnippet("may open 1024 files, but needs 2256").Len() != 1 {
		t.Errorf("warnings: %v", logs.All())
	}
}
