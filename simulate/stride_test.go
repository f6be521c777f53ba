package simulate

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/record"
)

// referenceRun is the default policy of docs/algorithms.md#step-size, written out for a scalar model
// and a buffer of one update. All clients are active, and reach their optimum in each round.
type referenceRun struct {
	optima, shares        []float64
	start, displacement   float64
	base, h, turns, reuse []float64
	baseVersion           []int
	isSlow                map[int]bool // has an entry for each client that has sent an update
	x, k, spent, lag      float64
	stepSum, maxGradient  float64
	periods               [2]float64 // summed steps of the current and the previous period
	version, inPeriod     int
}

func newReferenceRun(optima, shares []float64) *referenceRun {
	zeros := func() []float64 { return make([]float64, len(optima)) }
	return &referenceRun{
		optima: optima, shares: shares, base: zeros(), h: zeros(), turns: zeros(), reuse: zeros(),
		baseVersion: make([]int, len(optima)), isSlow: map[int]bool{}, displacement: 1, k: 2 * math.Pow(float64(len(optima)), .25),
	}
}

// sumMemory returns the update memory, the fast clients' part of it, and their data share.
func (r *referenceRun) sumMemory() (all, fast, fastShare float64) {
	for c, isSlow := range r.isSlow {
		if all += r.shares[c] * r.h[c]; !isSlow {
			fast, fastShare = fast+r.shares[c]*r.h[c], fastShare+r.shares[c]
		}
	}
	return all, fast, fastShare
}

// nextStepSizes returns s and s' for an update of client i.
func (r *referenceRun) nextStepSizes(i int) (s, further float64) {
	n := float64(len(r.optima))
	var slowSum, fastSum, fastReuse, knownShare float64
	for c, isSlow := range r.isSlow {
		if knownShare += r.shares[c]; r.turns[c] > 0 {
			own := r.shares[c] * float64(r.version+1) / r.turns[c]
			if isSlow {
				slowSum += own
			} else {
				fastSum, fastReuse = fastSum+own, math.Hypot(fastReuse, own/6)
			}
		}
	}
	scaled := r.k * math.Exp(-.75*r.displacement) * math.Sqrt(min(1, n*r.shares[i])) / n
	limit := func(reuse float64) float64 { return min(1.6, 1/math.Hypot(1/scaled, reuse/1.2)) }
	s = limit(math.Hypot(slowSum, fastReuse))
	all, fast, fastShare := r.sumMemory()
	if fastShare > 0 && fastShare < knownShare-1e-9 {
		lost := max(0, limit(fastReuse*knownShare/fastShare)-s)
		if further = lost * max(0, 1-r.spent/100); all*fast < 0 { // the cosine of scalars is 1 or -1
			further, r.spent = 0, r.spent+3*lost
		}
	}
	r.spent, r.lag = r.spent+s, max(0, fastSum/max(1e-9, fastShare)/n-1)
	return s, further
}

// commit makes a version of client i's update.
func (r *referenceRun) commit(i int) {
	n, u, freshWeight := len(r.optima), .3, 1.
	if n <= 3 {
		u, freshWeight = .6, .75
	}
	if r.turns[i] == 0 {
		r.isSlow[i] = r.shares[i]*max(1, float64(r.version-r.baseVersion[i])/float64(n)) > .67
		if n <= 3 {
			u = 1
		}
	}
	r.inPeriod++
	endsPeriod := float64(r.inPeriod) >= float64(n)*(1+r.lag)
	s, further := r.nextStepSizes(i)
	q, fresh := u*(r.base[i]-r.optima[i]-r.h[i]), freshWeight*(s+further)
	if r.isSlow[i] { // the tests have at most one slow client
		fresh = max(fresh, min(.6, r.reuse[i]))
	}
	memory, _, _ := r.sumMemory()
	r.h[i] += q
	heard := 0.
	for c := range r.isSlow {
		heard += r.shares[c]
	}
	if r.version < n {
		heard = 1
	}
	step := fresh*q/u + s*memory/math.Sqrt(heard)
	if _, fast, fastShare := r.sumMemory(); further > 0 {
		step += further * fast / fastShare
	}
	for c := range r.isSlow {
		r.reuse[c] += s * r.shares[c] / math.Sqrt(heard)
	}
	r.x, r.periods[0], r.version = r.x-step, r.periods[0]+float64(float32(step)), r.version+1 // steps are sampled in float32
	r.displacement = min(1, math.Abs((r.x-r.start)/r.x))
	r.base[i], r.baseVersion[i], r.turns[i], r.reuse[i] = r.x, r.version, r.turns[i]+1, 0
	if r.stepSum += s + further; endsPeriod {
		gradient := math.Abs(r.periods[0]) / r.stepSum
		r.stepSum, r.maxGradient = 0, max(r.maxGradient, gradient)
		if r.periods[1] != 0 {
			target := 50 * math.Pow(float64(n), .25) * math.Exp(5*(math.Copysign(1, r.periods[0]*r.periods[1])-1))
			target *= math.Sqrt(max(.05, gradient/r.maxGradient)) * math.Exp(-1.5*r.displacement)
			r.k = min(17, max(1.2/(1+r.lag), r.k*math.Pow(target/r.k, .09)))
		}
		r.periods, r.inPeriod = [2]float64{0, r.periods[0]}, 0
	}
}

