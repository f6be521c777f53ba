package coordinator

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/suite"
	"weir/record"
)

// Time in which workers are away lengthens no step: the sum of a version's weights stays what it
// was, whether all were away or most, for a second, for less than their lease, or for minutes in
// which hundreds of windows pass.
func TestOutagesLengthenNoStep_Full(t *testing.T) {
	suite.Full(t)
	cfg := lossyConfig(t, "aggregate={kind: fedfix, window: 1s, weights: unbiased}", "clients.link.latency=1ms", "stop.time=12m")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		l.begin(hosted)
		const phase = 30 * time.Second // of work, after an outage
		time.Sleep(phase)
		at := phase
		ends := []time.Duration{at}
		all := sorted(hosted)
		for _, outage := range []struct {
			length  time.Duration
			workers []string
		}{{time.Second, all}, {8 * time.Second, all}, {480 * time.Second, all}, {60 * time.Second, all[1:]}} {
			for _, name := range outage.workers {
				l.kill(name)
			}
			time.Sleep(outage.length)
			l.link()
			for _, name := range outage.workers {
				l.startWorker(name, hosted[name]...)
			}
			time.Sleep(phase)
			at += outage.length + phase
			ends = append(ends, at)
		}
		l.end()
		run, err := record.Open(filepath.Join(l.dir, l.ids[0], "run"))
		if err != nil {
			t.Fatal(err)
		}
		for _, end := range ends {
			sum, versions := 0.0, 0.0
			for _, v := range run.Versions {
				if v.Time > (end-phase).Seconds() && v.Time <= end.Seconds() {
					sum += v.Weight
					versions++
				}
			}
			if mean := sum / versions; versions < 15 || !(mean > 0.5 && mean < 1.2) {
				t.Errorf("up to %v: weights sum to %.3g over %v versions, want 1 over about 30", end, mean, versions)
			} else {
				t.Logf("up to %v: %.3g over %v versions", end, mean, versions)
			}
		}
	})
}
