package coordinator

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"weir/record"
	"weir/report/causes"
	"weir/worker"
)

// runWithIncident plays 30 synchronous rounds of one client, of 100 ms each, and returns the shares of their time.
func runWithIncident(t *testing.T, fails func(int, time.Duration) bool, strike func(l *lab)) (shares causes.PhaseTimes) {
	cfg := loadConfig(t, "problem: {kind: wards}\nclients: {count: 1}\nstop: {versions: 30}\naggregate: {kind: fedavg}\n")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		p := failingWards{openWards{wards{Dim: 64}, 1}, fails, time.Now()}
		l.serve = func(ctx context.Context, c worker.Config) error {
			c.Emulate = false
			return worker.Serve[float32](ctx, c, p)
		}
		l.startNode("node-1")
		l.startWorker("worker-1", 0)
		strike(l)
		l.all.Wait()
		r, err := record.Open(filepath.Join(l.dir, "node-1", "run"))
		if err != nil {
			t.Fatal(err)
		}
		shares = causes.Analyse(r).Shares().Phases
	})
	return shares
}

func TestAnIncidentIsNoTransfer(t *testing.T) {
	for _, c := range []struct {
		phase  causes.Phase
		fails  func(int, time.Duration) bool
		strike func(l *lab)
	}{
		{causes.Failed, func(_ int, sinceStart time.Duration) bool { return sinceStart < 25*time.Second }, func(*lab) {}},
		{causes.Absent, func(int, time.Duration) bool { return false }, func(l *lab) {
			time.Sleep(2050 * time.Millisecond)
			l.kill("worker-1")
			l.link()
			time.Sleep(20 * time.Second)
			l.startWorker("worker-1", 0)
		}},
	} {
		shares := runWithIncident(t, c.fails, c.strike)
		if shares[c.phase] < 0.8 || shares[causes.Upload]+shares[causes.Download]+shares[causes.Process] > 0.02 {
			t.Errorf("%v: the shares are %v", c.phase, shares)
		}
	}
}
