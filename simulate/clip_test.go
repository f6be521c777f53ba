package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/config"
	"weir/internal/suite"
	"weir/kind"
	"weir/problem"
	"weir/record"
	"weir/vec"
)

// poisoning is an attack by a fifth of the clients. They replace their updates in transit, and
// still report the norm of the honest update.
type poisoning struct {
	forge   func(own []float32, honest [][]float32) // overwrites own, given the last honest updates; nil for no attack
	fastest bool                                    // the attackers are the fastest clients, and not the first
}

// honestUpdatesSeen is how many of the newest honest updates the attackers know.
const honestUpdatesSeen = 16

func scaleOwn(factor float32) func([]float32, [][]float32) {
	return func(own []float32, _ [][]float32) { vec.Scale(own, factor) }
}

// oppose sends -10 times the mean of the honest updates.
func oppose(own []float32, honest [][]float32) {
	clear(own)
	for _, u := range honest {
		vec.Axpy(own, -10/float32(len(honest)), u)
	}
}

// shiftALittle is "a little is enough" (Baruch et al. 2019): the honest mean, less 1.5 standard
// deviations in every coordinate.
func shiftALittle(own []float32, honest [][]float32) {
	n := float64(max(1, len(honest)))
	for i := range own {
		var mean, square float64
		for _, u := range honest {
			mean, square = mean+float64(u[i])/n, square+float64(u[i]*u[i])/n
		}
		own[i] = float32(mean - 1.5*math.Sqrt(max(0, square-mean*mean)))
	}
}

// simulate runs a config under the attack. It returns the summary, and the attackers.
func (a poisoning) simulate(t *testing.T, cfg config.Config, p problem.Problem[float32]) (record.Summary, []uint32) {
	t.Helper()
	r, err := newRun(t.Context(), cfg, Options{}, p)
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	attackers := make([]uint32, cfg.Clients.Count)
	for i := range attackers {
		attackers[i] = uint32(i)
	}
	if a.fastest {
		slices.SortFunc(attackers, func(a, b uint32) int { return cmp.Compare(r.fleet.Compute(a, 1), r.fleet.Compute(b, 1)) })
	}
	attackers = attackers[:len(attackers)/5]
	var honest [][]float32
	r.opt.tamperUpdate = func(client uint32, _ uint64, update []byte) []byte {
		frames, err := r.codec.Frames(nil, update)
		if err != nil || a.forge == nil { // a round that failed has no frames
			return update
		}
		own := make([]float32, r.codec.Dim())
		for _, f := range frames {
			r.codec.Add(own, 1, f)
		}
		if !slices.Contains(attackers, client) {
			honest = append(honest[max(0, len(honest)+1-honestUpdatesSeen):], own)
			return update
		}
		a.forge(own, honest)
		forged, _, err := r.codec.NewEncoder().Encode(nil, frames[0].ID, r.codec.NewMemory(0), own)
		if err != nil && !errors.Is(err, compress.ErrNotFinite) {
			t.Error(err)
		}
		return forged
	}
	if err = r.startRun(); err == nil {
		err = r.runEventLoop(t.Context())
	}
	if err == nil {
		err = r.evaluateFinalModel()
	}
	if diverged := (*DivergedError)(nil); err != nil && !errors.As(err, &diverged) {
		t.Fatal(err)
	}
	return r.result(err).Summary, attackers
}

// clipWithoutWarmUp is the control that shows what the warm-up is for.
type clipWithoutWarmUp struct{ aggregate.Clip }

func (c clipWithoutWarmUp) WeightFactor(a aggregate.Arrival) float64 {
	a.ClientsInMedian = a.Clients
	return c.Clip.WeightFactor(a)
}

func init() {
	aggregate.Combiners.Add(kind.Kind[aggregate.Combiner]{Name: "nowarmup", Doc: "clip without its warm-up", Default: clipWithoutWarmUp{}})
}

// The defences, as overrides of clip.yaml.
var (
	onlyNormBound = []string{"aggregate.combine=sum", "staleness.kind=constant", "aggregate.max_norm=12x"}
	noWarmUp      = []string{"aggregate.combine=nowarmup", "staleness.kind=constant", "aggregate.max_norm=0"}
	separated     = []string{"aggregate.separation=4"}
	sparsified    = []string{"compress={kind: topk, density: 0.1}"}
)

// attackCase is an attack on a defence, with the range of the final test accuracy in percent.
// A case with the range 0 to 100 is only measured.
type attackCase struct {
	name      string
	attack    poisoning
	sets      []string
	low, high float64
}

// checkAttacks compares each case's mean accuracy over the seeds with its range.
func checkAttacks(t *testing.T, data string, seeds int, base []string, cases []attackCase) {
	t.Helper()
	accuracies := make([][]float64, len(cases))
	for seed := 1; seed <= seeds; seed++ {
		sets := append(slices.Clone(base), fmt.Sprint("seed=", seed))
		opened, err := load(t, "clip.yaml", sets...).OpenProblem(t.Context(), problem.Machine{Data: data})
		if err != nil {
			t.Fatal(err)
		}
		for i, c := range cases {
			s, _ := c.attack.simulate(t, load(t, "clip.yaml", slices.Concat(sets, c.sets)...), opened.(problem.Problem[float32]))
			accuracies[i] = append(accuracies[i], 100*s.Metrics["test_accuracy"].Final)
		}
	}
	for i, c := range cases {
		mean := 0.0
		for _, a := range accuracies[i] {
			mean += a / float64(seeds)
		}
		t.Logf("%-48s %4.1f  %.1f", c.name, mean, accuracies[i])
		if !(c.low <= mean && mean <= c.high) {
			t.Errorf("%s: accuracy %.1f, want %v to %v", c.name, mean, c.low, c.high)
		}
	}
}

