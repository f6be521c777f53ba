package simulate

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/aggregate"
	"weir/config"
	"weir/internal/suite"
	"weir/ledger"
)

// The norm bound refuses no honest client, however late it joins and however slow it is.
func TestLateJoinersAreNotRefused_Long(t *testing.T) {
	suite.Long(t)
	policies := []string{"seed=1", "aggregate.kind=fedavg", "aggregate.kind=fedasync", "aggregate.kind=fedbuff", "aggregate.kind=fedfix"}
	for seed := range suite.Repeats(10, 50) {
		random := rand.New(rand.NewPCG(uint64(seed), 34))
		var machines strings.Builder
		machines.WriteString("machines:\n")
		for client := range 4 + random.IntN(12) {
			seconds, away := 0.5+random.Float64(), ""
			switch client % 4 {
			case 3:
				away = fmt.Sprintf(", outages: [[0, %d]]", 10+random.IntN(20))
			case 2:
				seconds *= 1 + 9*random.Float64()
			}
			fmt.Fprintf(&machines, "- {rounds: [[0, %.2f, 0, 0]]%s}\n", seconds, away)
		}
		file := filepath.Join(t.TempDir(), "machines.yaml")
		if err := os.WriteFile(file, []byte(machines.String()), 0o666); err != nil {
			t.Fatal(err)
		}
		sets := []string{
			policies[seed%len(policies)], fmt.Sprint("seed=", seed), "clients.file=" + file, "clients.concurrency=0", "stop.time=40s",
			"problem.model.hidden=[8]", fmt.Sprint("problem.partition.alpha=", []float64{0.1, 0.5, 10}[random.IntN(3)]),
			fmt.Sprint("local.steps=", []int{1, 5, 20}[random.IntN(3)]), "evaluate.every=1000", "aggregate.max_norm=12x",
		}
		cfg, err := config.New(sets...)
		if err != nil {
			t.Fatal(err)
		}
		all := &rows{}
		if _, err := Run(t.Context(), cfg, Options{Rows: all}); err != nil {
			t.Fatal(err)
		}
		for _, u := range all.updates {
			if u.Reason == ledger.TooLarge.String() {
				t.Errorf("%q: round %d of client %d is refused with the norm %.3g", sets, u.Seq, u.Client, u.Norm)
			}
		}
	}
}

var (
	firstFleet = flag.Int("first-fleet", 0, "seed of the first fleet with unequal sizes")
	fleetCount = flag.Int("fleets", suite.Repeats(10, 50), "number of fleets with unequal sizes")
)

// The norm bound of clusters refuses no honest client in fleets whose sizes differ by up to 100 to 1,
// at small and large learning rates, whether or not large clients take longer.
func TestLargeClientsAreNotRefused_Long(t *testing.T) {
	suite.Long(t)
	policies := []string{"seed=1", "aggregate.kind=fedavg", "seed=1", "aggregate.kind=fedbuff", "aggregate.kind=fedfix"}
	seeds := []int{
		1917,             // a tiny client is heard first, and the largest ones last
		8004, 8039, 8814, // fedfix gives a slow client's updates weights of 7 to 15
		8884, 9459, // a correction arrives after others have undone the overshoot
		8164, // such weights make the run diverge
	}
	for i := range *fleetCount {
		seeds = append(seeds, *firstFleet+i)
	}
	for _, seed := range seeds {
		random := rand.New(rand.NewPCG(uint64(seed), 45))
		lists, next := make([][]int, 3+random.IntN(10)), 0
		oneLarge := random.IntN(2) == 0
		for client := range lists {
			size := 4 * math.Pow(100, random.Float64())
			if oneLarge || client < 2 {
				size = 4 + 396*float64(max(0, 1-client))
			}
			for range int(size) {
				lists[client], next = append(lists[client], next), next+1
			}
		}
		text, err := json.Marshal(lists)
		file := filepath.Join(t.TempDir(), "clients.json")
		if err := errors.Join(err, os.WriteFile(file, text, 0o666)); err != nil {
			t.Fatal(err)
		}
		sets := []string{
			policies[seed%len(policies)], fmt.Sprint("seed=", seed), "aggregate.max_norm=12x", "stop.time=15s", "evaluate.every=1000",
			fmt.Sprintf("clients={count: %d, concurrency: 0, speed: {kind: lognormal, sigma: 0.5}}", len(lists)),
			fmt.Sprint("clients.speed.samples=", 100*random.IntN(2)), "problem.partition={kind: file, file: " + file + "}",
			"problem.model.hidden=[8]", "local.batch=4", fmt.Sprint("local.lr=", []float64{0.001, 0.005, 0.02, 0.1}[random.IntN(4)]),
		}
		cfg, err := config.New(sets...)
		if err != nil {
			t.Fatal(err)
		}
		result, err := Run(t.Context(), cfg, Options{})
		if diverged := (*DivergedError)(nil); errors.As(err, &diverged) { // the bound must not be the cause
			cfg.Aggregate.MaxNorm = aggregate.NormBound{}
			if _, unbounded := Run(t.Context(), cfg, Options{}); unbounded != nil && unbounded.Error() == err.Error() {
				t.Logf("%q: also without a bound: %v", sets, err)
				err = nil
			}
		}
		if n := result.Summary.Updates; err != nil || n.Refused > 0 {
			t.Errorf("%q: %d of %d updates refused, %q, error %v", sets, n.Refused, n.Sent, result.Summary.Warnings, err)
		}
		if f := result.Summary.Feedback; f != nil && f.EpochsReset > 0 {
			t.Errorf("%q: the update memory was reset (%d feedback epochs)", sets, f.EpochsReset)
		}
	}
}

// A simulation has no norm bound unless its config sets one, and then reports every refusal.
func TestSimulationsHaveNoDefaultBound(t *testing.T) {
	sets := withOutages(t, "[[1000], [1], [1], [1]]", [4]string{}, "stop.time=2s", "aggregate.kind=fedavg", "aggregate.memory=none")
	machines := strings.TrimPrefix(sets[1], "clients.file=")
	slowFirst := "machines:\n- {rounds: [[0, 1.5, 0, 0]]}\n" + strings.Repeat("- {rounds: [[0, 1, 0, 0]]}\n", 3)
	if err := os.WriteFile(machines, []byte(slowFirst), 0o666); err != nil {
		t.Fatal(err)
	}
	if s := simulated(t, "worked.yaml", sets...).Summary; s.Updates.Refused > 0 {
		t.Errorf("without the key, %d updates were refused", s.Updates.Refused)
	}
	s := simulated(t, "worked.yaml", append(sets, "aggregate.max_norm=12x")...).Summary
	if s.Updates.Refused != 1 || !strings.Contains(strings.Join(s.Warnings, "\n"), "refused 1 update of client 0 as too large") {
		t.Errorf("with the key, %d updates were refused, with the warnings %q", s.Updates.Refused, s.Warnings)
	}
}
