package simulate

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Two equal clients reach their own optimum, 6 and 0, in each round. The formulas of
// docs/algorithms.md#update-memory, written out for them, give the simulator's versions.
func TestWorkedStride(t *testing.T) {
	sets := equalClients(t, 2, "aggregate={kind: fedbuff, size: 1, memory: mean, weights: share}")
	var x, lag float64
	var base, h, turns [2]float64
	var compared []float64
	k := 2.
	for v := 1; v <= 20; v++ {
		i, u := (v-1)%2, .6
		if turns[i] == 0 {
			u = 1
		}
		if v%2 == 0 {
			age := [2]float64{1, 1} // a client without a term adds no lag
			for c, t := range turns {
				if t > 0 {
					age[c] = (float64(v)/2 + 1) / (t + 1)
				}
			}
			lag = (age[0]+age[1])/2 - 1
		}
		q := u * (base[i] - float64(6*(1-i)) - h[i])
		x -= min(1, k/(1+1.5*lag/math.Sqrt2)/2) * (q/u + (h[0]+h[1])/2)
		base[i], h[i], turns[i] = x, h[i]+q, turns[i]+1
		if v%2 == 0 {
			compared = append(compared, h[0]+h[1])
			if n := len(compared); n > 1 {
				cosine, before := math.Copysign(1, compared[n-1]*compared[max(0, n-3)]), k
				if k = min(2, max(.6, k*min(1.5, .25+1.15*cosine))); before >= 2 {
					k = max(k, min(4, before*min(4./3, 2*cosine-.6)))
				}
			}
		}
		theta := simulated(t, "worked.yaml", append(sets, fmt.Sprint("stop.versions=", v))...).Summary.Theta[0]
		if math.Abs(theta-x) > 1e-12 {
			t.Errorf("version %d is %.15f, want %.15f", v, theta, x)
		}
		t.Logf("version %d: %.3f", v, x)
	}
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
	path := filepath.Join(t.TempDir(), "equal.json")
	if err := os.WriteFile(path, game, 0o600); err != nil {
		t.Fatal(err)
	}
	return append([]string{"problem.file=" + path, strings.ReplaceAll(fmt.Sprint("clients.durations=", durations), " ", ","), "local.lr=1"},
		sets...)
}