// Clipping keeps most of the accuracy under attacks that ruin a run without it.
func TestClipResistsAttacks(t *testing.T) {
	flip, huge := poisoning{forge: scaleOwn(-5)}, poisoning{forge: scaleOwn(-10_000), fastest: true}
	checkAttacks(t, "", 1, []string{"problem.dataset=synthetic"}, []attackCase{
		{"no attack", poisoning{}, nil, 70, 100},
		{"-5 times", flip, nil, 60, 100},
		{"-5 times, top-k", flip, sparsified, 60, 100},
		{"-5 times, norm bound alone", flip, onlyNormBound, 0, 30},
		{"-10,000 times, fastest", huge, nil, 50, 100},
		{"-10,000 times, fastest, no warm-up", huge, noWarmUp, 0, 30},
	})
}

// The table of docs/robustness.md#robust-aggregation.
func TestClipResistsAttacksOnImages_Full(t *testing.T) {
	suite.Full(t)
	data := suite.Data(t, "fashion-mnist")
	flip, opposed, fast := poisoning{forge: scaleOwn(-5)}, poisoning{forge: oppose}, poisoning{forge: oppose, fastest: true}
	huge, little := poisoning{forge: scaleOwn(-10_000), fastest: true}, poisoning{forge: shiftALittle}
	polynomial := []string{"staleness.kind=polynomial"}
	checkAttacks(t, data, 3, nil, []attackCase{
		{"no attack", poisoning{}, nil, 79, 100},
		{"no attack, separation 4", poisoning{}, separated, 0, 100},
		{"no attack, norm bound alone", poisoning{}, onlyNormBound, 79, 100},
		{"-5 times", flip, nil, 77, 100},
		{"-5 times, separation 4", flip, separated, 0, 100},
		{"-5 times, top-k", flip, sparsified, 75, 100},
		{"-5 times, norm bound alone", flip, onlyNormBound, 0, 30},
		{"opposed", opposed, nil, 74.5, 100},
		{"opposed, separation 4", opposed, separated, 0, 100},
		{"opposed, norm bound alone", opposed, onlyNormBound, 0, 30},
		{"opposed, fastest", fast, nil, 45, 100},
		{"opposed, fastest, separation 4", fast, separated, 68, 100},
		{"opposed, fastest, norm bound alone", fast, onlyNormBound, 0, 30},
		{"-10,000 times, fastest", huge, nil, 70, 100},
		{"-10,000 times, fastest, no warm-up", huge, noWarmUp, 0, 30},
		{"opposed, fastest, polynomial staleness discount", fast, polynomial, 0, 30},
	})
	checkAttacks(t, data, 3, []string{"problem.model={kind: mlp, hidden: [32]}"}, []attackCase{
		{"32 hidden units, no attack", poisoning{}, nil, 0, 100},
		{"32 hidden units, a little is enough", little, nil, 0, 100},
	})
}

// The summary lists the attackers first, with the factor that undoes their scaling, although they
// report honest norms.
func TestSummaryNamesTheClippedClients(t *testing.T) {
	cfg := load(t, "clip.yaml", "problem.dataset=synthetic", "aggregate.separation=4")
	opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	s, attackers := poisoning{forge: scaleOwn(-100), fastest: true}.simulate(t, cfg, opened.(problem.Problem[float32]))
	c := s.Clipping
	if c == nil || c.Ignored < 25 || c.Ignored+c.Updates != s.Updates.Admitted {
		t.Fatalf("clipping %+v of %d admitted updates", c, s.Updates.Admitted)
	}
	for i, k := range c.Clients {
		attacks := slices.Contains(attackers, uint32(k.Client))
		if attacks != (i < len(attackers)) || attacks != (k.Factor < 0.05) || attacks && k.Clipped != k.Updates {
			t.Errorf("place %d: %+v; the attackers are %v", i, k, attackers)
		}
	}
}

// The versions of the warm-up have a gradient of 0, which no optimiser or staleness rule may turn
// into NaN. A run that ends during the warm-up fails.
func TestWarmUpLeavesTheModelFinite(t *testing.T) {
	for _, sets := range [][]string{
		{"outer.kind=adam", "staleness.kind=gap"},
		{"outer.kind=heloco", "compress={kind: topk, density: 0.1, feedback: ef21}"},
		{"outer.kind=nesterov", "compress.down.kind=topk"},
		{"aggregate.kind=fedasync", "staleness.kind=gap"},
		{"aggregate.kind=fedavg", "aggregate.quorum=0.4"},
		{"aggregate.kind=fedfix"},
		{"aggregate.kind=co2", "clients.concurrency=0"},
		{"stop.versions=1"},
	} {
		result, err := Run(t.Context(), load(t, "clip.yaml", append(sets, "problem.dataset=synthetic", "stop.time=30s")...), Options{})
		s := result.Summary
		isUntrained := err != nil && strings.HasPrefix(err.Error(), "no update changed the model")
		accuracy := s.Metrics["test_accuracy"].Final
		if isUntrained != (s.Versions == 1) || !isUntrained && (err != nil || accuracy < 0.3) {
			t.Errorf("%v: error %v, accuracy %.2f after %d versions, warnings %q", sets, err, accuracy, s.Versions, s.Warnings)
		}
	}
}
