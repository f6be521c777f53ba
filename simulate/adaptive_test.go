package simulate

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

const quickstartConfig = "../../configs/quickstart.yaml"

const adaptive = "aggregate={kind: adaptive, weights: share, max_norm: 0}"

// randomCase has 1 to 10 clients of unequal sizes, whose speeds differ by the given spread.
func randomCase(seed uint64, speedSpread float64) (c workedCase) {
	r := rand.New(rand.NewPCG(seed, 60))
	for range 1 + r.IntN(10) {
		c.optima, c.samples = append(c.optima, 1+r.Float64()), append(c.samples, 1+r.IntN(9))
		c.durations = append(c.durations, math.Round(1000*math.Exp(speedSpread*r.NormFloat64()))/1000)
	}
	return c
}

func (c workedCase) simulateModel(t *testing.T, sets ...string) float64 {
	t.Helper()
	return simulated(t, "worked.yaml", slices.Concat(c.settings(t), []string{"clients.concurrency=0"}, sets)...).Summary.Theta[0]
}

func TestStepsDependOnNeitherOriginNorUnit(t *testing.T) {
	const origin, unit = 300, 1. / 1024
	for seed := range uint64(20) {
		c := randomCase(seed, .7)
		moved := workedCase{start: origin, durations: c.durations, samples: c.samples}
		for _, v := range c.optima {
			moved.optima = append(moved.optima, origin+unit*v)
		}
		sets := []string{adaptive, "local.lr=0.05", "stop.versions=40"}
		if want, got := c.simulateModel(t, sets...), (moved.simulateModel(t, sets...)-origin)/unit; math.Abs(got-want) > 1e-6 {
			t.Errorf("seed %d: the model is %.9f, but %.9f in other coordinates", seed, want, got)
		}
	}
}

// Clients within a few percent of each other form one version, whose step is close to FedAvg's.
func TestEqualClientsStartLikeFedAvg(t *testing.T) {
	for seed := range uint64(20) {
		c := randomCase(seed, .01)
		got := c.simulateModel(t, adaptive, "stop.versions=1")
		want := c.simulateModel(t, "aggregate={kind: fedavg, weights: share, max_norm: 0}", "stop.versions=1")
		if ratio := got / want; !(ratio > .9 && ratio < 1.25) {
			t.Errorf("seed %d, %d clients: the first step is %.3f times that of FedAvg", seed, len(c.optima), ratio)
		}
	}
}

func TestOnlyUpdatesThatArriveTogetherAreAwaited(t *testing.T) {
	for _, c := range []struct {
		sets    []string
		updates uint64
		seconds float64
	}{
		{[]string{adaptive, "clients.durations=[1, 1.02, 1.05, 1.08]"}, 8, 2.16},
		{[]string{adaptive, "clients.durations=[1, 1.02, 1.05, 9]"}, 6, 2.2}, // each window waits for a tenth of a round
		{[]string{adaptive, "clients.durations=[1, 3, 5, 9]"}, 2, 2},
		{[]string{"aggregate={kind: fedbuff, size: 2, memory: mean, weights: share}", "clients.durations=[1, 1, 1, 1]"}, 4, 1},
		{[]string{"aggregate={kind: fedbuff, size: 1, memory: mean, weights: share}", "clients.durations=[1, 1, 1, 1]"}, 2, 1},
	} {
		game := writeGame(t, `{"A": [[[1]], [[1]], [[1]], [[1]]], "c": [[1], [1], [1], [1]], "theta0": [0]}`)
		s := simulated(t, "worked.yaml", append(c.sets, "problem.file="+game, "stop.versions=2")...).Summary
		if s.Updates.Committed != c.updates || math.Abs(s.VirtualSeconds-c.seconds) > 1e-6 {
			t.Errorf("%s: two versions have %d updates after %g s, want %d after %g s", c.sets, s.Updates.Committed, s.VirtualSeconds, c.updates, c.seconds)
		}
	}
}

func TestAdaptiveIsTheDefault(t *testing.T) {
	for _, clients := range []string{"{count: 5, concurrency: 5, speed: {kind: fixed}}", "{count: 40, concurrency: 9}"} {
		for _, compress := range []string{"identity", "topk"} {
			sets := []string{"clients=" + clients, "compress.kind=" + compress, "stop={versions: 12}"}
			unnamed := simulated(t, quickstartConfig, sets...)
			named := simulated(t, quickstartConfig, append(sets, "aggregate.kind=adaptive")...)
			if unnamed.Summary.ModelDigest != named.Summary.ModelDigest {
				t.Errorf("%s: aggregate.kind adaptive gives another model than the default", sets)
			}
		}
	}
}

func TestRoundsAreTheSameTrainingUnderEveryPolicy(t *testing.T) {
	for _, policy := range []string{"adaptive", "fedavg", "fedbuff", "fedasync", "fedfix"} {
		s := simulated(t, quickstartConfig, "clients={count: 6, concurrency: 6}", "aggregate.kind="+policy, "stop={rounds: 4}").Summary
		if s.StoppedBy != "rounds" || s.Updates.Committed < 24 || s.Updates.Committed >= 24+6 {
			t.Errorf("%s: stopped by %s after %d updates, want 24 and less than a window more", policy, s.StoppedBy, s.Updates.Committed)
		}
	}
}

func TestClientsWithoutAnUpdateAreNamed(t *testing.T) {
	for durations, want := range map[string]string{"[1, 1.4, 2, 100]": "the model has no update of client 3, with ", "[1, 1.4, 2, 3]": ""} {
		s := simulated(t, quickstartConfig, "clients={count: 4, concurrency: 4, durations: "+durations+"}", "stop={rounds: 3}").Summary
		if got := fmt.Sprint(s.Warnings); strings.Contains(got, "has no update") != (want != "") || !strings.Contains(got, want) {
			t.Errorf("%s: warnings %s, want %q", durations, got, want)
		}
	}
}
