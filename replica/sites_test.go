package replica

import (
	"math"
	"testing"

	"weir/config"
	"weir/ledger"
	"weir/problem"
)

func newSitesRun(t *testing.T, p *problem.Description, sets ...string) *Run[float32] {
	t.Helper()
	c, err := config.New(append(sets, "problem.kind=program", "clients.count=3", "clients.own_data=true", "aggregate.kind=fedavg")...)
	if err != nil {
		t.Fatal(err)
	}
	r, err := NewRun(c, c.Ledger(), p, []float32{0}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAPartialEvaluationIsNeitherBestNorAReasonToStop(t *testing.T) {
	p := &problem.Description{Dim: 1, Samples: []int{1, 1, 1}, Measures: []problem.Measure{{Name: "auc", Larger: true}}}
	r := newSitesRun(t, p, "checkpoint.best=auc", "stop.patience=2", "stop.target={metric: auc, value: 0.9}")
	for version, c := range []struct {
		sites     int
		auc, best float64 // best is 0 if there is none
		next      ledger.Kind
	}{
		{2, 0.9, 0, 0},
		{3, 0.6, 0.6, ledger.Measure},
		{2, 0.99, 0.6, 0},
		{2, 0.1, 0.6, 0},
		{3, 0.5, 0.6, ledger.Measure},
		{3, 0.5, 0.6, ledger.Stop},
	} {
		metrics := problem.Metrics{{Name: "auc", Value: c.auc}}
		var all []problem.Own
		for client := range c.sites {
			all = append(all, problem.Own{Client: client, Samples: 5, Metrics: metrics})
		}
		if err := r.Validated(uint64(version), all); err != nil {
			t.Fatal(err)
		}
		next, err := r.Evaluated(uint64(version), metrics, 0)
		if best, _ := r.Best(); err != nil || best.Value != c.best || next.Kind != c.next {
			t.Fatalf("version %d: best %v, next %v, %v; want %v, %v", version, best.Value, next.Kind, err, c.best, c.next)
		}
	}
}

// The ledger is restored from a snapshot after every update, as on a node that restarts.
func TestSizesStatedWithTheFirstUpdatesWeightThem(t *testing.T) {
	p := &problem.Description{Dim: 1, Samples: []int{1, 1, 1}, SizedLater: true}
	l := newSitesRun(t, p).Ledger
	for client := range uint32(3) {
		l.Apply(ledger.Command{Kind: ledger.Register, Client: client, Samples: 1})
	}
	l.Apply(ledger.Command{Kind: ledger.Start})
	for round, sizes := range [][]uint64{{10, 60, 30}, {5, 5, 5}} { // only the first sizes count
		var commit *ledger.Commit
		for client, size := range sizes {
			sent := ledger.Command{Kind: ledger.Admit, Client: uint32(client), Seq: uint64(round + 1), Base: uint64(round), Size: size}
			c, _, err := ledger.DecodeCommand(sent.Append(nil))
			if err != nil {
				t.Fatal(err)
			}
			commit = l.Apply(c).Commit
			restored := newSitesRun(t, p).Ledger
			if err := restored.Restore(l.AppendSnapshot(nil)); err != nil {
				t.Fatal(err)
			}
			l = restored
		}
		for i, want := range []float64{0.1, 0.6, 0.3} {
			if got := commit.Weight(commit.Updates[i]); math.Abs(got-want) > 1e-12 {
				t.Errorf("round %d, client %d: weight %v, want %v", round+1, i, got, want)
			}
		}
	}
}
