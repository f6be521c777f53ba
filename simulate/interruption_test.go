package simulate

import (
	"math"
	"path/filepath"
	"strings"
	"testing"

	"weir/config"
	"weir/problem"
)

// Two of four clients are offline. Once their leases have expired, every round has the other two.
func TestOfflineClientsAreNotSelected(t *testing.T) {
	sets := withOutages(t, "[[9], [0], [1], [2]]", [4]string{"[20, 1000]", "[20, 1000]"},
		"aggregate={kind: fedavg}", "clients.concurrency=2")
	before := simulated(t, "worked.yaml", append(sets, "stop.time=32s")...).Summary
	after := simulated(t, "worked.yaml", append(sets, "stop.time=64s")...).Summary
	if versions := after.Versions - before.Versions; versions < 26 || after.Updates.Sent-before.Updates.Sent < 2*versions-1 {
		t.Errorf("%d versions with %d updates", versions, after.Updates.Sent-before.Updates.Sent)
	}
}

func TestWaitForAllOutlastsAnOutage(t *testing.T) {
	train := func(outage, waits string) float64 {
		return simulated(t, "worked.yaml", withOutages(t, "[[9], [0], [1], [2]]", [4]string{outage},
			"aggregate={kind: fedavg, wait_for_all: "+waits+", memory: none}", "stop.versions=20")...).Summary.Theta[0]
	}
	want, waiting, going := train("", "false"), train("[3, 500]", "true"), train("[3, 500]", "false")
	if math.Abs(waiting-want) > 1e-6 || math.Abs(going-want) < 0.1 {
		t.Errorf("the model is %v with the key, %v without it, and %v without the outage", waiting, going, want)
	}
}

func TestACorrectedTrainerResumesAsIfItHadAlwaysBeenRight(t *testing.T) {
	cfg, err := config.New("problem.model.kind=logistic", "clients.count=4", "stop.versions=8", "outer.kind=nesterov",
		"aggregate={kind: fedavg, wait_for_all: true}", "compress={kind: topk, feedback: econtrol}")
	if err != nil {
		t.Fatal(err)
	}
	p := opened(t, cfg)
	want, _ := runProblem(t.Context(), cfg, Options{}, p)
	for _, events := range []int{0, 1} {
		opt := Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint.bin"), eventsPerCheckpoint: events}
		_, err = runProblem[float32](t.Context(), cfg, opt, spoiled{p, func(r problem.Round, delta []float32) {
			if r.Client == 2 && r.Number == 5 {
				delta[0] = float32(math.NaN())
			}
		}})
		if err == nil || !strings.Contains(err.Error(), "client 2, round 5") {
			t.Fatal(err)
		}
		opt.Resume, opt.ReadmitsClients = true, true
		if got, err := runProblem(t.Context(), cfg, opt, p); err != nil || got.Summary.ModelDigest != want.Summary.ModelDigest {
			t.Errorf("with a checkpoint every %d events, the model differs: %v", events, err)
		}
	}
}
