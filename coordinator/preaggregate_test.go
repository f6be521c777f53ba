package coordinator

import (
	"encoding/csv"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/fleet"
	"weir/internal/suite"
	"weir/problem/none"
	"weir/protocol"
	"weir/record"
)

// Pre-aggregation changes no decision and delays none, however a window closes. A recorded log turns
// it off.
func TestPreAggregationDelaysNoVersion_Long(t *testing.T) {
	suite.Long(t)
	for _, policy := range []string{
		"{kind: fedavg}", "{kind: fedavg, quorum: 0.8}", "{kind: fedavg, quorum: 0.5, grace: 150ms}", "{kind: fedavg, deadline: 800ms}",
		"{kind: fedbuff, size: 4}", "{kind: fedfix, window: 700ms}",
	} {
		cfg := loadConfig(t, `
problem: {kind: none, dim: 5000}
clients: {count: 8, concurrency: 0, speed: {kind: lognormal, median: 300ms, sigma: 1}, link: {latency: 2ms}}
stop: {versions: 10}`, "aggregate="+policy)
		var summaries [2]record.Summary
		for i := range summaries {
			synctest.Test(t, func(t *testing.T) {
				l, counts := newLab(t, cfg, 1), newCounters()
				l.tune = func(c *Config) { c.RecordFrames, c.counters = i == 0, counts }
				l.begin(map[string][]uint32{"worker-1": {0, 1, 2, 3}, "worker-2": {4, 5, 6, 7}})
				l.end()
				if summaries[i] = l.summary("node-1"); (counts.preAggregatedUpdates.Load() == 0) != (i == 0) {
					t.Errorf("%s: run %d has pre-aggregated %d updates", policy, i, counts.preAggregatedUpdates.Load())
				}
			})
		}
		plain, summed := summaries[0], summaries[1]
		if summed.Updates != plain.Updates || math.Abs(summed.VirtualSeconds/plain.VirtualSeconds-1) > .02 {
			t.Errorf("%s: %+v in %.2f s, and without pre-aggregation %+v in %.2f s", policy,
				summed.Updates, summed.VirtualSeconds, plain.Updates, plain.VirtualSeconds)
		}
	}
}

// While the log has sums in place of updates, leaders and workers are killed and cut off. In the
// end the model is the sum of the rounds that the record lists, each once, and no client has
// skipped a round.
func TestPreAggregatedUpdatesCountOnce_Long(t *testing.T) {
	suite.Long(t)
	seeds := suite.Repeats(4, 40)
	for seed := range uint64(seeds) {
		dim, size := []int{5_000, 70_000}[seed%2], []int{6, 4}[seed/2%2] // one frame or two; all clients wait, or others continue
		cfg := loadConfig(t, fmt.Sprintf(`
problem: {kind: none, dim: %d}
clients: {count: 6, speed: {kind: lognormal, median: 200ms, sigma: 0.3}}
aggregate: {kind: fedbuff, size: %d, weights: identical}
staleness: {kind: constant}
stop: {versions: 1000}`, dim, size))
		synctest.Test(t, func(t *testing.T) {
			l, random, counts := newLab(t, cfg, 3), rand.New(rand.NewPCG(seed, 0)), newCounters()
			l.tune = func(c *Config) {
				c.RecordFrames, c.counters, c.snapshotAfterBytes, c.trailingEntries = false, counts, int64(40*dim), 4
			}
			hosted := map[string][]uint32{"worker-1": {0, 1, 2}, "worker-2": {3, 4, 5}}
			l.begin(hosted)
			for range 6 {
				time.Sleep(time.Second + time.Duration(random.Int64N(int64(500*time.Millisecond))))
				switch leader := l.leader(); random.IntN(4) {
				case 0:
					l.kill("worker-2")
					l.link()
					l.startWorker("worker-2", hosted["worker-2"]...)
				case 1:
					l.partition(leader)
					time.Sleep(time.Second)
					l.heal()
				default:
					l.kill(leader)
					l.startNode(leader)
				}
			}
			time.Sleep(3 * time.Second)
			l.sendControl(protocol.Control{Stop: "enough"})
			l.end()
			s := l.summary("node-1")
			if s.ModelDigest != l.summary("node-2").ModelDigest || s.ModelDigest != l.summary("node-3").ModelDigest {
				t.Errorf("seed %d: the nodes' models differ", seed)
			}
			if folded := counts.preAggregatedUpdates.Load(); 2*folded < s.Updates.Committed {
				t.Errorf("seed %d: %d of %d updates were folded", seed, folded, s.Updates.Committed)
			}
			if off := l.offFromRecord(dim, size); off > 1e-4 {
				t.Errorf("seed %d: the model differs from the sum of its rounds by %g", seed, off)
			}
		})
	}
}

// offFromRecord is the largest difference between the last model and the rounds that went into it.
func (l *lab) offFromRecord(dim, size int) (off float64) {
	model, err := record.ReadModel(filepath.Join(l.dir, "node-1", "run"))
	rows, unread := csv.NewReader(strings.NewReader(l.file("node-1", "updates.csv"))).ReadAll()
	if err != nil || unread != nil {
		l.t.Fatal(err, unread)
	}
	noise, last := make([]float32, dim), map[string]uint64{}
	for _, row := range rows[1:] {
		client, _ := strconv.ParseUint(row[0], 10, 32)
		seq, _ := strconv.ParseUint(row[1], 10, 64)
		if last[row[0]]++; seq != last[row[0]] || row[7] != "admitted" {
			l.t.Errorf("after round %d of client %d comes %v", last[row[0]]-1, client, row[:9])
		}
		none.Noise(noise, fleet.Round(l.cfg.Seed, uint32(client), seq))
		for i, v := range noise {
			if row[9] != "0" { // it is in a version
				model.X32[i] += v / float32(size)
			}
		}
	}
	for _, v := range model.X32 {
		off = max(off, math.Abs(float64(v)))
	}
	return off
}
