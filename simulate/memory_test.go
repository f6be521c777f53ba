package simulate

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"weir/config"
	"weir/fleet"
	"weir/internal/suite"
	"weir/problem"
)

// With an update memory every policy settles where FedAvg does when nobody is late: through lost
// and damaged updates, clients that vanish, one that is 40 times slower, and compression.
func TestMemoryIsFairAtAnySpeed_Long(t *testing.T) {
	suite.Long(t)
	want := simulated(t, "lossy.yaml", "clients.concurrency=20", "clients.dropout=0", "aggregate.kind=fedavg",
		"stop.versions=3000").Summary.Theta
	for _, policy := range []string{
		"{kind: fedavg, deadline: 2s", "{kind: fedasync, alpha: 1", "{kind: fedbuff, size: 3",
		"{kind: fedfix, window: 700ms",
	} {
		for _, compression := range []string{
			"{kind: identity}", "{kind: topk, k: 1, values: fp32}",
			"{kind: topk, k: 1, values: int8, feedback: ef21, memory: mean}",
		} {
			t.Run(policy+" "+compression, func(t *testing.T) {
				cfg := load(t, "lossy.yaml", "aggregate="+policy+", memory: mean}", "compress="+compression, "clients.speed.sigma=2",
					"stop.versions=40000", "evaluate.every=1000000")
				x, damaged := settled(t, cfg)
				if damaged == 0 {
					t.Error("no update was damaged")
				}
				for i := range x {
					if math.Abs(x[i]-want[i]) > 1e-9 {
						t.Fatalf("settles at %v, FedAvg at %v", x, want)
					}
				}
			})
		}
	}
}

// settled runs cfg with every seventh update damaged, and returns the last model.
func settled(t *testing.T, cfg config.Config) (x []float64, damaged int) {
	opened, err := cfg.OpenProblem(context.Background(), problem.Machine{})
	if err != nil {
		t.Fatal(err)
	}
	opt := Options{tamperUpdate: func(client uint32, seq uint64, update []byte) []byte {
		if fleet.Round(0, client, seq)%7 == 0 {
			damaged++
			update[len(update)-1] ^= 1
		}
		return update
	}}
	r, err := newRun(context.Background(), cfg, opt, opened.(problem.Problem[float64]))
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	if err := r.startRun(); err != nil {
		t.Fatal(err)
	}
	if err := r.runEventLoop(context.Background()); err != nil {
		t.Fatal(err)
	}
	r.pool.close()
	return r.replica.Model.Newest().X, damaged
}

// A slow client may outweigh the others. The versions until its next update all move the model
// along its last one, but no further than the client went.
func TestMemoryOfASlowClientDoesNotSwing(t *testing.T) {
	game := filepath.Join(t.TempDir(), "strong.json")
	if err := os.WriteFile(game,
		[]byte(`{"A": [[[0.8]], [[0.2]], [[0.2]]], "c": [[1.125], [0], [0]], "theta0": [0], "samples": [4, 1, 1]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	theta := simulated(t, "worked.yaml", "problem.file="+game, "aggregate={kind: fedasync, alpha: 1, memory: mean, weights: share}",
		"local.lr=1", "clients.durations=[40, 1, 0.7]", "stop.versions=9000",
		"aggregate.max_norm=0", // the others begin at their optimum, so its updates are over twelve times theirs
	).Summary.Theta
	if !(math.Abs(theta[0]-1) < 0.2) { // the mean of the optima c, by their strengths A
		t.Errorf("the model is %v after 90 rounds of the slow client, want 1", theta)
	}
}

// A slow hospital with most of the data trains to its own optimum in every round, as with many local
// steps. FedAvg settles in a few rounds; so must the default policy, with and without idle clients.
func TestSlowDominantClientSettles(t *testing.T) {
	game := filepath.Join(t.TempDir(), "dominant.json")
	if err := os.WriteFile(game, []byte(`{"A": [[[1]], [[0.01]], [[0.01]], [[0.01]]], "c": [[1], [1], [1], [1]],
		"theta0": [0], "samples": [30, 1, 1, 1]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, active := range []string{"2", "4"} {
		for _, rounds := range []int{20, 21, 22} { // one of three samples of an oscillation is far from its centre
			theta := simulated(t, "worked.yaml", "problem.file="+game, "local.lr=1", "clients.durations=[40, 1, 1.1, 1.2]",
				"aggregate={kind: fedbuff, size: 1, memory: mean, weights: share, max_norm: 0}", "clients.concurrency="+active,
				fmt.Sprintf("stop={time: %ds}", 40*rounds+1)).Summary.Theta
			if !(math.Abs(theta[0]-1) < 0.05) {
				t.Errorf("%s clients active: the model is %.3f after %d rounds of the slow client, want 1", active, theta[0], rounds)
			}
		}
	}
}
