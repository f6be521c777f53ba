package coordinator

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/suite"
	"weir/record"
	"weir/simulate"
)

// Workers train on the simulator's bits, whether they download a version whole or as differences, and
// from a node that spills or has restarted. The model has statistics, which no format rounds.
func TestVersionFormatsInSimulatorAndCluster_Long(t *testing.T) {
	suite.Long(t)
	for name, sets := range map[string][]string{
		"int8 and top-k": {"compress.down={kind: topk, density: 0.1, values: int4, format: int8}"},
		"bf16":           {"compress.down.format=bf16"},
		"packed":         {"aggregate={kind: fedbuff, size: 2}", "compress={kind: topk, density: 0.5, values: int2, down: {format: packed}}"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, dir := loadConfig(t, withStatistics, append(sets, "stop.versions=16")...), filepath.Join(t.TempDir(), "sim")
			rec, err := record.Create(dir, cfg.YAML())
			if err != nil {
				t.Fatal(err)
			}
			result, err := simulate.Run(t.Context(), cfg, simulate.Options{Rows: rec})
			if err := errors.Join(err, rec.Close()); err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, cfg, 3)
				l.tune = func(c *Config) { c.alwaysSpill = c.Node != "node-1" }
				l.begin(map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}})
				time.Sleep(time.Second)
				l.kill("node-1")
				l.startNode("node-1")
				l.end()
				agree(t, l, dir, result.Summary)
			})
		})
	}
}
