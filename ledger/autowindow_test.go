package ledger

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"weir/aggregate"
	"weir/selection"
	"weir/staleness"
)

// timedRun drives a ledger whose clients take the times in cycles, which a test may change.
type timedRun struct {
	*Ledger
	t        *testing.T
	cycles   []int64
	arrivals []Command
	now      int64
	ticks    int
}

func newTimedRun(t *testing.T, a aggregate.Config, concurrency int, cycles ...int64) *timedRun {
	t.Helper()
	a.Policy = aggregate.FedFix{Window: aggregate.AutoWindow}
	r := &timedRun{t: t, cycles: cycles, Ledger: must(New(Config{
		Rules: NewestRules, Clients: len(cycles), Concurrency: concurrency, Aggregate: a,
		Staleness: staleness.Config{Rule: staleness.Gap{A: 1. / 6}}, Selection: selection.DefaultConfig(),
	}))}
	for i, cycle := range cycles {
		r.applyCommand(Command{Kind: Register, Client: uint32(i), Samples: 10, Cycle: cycle})
	}
	r.applyCommand(Command{Kind: Start})
	return r
}

// applyCommand also checks that a ledger restored from a snapshot reaches the same state.
func (r *timedRun) applyCommand(c Command) *Decision {
	var restored *Ledger
	if r.started && r.version < 20 {
		restored = must(New(r.config))
		must(0, restored.Restore(r.AppendSnapshot(nil)))
	}
	d := applyAndReport(r.Ledger, c)
	if restored != nil {
		other := applyAndReport(restored, c)
		if !bytes.Equal(restored.AppendSnapshot(nil), r.AppendSnapshot(nil)) || other.Discount != d.Discount {
			r.t.Fatalf("a restored ledger differs after %+v", c)
		}
	}
	r.now = c.Time
	for _, a := range d.Assign {
		arrival := r.now + r.cycles[a.Client]
		r.arrivals = append(r.arrivals, Command{Kind: Admit, Time: arrival, Client: a.Client, Seq: a.Seq, Base: a.Base, Norm: 1})
	}
	slices.SortStableFunc(r.arrivals, func(a, b Command) int { return int(a.Time - b.Time) })
	return d
}

// makeVersions returns the mean weight of an update in the next n versions.
func (r *timedRun) makeVersions(n uint64) float64 {
	var weight, updates float64
	for last := r.version + n; r.version < last; {
		c := Command{Kind: Tick, Time: r.Due()}
		if len(r.arrivals) > 0 && r.arrivals[0].Time <= c.Time {
			c, r.arrivals = r.arrivals[0], r.arrivals[1:]
		} else {
			r.ticks++
		}
		if commit := r.applyCommand(c).Commit; commit != nil {
			for _, u := range commit.Updates {
				weight, updates = weight+commit.Weight(u), updates+1
			}
		}
	}
	return weight / updates
}

func (r *timedRun) scaleCycles(factor float64) {
	for i, cycle := range r.cycles {
		r.cycles[i] = int64(math.Round(float64(cycle) * factor))
	}
}

var (
	withUpdateMemory    = aggregate.Config{Memory: aggregate.MeanMemory{Fresh: 1}, Weights: aggregate.Share{}}
	withUnbiasedWeights = aggregate.Config{Memory: aggregate.NoMemory{}, Weights: aggregate.Unbiased{Cap: 10}}
)

func TestAutoWindowFollowsChangingRounds(t *testing.T) {
	for windowsPerCycle, a := range map[float64]aggregate.Config{4: withUpdateMemory, 1.5: withUnbiasedWeights} {
		r := newTimedRun(t, a, 9, 500, 700, 900, 1100, 1200, 1500, 1900, 2300, 4000)
		r.makeVersions(100)
		usualWeight := r.makeVersions(100)
		for _, factor := range []float64{500, 1. / 500} {
			r.scaleCycles(factor)
			weight := r.makeVersions(40)
			if want := float64(r.cycles[4]) / windowsPerCycle; float64(r.Period()) < want || float64(r.Period()) > 2*want {
				t.Errorf("%T, rounds times %g: the window is %d, want about %g", a.Weights, factor, r.Period(), want)
			}
			if weight > 1.5*usualWeight {
				t.Errorf("%T, rounds times %g: an update weighs %g, and before %g", a.Weights, factor, weight, usualWeight)
			}
		}
		if r.ticks > int(r.version) {
			t.Errorf("%T: %d ticks for %d versions: empty windows fill the log", a.Weights, r.ticks, r.version)
		}
	}
}

func TestAutoWindowForgetsClientsThatRestOrLeave(t *testing.T) {
	r := newTimedRun(t, withUpdateMemory, 4, slices.Repeat([]int64{400}, 300)...)
	r.makeVersions(200)
	r.scaleCycles(10)
	if r.makeVersions(10); r.Period() != 1000 || len(r.autoWindow.cycles) > minMeasuredClients {
		t.Errorf("the window is %d, from %d cycles", r.Period(), len(r.autoWindow.cycles))
	}

	r = newTimedRun(t, withUpdateMemory, 3, 400, 4000, 4000)
	if r.makeVersions(10); r.Period() != 1000 {
		t.Errorf("the window is %d: a fast client must count once", r.Period())
	}
	r.applyCommand(Command{Kind: Leave, Client: 1, Time: r.now})
	r.applyCommand(Command{Kind: Leave, Client: 2, Time: r.now})
	start := r.now
	if r.makeVersions(5); r.Period() != 100 || r.now-start != 5*400 {
		t.Errorf("alone, a client has a window of %d, and takes %d for five rounds of 400", r.Period(), r.now-start)
	}
}
