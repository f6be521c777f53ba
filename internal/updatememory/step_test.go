package updatememory

import (
	"math"
	"math/rand/v2"
	"testing"

	"weir/aggregate"
	"weir/internal/semantics"
)

// equalRun has equal clients that all take part in every version.
type equalRun struct{ clients, version int }

func (r *equalRun) Progress() Progress {
	n, v := uint64(r.clients), uint64(r.version)
	return Progress{Clients: r.clients, TotalSamples: n, Version: v, Windows: v, Admitted: n * v, Committed: n * (max(1, v) - 1)}
}

func (r *equalRun) AppendWindow(dst []uint32) []uint32 {
	for id := range uint32(r.clients) {
		dst = append(dst, id)
	}
	return dst
}

func (*equalRun) Samples(uint32) uint64                        { return 1 }
func (*equalRun) IsPresent(uint32) bool                        { return true }
func (*equalRun) RoundInProgress(uint32) (start, cycle int64)  { return 0, 0 }
func (*equalRun) DominantClient() (client uint32, exists bool) { return 0, false }

func (r *equalRun) Participation(uint32) (participated, windows float64) {
	return float64(r.version), float64(r.version)
}

// newPeriods returns a function that commits one period of a new run, whose steps have the given
// cosine with those of the period before, and returns its step size.
func newPeriods(clients int) func(cosine float64) float64 {
	run := &equalRun{clients: clients}
	s := Settings{SemanticsVersion: semantics.Newest, Memory: aggregate.MeanMemory{Fresh: 1}, Clients: clients, Concurrency: clients}
	a := New(s, run)
	for range clients {
		a.AddClient()
	}
	return func(cosine float64) float64 {
		for id := range uint32(clients) {
			a.RecordDecoded(id, 0)
		}
		run.version++
		step, fastFraction := a.NextStep()
		a.RecordCommit(step, 1, fastFraction, 0)
		a.Adapt(cosine)
		return step
	}
}

func TestStepGrowsOnlyOnEvidence(t *testing.T) {
	for clients := 2; clients <= 10; clients++ {
		r, commit := rand.New(rand.NewPCG(uint64(clients), 1)), newPeriods(clients)
		first := commit(math.NaN())
		if first < 1 || first > 1.8 {
			t.Errorf("%d clients: the first step is %.2f, want about FedAvg's", clients, first)
		}
		for range 50 { // noise, and directions that agree only in part
			if step := commit(1.5*r.Float64() - 1); step > first {
				t.Fatalf("%d clients: the step has grown from %.2f to %.2f without steady progress", clients, first, step)
			}
		}
		for range 20 {
			commit(1)
		}
		if step := commit(1); step < 2*first {
			t.Errorf("%d clients: the step is %.2f after steady progress, from %.2f", clients, step, first)
		}
	}
}

func TestBadPeriodShortensTheNextStep(t *testing.T) {
	for _, goodPeriods := range []int{0, 3, 100} { // however long the scale has been at its limit
		commit := newPeriods(8)
		for range goodPeriods {
			commit(1)
		}
		if before, after := commit(-1), commit(1); after > .55*before {
			t.Errorf("after %d good periods, an oscillation changes the step from %.2f to %.2f", goodPeriods, before, after)
		}
	}
}
