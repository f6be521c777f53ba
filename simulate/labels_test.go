package simulate

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/fleet/speed"
	"weir/internal/suite"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
)

// Speeds that go with the data: the slower half of the clients holds labels 0 to 4, and nobody else
// has them. With an update memory the model knows them as well as with FedAvg.
//
// With WEIR_DATA, the full form runs the comparison on Fashion-MNIST.
func TestMemoryHearsSlowClients_Full(t *testing.T) {
	suite.Full(t)
	s := slowData{data: "synthetic", clients: 40, hidden: 32, seeds: 2, rounds: 600, until: 60}
	if n := suite.Repeats(5, 5); suite.IsFull() && os.Getenv("WEIR_DATA") != "" {
		s = slowData{data: "fashion-mnist", clients: 100, hidden: 128, seeds: n, rounds: 500, until: 40}
	}
	synchronous, _ := s.accuracy(t, "fedavg, ten at work", 10, s.rounds, "aggregate={kind: fedavg, weights: share}")
	memory, _ := s.accuracy(t, "memory, all at work", s.clients, s.until)
	if memory < synchronous-.02 {
		t.Errorf("%.1f%% on the slow clients' labels; FedAvg has %.1f%%", 100*memory, 100*synchronous)
	}
	fedbuff, others := s.accuracy(t, "fedbuff, all at work", s.clients, s.until, "aggregate={kind: fedbuff, size: 10, weights: identical}",
		"staleness.kind=constant", "outer.lr=0.3")
	if fedbuff > others-.1 {
		t.Error("FedBuff hears them too: speeds do not matter here")
	}
	if s.data == "synthetic" {
		return
	}
	s.accuracy(t, "fedasync, all at work", s.clients, s.until, "aggregate={kind: fedasync, alpha: 0.03, weights: identical}",
		"staleness.kind=constant")
	s.accuracy(t, "fedfix, all at work", s.clients, s.until, "aggregate={kind: fedfix, weights: unbiased}")
	s.accuracy(t, "memory, ten at work", 10, 3*s.until)
	s.accuracy(t, "fedbuff, ten at work", 10, 3*s.until, "aggregate={kind: fedbuff, size: 3, weights: identical}",
		"staleness.kind=constant", "outer.lr=0.3")
	s.accuracy(t, "fedasync, ten at work", 10, 3*s.until, "aggregate={kind: fedasync, alpha: 0.2, weights: identical}",
		"staleness.kind=constant")
	s.accuracy(t, "fedfix, ten at work", 10, 3*s.until, "aggregate={kind: fedfix, weights: unbiased}")
}

// slowData is a comparison on data that goes with speed. Times are virtual seconds.
type slowData struct {
	data                   string
	clients, hidden, seeds int
	rounds, until          float64
}

// accuracy trains with some of the clients active for some seconds. It returns the accuracy on the
// slow clients' labels and on the others, as the mean over the last tenth of the time.
func (s slowData) accuracy(t *testing.T, name string, working int, seconds float64, policy ...string) (slow, others float64) {
	t.Helper()
	both := make([][2]float64, s.seeds)
	eachSeed(t, s.seeds, func(t *testing.T, i int) {
		seed := uint64(100 + i)
		set, err := dataset.Open(s.data, dataset.Options{Folder: os.Getenv("WEIR_DATA"), Seed: seed})
		if err != nil {
			t.Fatal(err)
		}
		sets := []string{
			fmt.Sprint("seed=", seed),
			fmt.Sprintf("problem={dataset: %s, model: {hidden: [%d]}, partition: {kind: file, file: %s}}", s.data, s.hidden,
				s.partition(t, set, seed)),
			fmt.Sprintf("clients={concurrency: %d, durations: %s}", working, s.durations(seed)),
			fmt.Sprintf("stop={time: %vs}", seconds), "evaluate.every=1000000",
		}
		known := s.knows(t, set)
		seen := 0
		observe(t, append(sets, policy...), seconds/100, func(x []float32) {
			if seen++; seen > 91 {
				a, b := known(x)
				both[i][0] += a / 10
				both[i][1] += b / 10
			}
		})
	})
	for _, b := range both {
		slow += b[0] / float64(s.seeds)
		others += b[1] / float64(s.seeds)
	}
	t.Logf("%-21s %.1f%% on the slow clients' labels, %.1f%% on the others", name, 100*slow, 100*others)
	return slow, others
}

// partition writes who has which samples: the first half of the clients has labels 0 to 4, two
// shards each, and the others have the rest.
func (s slowData) partition(t *testing.T, set *dataset.Set, seed uint64) string {
	samples := make([][]int, 10)
	for i := range set.Train.Len() {
		samples[set.Train.Label(i)] = append(samples[set.Train.Label(i)], i)
	}
	parts := make([][]int, s.clients)
	for half := range 2 {
		all := slices.Concat(samples[5*half : 5*half+5]...)
		for i, shard := range rand.New(rand.NewPCG(seed, uint64(half))).Perm(s.clients) {
			client := (half*s.clients + i) / 2
			parts[client] = append(parts[client], all[shard*len(all)/s.clients:(shard+1)*len(all)/s.clients]...)
		}
	}
	text, err := json.Marshal(parts)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "partition.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// durations are lognormal times in seconds, the longest first.
func (s slowData) durations(seed uint64) string {
	times := make([]float64, s.clients)
	speed.Default.Draw(times, seed)
	slices.Sort(times)
	text := make([]string, s.clients)
	for i, t := range times {
		text[s.clients-1-i] = strconv.FormatFloat(t/1e9, 'f', 3, 64)
	}
	return "[" + strings.Join(text, ",") + "]"
}

// knows returns a function that measures accuracy on the test samples with labels below 5, and on
// the others.
func (s slowData) knows(t *testing.T, set *dataset.Set) func(x []float32) (low, high float64) {
	n, err := network.MLP{Hidden: []int{s.hidden}, Activation: network.ReLU}.New(set)
	if err != nil {
		t.Fatal(err)
	}
	pass := n.NewPass(1)
	return func(x []float32) (low, high float64) {
		var right, all [2]float64
		for i := range set.Test.Len() {
			set.Test.Read(pass.X, i)
			pass.Y[0] = int32(set.Test.Label(i))
			_, one := pass.Forward(x, 1)
			right[pass.Y[0]/5] += float64(one)
			all[pass.Y[0]/5]++
		}
		return right[0] / all[0], right[1] / all[1]
	}
}
