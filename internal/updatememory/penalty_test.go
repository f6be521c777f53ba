package updatememory

import (
	"math"
	"testing"

	"weir/aggregate"
	"weir/internal/semantics"
	"weir/staleness"
)

// admittingRun counts updates one by one.
type admittingRun struct {
	equalRun
	admitted uint64
}

func (r *admittingRun) Progress() Progress {
	p := r.equalRun.Progress()
	p.Admitted = r.admitted
	return p
}

// commitGaps commits a window for each pair of gaps, and returns the last step size and weight of the correction.
func commitGaps(pace aggregate.Pace, windows ...[2]float64) (step, fresh float64) {
	run := &admittingRun{equalRun: equalRun{clients: 2}}
	memory := aggregate.MeanMemory{Fresh: 1, Step: pace}
	a := New(Settings{SemanticsVersion: semantics.Newest, Memory: memory, Clients: 2, Concurrency: 2, UsesGap: true}, run)
	a.AddClient()
	a.AddClient()
	for _, gaps := range windows {
		for id, gap := range gaps {
			a.RecordDecoded(uint32(id), 0)
			a.DiscountUpdate(uint32(id), staleness.Gap{A: 1. / 6}, staleness.Age{Gap: gap})
			run.admitted++
		}
		run.version++
		step, _ = a.NextStep()
		fresh = a.RecordCommit(step, 1, 0, 0).Fresh
	}
	return step, fresh
}

// The formula is in docs/staleness.md#the-gap-penalty-with-an-update-memory.
func TestOnlyAnUnusualGapWeakensTheCorrection(t *testing.T) {
	for _, pace := range []aggregate.Pace{0, 0.5} {
		wantStep, fullWeight := commitGaps(pace, [2]float64{}, [2]float64{})
		for lastGap, discount := range map[float64]float64{2: 1, 10: 0.75, 0: 1} {
			step, fresh := commitGaps(pace, [2]float64{2, 2}, [2]float64{2, lastGap})
			if step != wantStep || math.Abs(fresh-discount*fullWeight) > 1e-12 {
				t.Errorf("step %v, gap %g: step %g and correction %g, want %g and %g",
					pace, lastGap, step, fresh, wantStep, discount*fullWeight)
			}
		}
	}
}