// checkVersions compares the simulator with a reference run whose clients have the given round times.
func (r *referenceRun) checkVersions(t *testing.T, durations []float64, sets []string) {
	t.Helper()
	arrivals := slices.Clone(durations)
	for v := 1; v <= 40; v++ {
		i := slices.Index(arrivals, slices.Min(arrivals))
		arrivals[i] += durations[i]
		r.commit(i)
		theta := simulated(t, "worked.yaml", append(sets, fmt.Sprint("stop.versions=", v))...).Summary.Theta[0]
		if math.Abs(theta-r.x) > 1e-9 {
			t.Fatalf("version %d is %.15f, want %.15f", v, theta, r.x)
		}
		t.Logf("version %d: %.3f", v, r.x)
	}
}

const bufferOfOne = "aggregate={kind: fedbuff, size: 1, memory: mean, weights: share, max_norm: 0}"

func TestWorkedStride(t *testing.T) {
	newReferenceRun([]float64{6, 0}, []float64{.5, .5}).checkVersions(t, []float64{1, 1}, equalClients(t, 2, bufferOfOne))
}

func TestWorkedSlowClient(t *testing.T) {
	sets := []string{
		"problem.file=" + writeGame(t, `{"A": [[[1]], [[1]], [[1]]], "c": [[6], [1], [3]], "theta0": [0], "samples": [5, 2, 1]}`),
		"local.lr=1", "clients.durations=[3.71, 1, 1.33]", bufferOfOne,
	}
	newReferenceRun([]float64{6, 1, 3}, []float64{5. / 8, 2. / 8, 1. / 8}).checkVersions(t, []float64{3.71, 1, 1.33}, sets)
}

// With four clients, the moving averages start at 0.
func TestWorkedFourClients(t *testing.T) {
	sets := []string{
		"problem.file=" + writeGame(t, `{"A": [[[1]], [[1]], [[1]], [[1]]], "c": [[6], [1], [3], [2]], "theta0": [0], "samples": [4, 2, 1, 1]}`),
		"local.lr=1", "clients.durations=[3.71, 1, 1.33, 1.57]", bufferOfOne,
	}
	newReferenceRun([]float64{6, 1, 3, 2}, []float64{.5, .25, .125, .125}).checkVersions(t, []float64{3.71, 1, 1.33, 1.57}, sets)
}

// A model that starts near its optimum, as a pretrained one does, has a displacement far below 1.
func TestWorkedPretrainedModel(t *testing.T) {
	sets := []string{
		"problem.file=" + writeGame(t, `{"A": [[[1]], [[1]], [[1]]], "c": [[16], [11], [13]], "theta0": [10], "samples": [1, 1, 1]}`),
		"local.lr=1", "clients.durations=[1.21, 1, 1.33]", bufferOfOne,
	}
	r := newReferenceRun([]float64{16, 11, 13}, []float64{1. / 3, 1. / 3, 1. / 3})
	r.start, r.x, r.base = 10, 10, []float64{10, 10, 10}
	r.checkVersions(t, []float64{1.21, 1, 1.33}, sets)
}

