package coordinator

import (
	"math"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"weir/ledger"
	"weir/protocol"
	"weir/record"
	"weir/report/causes"
)

func TestAWaitForTheAggregationFunctionIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w waitTracker
		sealedAt := time.Now()
		time.Sleep(time.Second)
		w.combining.AddSince(sealedAt)
		time.Sleep(time.Millisecond) // in the log
		d := &ledger.Decision{Commit: new(ledger.Commit), Assign: []ledger.Assignment{{Client: 2}}}
		w.recordDecision(d, time.Now(), int64(time.Since(sealedAt)))
		want := protocol.Waits{Process: 7, Function: int64(time.Second)}
		if got := w.collectWaits(2, &protocol.Report{ProcessWait: 7}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// The time that slow disks add to a version is charged to the log.
func TestDelayOfDisksIsChargedToTheLog(t *testing.T) {
	cfg := lossyConfig(t, "stop.versions=10", "aggregate={kind: fedavg}", "clients.dropout=0", "clients.link={up: 0, latency: 1ms}",
		"clients.speed={kind: fixed, median: 1s}")
	var times [2]causes.PhaseTimes
	for i, delay := range []time.Duration{0, 100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, cfg, 3)
			l.tune = func(c *Config) {
				c.diskWriteHook = func() error {
					time.Sleep(delay)
					return nil
				}
			}
			l.begin(hosted)
			l.end()
			run, err := record.Open(filepath.Join(l.dir, l.ids[0], "run"))
			if err != nil {
				t.Fatal(err)
			}
			times[i] = causes.Analyse(run).SecondsPerVersion()
		})
	}
	charged := (times[1][causes.Log] - times[0][causes.Log]) / (times[1].Sum() - times[0].Sum())
	if t.Logf("charged %.3f", charged); !(math.Abs(charged-1) <= 0.15) {
		t.Errorf("the phases took %v, and with slow disks %v", times[0], times[1])
	}
}
