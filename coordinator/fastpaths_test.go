package coordinator

import (
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"weir/config"
	"weir/internal/suite"
	"weir/internal/suite/cells"
	"weir/record"
)

// Pre-aggregation and spilling change no decision and delay none, for every kind, switch and limit that
// the section aggregate has. Clients have no fixed durations, which would turn pre-aggregation off.
func TestFastPathsChangeNoDecision_Long(t *testing.T) {
	suite.Long(t)
	base := []string{ // an update has two frames, so that a node that spills keeps it in a file
		"problem={kind: none, dim: 70000}", "stop.versions=6",
		"clients={count: 6, concurrency: 6, speed: {kind: lognormal, median: 300ms, sigma: 1}, link: {latency: 2ms}}",
	}
	g, _ := cells.NewGenerator(base...)
	all := slices.DeleteFunc(g.Levels("aggregate."), func(c cells.Cell) bool { return c["aggregate.combine"] != "" })
	t.Logf("%d cells", len(all))
	for _, c := range all {
		t.Run(strings.Join(c.Sets(), ","), func(t *testing.T) {
			t.Parallel()
			cfg, err := config.New(slices.Concat(base, c.Sets())...)
			if err != nil {
				t.Fatal(err)
			}
			run := func(tune func(*Config)) (s record.Summary, updates string) {
				synctest.Test(t, func(t *testing.T) {
					l := newLab(t, cfg, 1)
					l.tune = tune
					l.begin(map[string][]uint32{"worker-1": {0, 1, 2}, "worker-2": {3, 4, 5}})
					l.end()
					s, updates = l.summary("node-1"), l.file("node-1", "updates.csv")
				})
				return s, updates
			}
			plain, plainUpdates := run(func(c *Config) { c.RecordFrames = true })
			for name, tune := range map[string]func(*Config){
				"pre-aggregation": func(c *Config) { c.RecordFrames = false },
				"spilling":        func(c *Config) { c.RecordFrames, c.alwaysSpill = false, true },
			} {
				fast, updates := run(tune)
				if fast.Updates != plain.Updates || math.Abs(fast.VirtualSeconds/plain.VirtualSeconds-1) > .02 {
					t.Errorf("%s: %+v in %.2f s, and without it %+v in %.2f s\n%s\n%s", name,
						fast.Updates, fast.VirtualSeconds, plain.Updates, plain.VirtualSeconds, updates, plainUpdates)
				}
			}
		})
	}
}