// Small local steps need many rounds. While a hospital with most of the data finishes five, the others
// must get the model near the optimum if they agree with it, and must not keep it away if they do not.
func TestFastClientsMakeUpForASlowOne(t *testing.T) {
	run := func(optima, stop string) record.Summary {
		game := writeGame(t, `{"A": [[[1]], [[1]], [[1]], [[1]]], "c": `+optima+`, "theta0": [0], "samples": [9, 1, 1, 1]}`)
		return simulated(t, "worked.yaml", "problem.file="+game, "local.lr=0.02", "clients.durations=[20, 1, 1.1, 1.2]", bufferOfOne,
			"stop={versions: 0, time: "+stop+"}").Summary
	}
	if s := run("[[1], [1], [1], [1]]", "101s"); math.Abs(s.Theta[0]-1) > .1 || s.Bias.TotalVariation < .3 {
		t.Errorf("clients that agree: the model is %.3f, want 1; bias %.2f, want the fast clients' large weight", s.Theta[0], s.Bias.TotalVariation)
	}
	if theta := run("[[1], [5], [5], [5]]", "8000s").Theta[0]; math.Abs(theta-2) > 1e-3 {
		t.Errorf("clients that disagree: the model is %.5f, want 2", theta)
	}
}

// A client with one sample delivers a hundred updates while each of the others delivers one. None of the
// others dominates, but their stored updates must not be applied a hundred times.
func TestTinyFastClientDoesNotSetThePace(t *testing.T) {
	game := writeGame(t, `{"A": [[[1]], [[1]], [[1]], [[1]]], "c": [[1], [1], [1], [1]], "theta0": [0], "samples": [100, 100, 100, 1]}`)
	theta := simulated(t, "worked.yaml", "problem.file="+game, "local.lr=1", "clients.durations=[100, 107, 113, 1]", bufferOfOne,
		"stop={versions: 0, time: 4000s}").Summary.Theta[0]
	if !(math.Abs(theta-1) < .05) {
		t.Errorf("the model is %.3f, want 1", theta)
	}
}

func writeGame(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "game.json")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Clients of equal speed that train until they are done settle at the mean of their optima, however
// many there are and however many of them work at once. With the constant stride of the first rules
// these runs diverge.
func TestEqualClientsDoNotSwing(t *testing.T) {
	for _, c := range []struct{ clients, working int }{{2, 2}, {3, 3}, {6, 6}, {6, 3}, {20, 20}, {20, 10}, {40, 10}, {100, 100}} {
		sets := equalClients(t, c.clients, fmt.Sprintf("clients.concurrency=%d", c.working),
			"aggregate={kind: fedbuff, memory: mean, weights: share}",
			fmt.Sprintf("stop.time=%ds", 60*c.clients/c.working))
		if theta := simulated(t, "worked.yaml", sets...).Summary.Theta[0]; !(math.Abs(theta-3) < 0.1) {
			t.Errorf("%d of %d clients at work: the model is %v, want 3", c.working, c.clients, theta)
		}
	}
}

// equalClients returns the settings of n clients that take a second for a round, and reach their
// optimum in it: 6 and 0 in turn, and 3 for the last of an odd number.
func equalClients(t *testing.T, n int, sets ...string) []string {
	t.Helper()
	var a, c [][]any
	durations := make([]int, n)
	for i := range n {
		optimum := 6 * (1 - i%2)
		if i == n-1 && n%2 == 1 {
			optimum = 3
		}
		a, c, durations[i] = append(a, []any{[]int{1}}), append(c, []any{optimum}), 1
	}
	game, err := json.Marshal(map[string]any{"A": a, "c": c, "theta0": []int{0}})
	if err != nil {
		t.Fatal(err)
	}
	path := writeGame(t, string(game))
	return append([]string{"problem.file=" + path, strings.ReplaceAll(fmt.Sprint("clients.durations=", durations), " ", ","), "local.lr=1"},
		sets...)
}

// Neither the empty windows of a timed policy nor a client whose updates are always late may shorten
// the step.
func TestStepIgnoresEmptyWindowsAndLateUpdates(t *testing.T) {
	game := writeGame(t, `{"A": [[[1]], [[1]], [[1]], [[1]]], "c": [[1], [1], [1], [1]], "theta0": [0]}`)
	for _, sets := range [][]string{
		{"aggregate={kind: fedfix, window: 2ms, memory: mean, weights: share}", "clients.durations=[1, 1.1, 1.2, 1.3]"},
		{bufferOfOne, "staleness.max=4", "clients.durations=[1, 1.1, 1.2, 2.5]"},
	} {
		s := simulated(t, "worked.yaml", append(sets, "problem.file="+game, "local.lr=0.02", "stop={versions: 0, time: 100s}")...).Summary
		if theta := s.Theta[0]; !(math.Abs(theta-1) < .05) {
			t.Errorf("%s: the model is %.3f, want 1", sets[:2], theta)
		}
	}
}
