package simulate

import (
	"context"
	"fmt"
	"math"
	"testing"

	"weir/config"
	"weir/internal/suite"
)

// simulate runs testdata/NAME with the given settings.
func simulated(t *testing.T, name string, sets ...string) Result {
	t.Helper()
	cfg, err := config.Load("testdata/"+name, sets)
	if err != nil {
		t.Fatal(err)
	}
	result, err := Run(context.Background(), cfg, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// With identical weights every update counts the same, and without a discount whatever its age.
const identical, undiscounted = "aggregate.weights=identical", "staleness.kind=constant"

// A worked example of docs/aggregation.md. Each row is a time in seconds and
// the model of the version that was made then.
func TestWorkedTables(t *testing.T) {
	type row struct{ time, theta float64 }
	for _, c := range []struct {
		name string
		sets []string
		rows []row
	}{
		{"fedavg", []string{"aggregate.kind=fedavg"}, []row{{1, 3. / 10}, {2, 57. / 100}, {3, 813. / 1000}}},
		{
			"fedavg, quorum 0.6",
			[]string{"aggregate={kind: fedavg, quorum: 0.6, weights: share}"},
			[]row{{.6, 3. / 20}, {1.2, 57. / 200}, {1.8, 813. / 2000}},
		},
		{
			"fedavg, quorum 0.6, grace 1/2",
			[]string{"aggregate={kind: fedavg, quorum: 0.6, grace: 500ms, weights: share}"},
			[]row{{1, 3. / 10}, {2, 57. / 100}, {3, 813. / 1000}},
		},
		{ // 1, 1 and 5 steps, which take .2, .12 and .2 s
			"fedavg, 5 steps by speed",
			[]string{"aggregate.kind=fedavg", "local.steps_by_speed=5"},
			[]row{{.2, 60951. / 100000}, {.4, 10951858533. / 1e10}},
		},
		{
			"fedasync unbiased",
			[]string{"aggregate.kind=fedasync", "aggregate.alpha=1"},
			[]row{{.2, 23. / 150}, {.4, 20171. / 67500}, {.6, 20171. / 67500}, {.6, 13270517. / 30375000}},
		},
		{
			"fedasync weight 1",
			[]string{"aggregate.kind=fedasync", "aggregate.alpha=1", identical, undiscounted},
			[]row{{.2, 3. / 10}, {.4, 57. / 100}, {.6, 57. / 100}, {.6, 813. / 1000}, {.8, 10317. / 10000}, {1, 16317. / 10000}},
		},
		{ // at .6 s and at 1.2 s client 0 is told to begin anew
			"fedasync weight 1, cutoff 4",
			[]string{"aggregate.kind=fedasync", "aggregate.alpha=1", identical, undiscounted, "staleness.cutoff=4"},
			[]row{
				{.2, 3. / 10},
				{.4, 57. / 100},
				{.6, 57. / 100},
				{.6, 813. / 1000},
				{.8, 10317. / 10000},
				{1, 122853. / 100000},
				{1.2, 117153. / 100000},
				{1.2, 1348677. / 1e6},
			},
		},
		{
			"fedfix 1/2",
			[]string{"aggregate.kind=fedfix", "aggregate.window=500ms"},
			[]row{{.5, 1. / 10}, {1, 179. / 300}, {1.5, 6091. / 9000}, {2, 290159. / 270000}},
		},
		{
			"fedbuff 2, weight 1/2",
			[]string{"aggregate.kind=fedbuff", "aggregate.size=2", identical, undiscounted},
			[]row{{.6, 3. / 20}, {1, 237. / 400}, {1.2, 5643. / 8000}},
		},
		{ // IAG: every arrival moves the model by a third of H, the newest update included
			"update memory",
			[]string{"aggregate={kind: fedasync, alpha: 1, weights: share, memory: mean, fresh: 0.3333333333333333, step: 0.3333333333333333}"},
			[]row{
				{.2, 1. / 30},
				{.4, 179. / 2700},
				{.6, 67. / 675},
				{.6, 32041. / 243000},
				{.8, 3580649. / 21870000},
				{1, 716951. / 2733750},
				{1, 709454071. / 1968300000},
				{1.2, 450266311. / 984150000},
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			for i, want := range c.rows {
				s := simulated(t, "worked.yaml", append(c.sets, fmt.Sprintf("stop.versions=%d", i+1))...).Summary
				if s.VirtualSeconds != want.time || math.Abs(s.Theta[0]-want.theta) > 1e-12 {
					t.Errorf("version %d at %v s: theta %.15f, want %.15f at %v s", i+1, s.VirtualSeconds, s.Theta[0],
						want.theta, want.time)
				}
			}
		})
	}
}

// Where each policy settles in the worked example, at a local rate of 1/100: the fair optimum 3 for
// fedavg and fedfix, the optimum weighted by participation for those with identical weights.
func TestLongRunMeans_Long(t *testing.T) {
	suite.Long(t)
	for _, c := range []struct {
		name string
		sets []string
		want float64
	}{
		{"fedavg", []string{"aggregate.kind=fedavg"}, 3},
		{"fedfix", []string{"aggregate.kind=fedfix", "aggregate.window=500ms"}, 3},
		{"fedasync", []string{"aggregate.kind=fedasync", "aggregate.alpha=1", identical, undiscounted}, 63. / 23},
		{"fedbuff", []string{"aggregate.kind=fedbuff", "aggregate.size=2", identical, undiscounted}, 2.7},
	} {
		sets := append(c.sets, "local.lr=0.01", "stop.versions=6000")
		// The models of a cycle of commits differ by the order of the clients; their mean is what
		// the policy settles at.
		var sum float64
		const last = 15
		for i := range last {
			s := simulated(t, "worked.yaml", append(sets, fmt.Sprintf("stop.versions=%d", 6000+i))...).Summary
			sum += s.Theta[0]
		}
		if got := sum / last; math.Abs(got-c.want) > .01 {
			t.Errorf("%s settles at %.4f, want %.4f", c.name, got, c.want)
		}
	}
}

// Policies that are the same thing in special cases give the same bits or the same iterates there.
func TestInvariants(t *testing.T) {
	theta := func(sets ...string) float64 {
		return simulated(t, "worked.yaml", append(sets, "stop.versions=7")...).Summary.Theta[0]
	}
	fedavg := theta("aggregate.kind=fedavg")
	for name, got := range map[string]float64{
		"fedfix with a window of the slowest client":   theta("aggregate.kind=fedfix", "aggregate.window=1s"),
		"fedfix with a longer window":                  theta("aggregate.kind=fedfix", "aggregate.window=90s"),
		"fedfix with equal clients and a short window": theta("aggregate.kind=fedfix", "aggregate.window=1s", "clients.durations=[1,1,1]"),
		"fedbuff of all":                               theta("aggregate.kind=fedbuff", "aggregate.size=3", identical, undiscounted),
	} {
		if math.Abs(got-fedavg) > 1e-14 {
			t.Errorf("%s: %v, want fedavg's %v", name, got, fedavg)
		}
	}
}

// Local steps of rate 2 mirror the model at the optimum 3, so plain rounds alternate between 0 and
// 6 for ever. Halpern's come to rest within the bound of docs/outer-optimisers.md#halpern.
func TestHalpernComesToRest(t *testing.T) {
	residuals := func(outer string) (all []float64) {
		recorded := &rows{}
		cfg := load(t, "worked.yaml", "local.lr=2", "outer.kind="+outer, "evaluate.every=1", "stop.versions=50")
		if _, err := Run(context.Background(), cfg, Options{Rows: recorded}); err != nil {
			t.Fatal(err)
		}
		for _, v := range recorded.versions {
			gradient, _ := v.Metrics.Get("grad_norm")
			all = append(all, 2*gradient) // |x - T(x)|
		}
		return all
	}
	for k, r := range residuals("halpern") {
		if bound := 2. * 3 / float64(k+1); r > bound+1e-12 {
			t.Errorf("version %d is %v from its image, bound %v", k, r, bound)
		}
	}
	if plain := residuals("sgd"); plain[50] != 6 {
		t.Errorf("without halpern version 50 is %v from its image, want 6", plain[50])
	}
}
