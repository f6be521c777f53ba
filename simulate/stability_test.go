package simulate

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"weir/internal/suite"
)

// Clients that train until they reach their optimum are the hardest case for a stale memory, and FedAvg
// solves it in one round. The default policy must settle too, whatever the clients' sizes and speeds.
func TestRandomFleetsSettle_Long(t *testing.T) {
	suite.Long(t)
	for seed := range uint64(suite.Repeats(40, 200)) {
		r := rand.New(rand.NewPCG(seed, 1))
		n := []int{2, 3, 4, 6, 10, 30}[r.IntN(6)]
		sizeSpread, speedSpread, timeFollowsSize := 1.5*float64(r.IntN(2)), .5*float64(r.IntN(3)), r.IntN(2) == 0
		var a, c []any
		samples, durations := make([]int, n), make([]float64, n)
		var weighted, total, slowest float64
		for i := range n {
			size := max(.02, min(5, math.Exp(sizeSpread*r.NormFloat64())))
			samples[i], durations[i] = int(100*size), math.Exp(speedSpread*r.NormFloat64())
			if timeFollowsSize {
				durations[i] *= size
			}
			optimum := 1 + r.Float64()
			a, c, slowest = append(a, [][]int{{1}}), append(c, []float64{optimum}), max(slowest, durations[i])
			weighted, total = weighted+optimum*float64(samples[i]), total+float64(samples[i])
		}
		game, err := json.Marshal(map[string]any{"A": a, "c": c, "theta0": []int{0}, "samples": samples})
		if err != nil {
			t.Fatal(err)
		}
		active := []int{n, n, max(2, n/3)}[r.IntN(3)]
		cfg := load(t, "worked.yaml", "problem.file="+writeGame(t, string(game)), "local.lr=1",
			strings.ReplaceAll(fmt.Sprintf("clients.durations=%.3f", durations), " ", ","), fmt.Sprint("clients.concurrency=", active),
			"aggregate={kind: fedbuff, memory: mean, weights: share, max_norm: 0}", "evaluate.every=1000000",
			fmt.Sprintf("stop={versions: 0, time: %.3fs}", 30*slowest*math.Sqrt(float64(n)/float64(active))))
		result, err := Run(context.Background(), cfg, Options{})
		if err != nil || !(math.Abs(result.Summary.Theta[0]-weighted/total) < .2) {
			t.Errorf("seed %d, %d of %d: the model is %.3g, want %.3f; samples %v, durations %.2f; error %v",
				seed, active, n, result.Summary.Theta, weighted/total, samples, durations, err)
		}
	}
}
