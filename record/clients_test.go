package record

import (
	"math"
	"os"
	"path/filepath"
	"testing"

	"weir/problem"
)

// A run that continues from an earlier version replaces the rows that it writes again.
func TestClientsFigures(t *testing.T) {
	dir := t.TempDir()
	measured := func(loss float64) []problem.Own {
		return []problem.Own{
			{Client: 0, Samples: 5, Metrics: problem.Metrics{{Name: "loss", Value: loss}}},
			{Client: 1, Metrics: problem.Metrics{{Name: "loss", Value: 99}}}, // it holds out nothing
			{Client: 2, Samples: 1, Metrics: problem.Metrics{{Name: "loss", Value: loss + 2}}},
		}
	}
	r, err := Create(filepath.Join(dir, "run"), nil)
	must(t, err)
	for version := range uint64(4) {
		must(t, r.Clients(version, measured(float64(version))))
	}
	must(t, r.Close())
	r, err = Reopen(r.Dir)
	must(t, err)
	must(t, r.Clients(1, measured(7)))
	must(t, r.Clients(2, measured(8)))
	must(t, r.Clients(2, measured(9))) // by the next leader
	must(t, r.Close())
	got, err := os.ReadFile(filepath.Join(r.Dir, clientsFile))
	must(t, err)
	want := "version,client,samples,loss\n0,0,5,0\n0,1,0,\n0,2,1,2\n1,0,5,7\n1,1,0,\n1,2,1,9\n2,0,5,9\n2,1,0,\n2,2,1,11\n"
	if string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	s := Spreads(measured(1), func(string) bool { return false })["loss"]
	if want := (Spread{Worst: 3, Median: 2, Best: 1, Deviation: 1}); s != want || math.IsNaN(s.Deviation) {
		t.Errorf("the spread is %+v, want %+v", s, want)
	}
}
