package coordinator

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"weir/record"
)

// A run begins with clients.minimum clients, whichever these are. Those that come later take part
// from then on.
func TestRunBeginsWithAMinimum(t *testing.T) {
	cfg := loadConfig(t, small, "clients.minimum=4", "clients.concurrency=0", "clients.speed={kind: fixed, median: 2s}",
		"stop={versions: 0, time: 60s}", "evaluate.every=1000")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		l.begin(map[string][]uint32{"worker-a": {0, 2}})
		time.Sleep(20 * time.Second)
		l.startWorker("worker-b", 4, 5)
		time.Sleep(30 * time.Second)
		l.startWorker("worker-late", 1, 3)
		l.end()
		r, err := record.Open(filepath.Join(l.dir, "node-1", "run"))
		if err != nil {
			t.Fatal(err)
		}
		first, committed := map[int]float64{}, map[int]int{}
		for _, u := range r.Updates {
			if _, seen := first[u.Client]; !seen {
				first[u.Client] = u.Assigned
			}
			if u.Version > 0 {
				committed[u.Client]++
			}
		}
		for client := range 6 {
			late := client == 1 || client == 3
			if committed[client] < 5 || late != (first[client] > 25) || !late && first[client] > 1 {
				t.Errorf("client %d began after %.0f s, and %d of its updates count", client, first[client], committed[client])
			}
		}
	})
}
