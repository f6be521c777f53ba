package coordinator

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/suite"
	"weir/record"
	"weir/simulate"
	"weir/transport"
)

// tripwire is a connection that calls trip before each message that it sends.
type tripwire struct {
	transport.Conn
	trip func(subject string)
}

func (c tripwire) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	c.trip(subject)
	return c.Conn.Request(ctx, subject, data)
}

func (c tripwire) Publish(subject string, data []byte) error {
	c.trip(subject)
	return c.Conn.Publish(subject, data)
}

// A run continues promptly after a partition, whichever message the partition swallowed: the
// timeouts that grew during the outage do not have to run out.
func TestRunContinuesPromptlyAfterPartition_Long(t *testing.T) {
	suite.Long(t)
	const (
		config = `
problem: {kind: learn, dataset: synthetic, model: {kind: mlp, hidden: [64]}}
clients: {count: 2, speed: {kind: lognormal, median: 200ms, sigma: 0.1}, link: {up: 0, down: 0, latency: 1ms}}
local: {steps: 1}
aggregate: {kind: fedavg}
stop: {versions: 14}
evaluate: {every: 100}
`
		maxRecovery = 2500 * time.Millisecond // a heartbeat, an election and a round
	)
	cfg := loadConfig(t, config)
	for _, c := range []struct {
		cut    []string
		outage time.Duration
	}{
		{[]string{"worker"}, 7 * time.Second}, // shorter than its lease: the leader stays, and waits
		{[]string{"node-1", "node-2", "node-3"}, 15 * time.Second},
		{[]string{"node-1", "node-2", "node-3"}, 20 * time.Second},
	} {
		for message, nth := range map[string]int32{"fetch": 5, "part": 6, "update": 9, "hello": 4} {
			t.Run(fmt.Sprint(c.cut, c.outage, " ", message), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := newLab(t, cfg, 3)
					var sent atomic.Int32
					tripped, parted := make(chan struct{}), make(chan struct{})
					l.wire = func(_ string, conn transport.Conn) transport.Conn {
						return tripwire{conn, func(subject string) {
							if strings.Contains(subject, "."+message+".") && sent.Add(1) == nth {
								close(tripped)
								<-parted
							}
						}}
					}
					l.begin(map[string][]uint32{"worker": {0, 1}})
					select {
					case <-tripped:
					case <-time.After(time.Minute):
						t.Fatalf("the worker sent only %d such messages", sent.Load())
					}
					for _, name := range c.cut {
						l.partition(name)
					}
					close(parted)
					time.Sleep(c.outage)
					l.heal()
					l.end()
					run, err := record.Open(filepath.Join(l.dir, l.ids[0], "run"))
					if err != nil {
						t.Fatal(err)
					}
					longest, before := 0.0, 0.0
					for _, v := range run.Versions {
						longest, before = max(longest, v.Time-before), v.Time
					}
					if longest < c.outage.Seconds()-1 || longest > (c.outage+maxRecovery).Seconds() {
						t.Errorf("no version for %.3gs, with an outage of %v", longest, c.outage)
					}
				})
			})
		}
	}
}

// With clients.durations a run continues after all its processes have ended, and reaches the
// simulator's model at the simulator's times.
// The workers come back with updates that they had computed and not delivered.
func TestFixedDurationsResume_Long(t *testing.T) {
	suite.Long(t)
	hosted := map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}}
	for _, policy := range []string{
		"{kind: fedbuff, size: 2}", "{kind: fedavg}", "{kind: fedfix, window: 700ms}", "{kind: fedfix, window: auto}",
	} {
		cfg := loadConfig(t, exact, "aggregate="+policy, "stop.versions=24", "local={steps: 1}")
		dir := filepath.Join(t.TempDir(), "sim")
		rows, err := record.Create(dir, cfg.YAML())
		if err != nil {
			t.Fatal(err)
		}
		simulated, err := simulate.Run(t.Context(), cfg, simulate.Options{Rows: rows})
		if err := errors.Join(err, rows.Close()); err != nil {
			t.Fatal(err)
		}
		for name, end := range map[string]func(*lab, string){"stopped": (*lab).stop, "killed": (*lab).kill} {
			t.Run(policy+" "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := newLab(t, cfg, 1)
					l.begin(hosted)
					for range 2 {
						time.Sleep(2200 * time.Millisecond)
						if len(l.nodes["node-1"].done) > 0 {
							t.Error("the run has finished before the interruption")
						}
						for _, name := range append(l.ids[:1:1], sorted(hosted)...) {
							end(l, name)
						}
						time.Sleep(20 * time.Second)
						l.heal()
						l.startNode("node-1")
						time.Sleep(4 * time.Second) // so that the leader logs the workers' return
						for name, clients := range hosted {
							l.startWorker(name, clients...)
						}
					}
					deadline := time.AfterFunc(time.Minute, func() { l.nodes["node-1"].stop(nil) })
					err := <-l.nodes["node-1"].done
					l.nodes["node-1"].done <- err
					if !deadline.Stop() {
						t.Error("the run has not finished after a minute")
						for name := range hosted {
							l.stop(name)
						}
						return
					}
					l.end()
					agree(t, l, dir, simulated.Summary)
				})
			})
		}
	}
}
