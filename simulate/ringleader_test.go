package simulate

import (
	"fmt"
	"math"
	"os"
	"slices"
	"testing"

	"weir/fleet"
	"weir/internal/suite"
	"weir/problem"
	"weir/vec"
)

// Single stochastic gradients of many clients, whose data and speeds differ: the setting of
// Ringleader ASGD (Maranjyan and Richtarik, arXiv 2509.22860), which has the optimal time
// complexity. Its server holds two gradients of every client. An update memory takes no longer,
// with two vectors in all and a fiftieth of the bytes.
//
// With WEIR_DATA, the full form runs the comparison on Fashion-MNIST.
func TestMemoryIsAsFastAsRingleader_Full(t *testing.T) {
	suite.Full(t)
	sets, seeds, until, every, goal := []string{"clients={count: 20, concurrency: 20}", "problem.model.hidden=[16]"}, 5, 40, 1., .15
	own, rate := "0.1", "0.05" // learning rates: the best of five each, on other seeds
	if n := suite.Repeats(30, 30); suite.IsFull() && os.Getenv("WEIR_DATA") != "" {
		sets, seeds, until, every, goal = []string{
			"clients={count: 100, concurrency: 100}",
			"problem={dataset: fashion-mnist, model: {hidden: [32]}}",
		}, n, 60, 5, 2
		own, rate = "0.01", "0.001"
	}
	sets = append(sets, "problem.partition={kind: dirichlet, alpha: 0.1}", "local={batch: 4, steps: 1}", "evaluate.every=1000000",
		fmt.Sprintf("stop={time: %ds}", until))
	here, there := make([]descent, seeds), make([]descent, seeds)
	eachSeed(t, seeds, func(t *testing.T, seed int) {
		with := func(more ...string) []string {
			return slices.Concat(sets, []string{fmt.Sprint("seed=", 100+seed)}, more)
		}
		here[seed] = remembering(t, with("local.lr="+own, "compress={kind: topk, density: 0.03}"), every)
		there[seed] = ringleader(t, with("local.lr="+rate), every)
	})
	for k := 0; k < len(here[0].norms); k += 5 {
		at := func(d descent) float64 { return d.norms[k] }
		t.Logf("after %2.0f s: memory %s, Ringleader %s", float64(k)*every, quartiles(here, at), quartiles(there, at))
	}
	reached := func(d descent) float64 {
		k := slices.IndexFunc(d.norms, func(v float64) bool { return v <= goal })
		if k < 0 {
			return math.Inf(1)
		}
		return float64(k) * every
	}
	ours, theirs := quartiles(here, reached), quartiles(there, reached)
	t.Logf("seconds to %v: memory %s, Ringleader %s", goal, ours, theirs)
	if ours[1] > 1.1*theirs[1] {
		t.Error("an update memory takes longer")
	}
	bytes := func(d descent) float64 { return d.bytes / 1e6 }
	t.Logf("MB: memory %s, Ringleader %s", quartiles(here, bytes), quartiles(there, bytes))
	if quartiles(here, bytes)[1] > quartiles(there, bytes)[1]/45 {
		t.Error("an update memory sends more")
	}
}

// descent is the squared norm of the full gradient over time.
type descent struct {
	norms []float64
	bytes float64 // sent by the clients
}

// spread has the lower quartile, the median and the upper quartile.
type spread [3]float64

func (s spread) String() string { return fmt.Sprintf("%.3g (%.3g to %.3g)", s[1], s[0], s[2]) }

func quartiles(all []descent, of func(descent) float64) spread {
	var values []float64
	for _, d := range all {
		values = append(values, of(d))
	}
	slices.Sort(values)
	last := len(values) - 1
	return spread{values[last/4], values[last/2], values[(3*last+3)/4]}
}

// remembering runs weir.
func remembering(t *testing.T, sets []string, every float64) descent {
	var d descent
	norm := gradient(t, sets)
	d.bytes = observe(t, sets, every, func(x []float32) { d.norms = append(d.norms, norm(x)) })
	return d
}

// gradient returns a function that measures the squared norm of the gradient over all data.
func gradient(t *testing.T, sets []string) func(x []float32) float64 {
	p := opened(t, configured(t, append(slices.Clone(sets), "local.batch=full", "local.lr=1")))
	d := p.Describe()
	operator, delta, sum := p.Operator(), make([]float32, d.Dim), make([]float32, d.Dim)
	return func(x []float32) float64 {
		clear(sum)
		total := 0
		for i, n := range d.Samples {
			if _, err := operator.Work(t.Context(), problem.Round{Client: i, Number: 1}, x, delta); err != nil {
				t.Fatal(err)
			}
			vec.Axpy(sum, float32(n), delta)
			total += n
		}
		return vec.Norm2(sum) / float64(total) / float64(total)
	}
}

// ringleader is the published method. Its tables have a row for each client.
func ringleader(t *testing.T, sets []string, every float64) descent {
	cfg := configured(t, sets)
	p := opened(t, cfg)
	x, err := problem.Initial(p)
	if err != nil {
		t.Fatal(err)
	}
	var r descent
	norm := gradient(t, sets)
	machines, operator, delta := fleet.New(cfg.Clients, cfg.Seed, fleet.Work{}), p.Operator(), make([]float32, len(x))
	clients := len(p.Describe().Samples)
	now, next := newTable(p.Describe()), newTable(p.Describe())
	bases, rounds, served := make([][]float32, clients), make([]uint64, clients), make([]bool, clients)
	var queue heap[event]
	for i := range bases {
		bases[i] = slices.Clone(x)
		queue.push(event{machines.Compute(uint32(i), 1), eventTrainingDone, uint32(i)})
	}
	for {
		e := queue.pop()
		for float64(len(r.norms))*every < float64(min(e.Time, int64(cfg.Stop.Time)+1))/1e9 {
			r.norms = append(r.norms, norm(x))
		}
		if e.Time > int64(cfg.Stop.Time) {
			return r
		}
		i := int(e.Client)
		rounds[i]++
		round := problem.Round{Client: i, Number: rounds[i], Seed: fleet.Round(cfg.Seed, e.Client, rounds[i])}
		if _, err := operator.Work(t.Context(), round, bases[i], delta); err != nil {
			t.Fatal(err)
		}
		r.bytes += 4 * float64(len(x))
		if served[i] {
			next.add(i, delta)
		} else if now.add(i, delta); now.missing == 0 { // the second phase: a step for every client
			vec.Axpy(x, -1, now.mean())
			served[i] = true
		}
		if !slices.Contains(served, false) {
			now, next = next, newTable(p.Describe())
			clear(served)
		}
		copy(bases[i], x)
		queue.push(event{e.Time + machines.Compute(e.Client, rounds[i]+1), eventTrainingDone, e.Client})
	}
}

// table has the mean gradient of every client.
type table struct {
	samples []int
	means   [][]float32
	counts  []int
	missing int // clients without one
	sum     []float32
}

func newTable(d *problem.Description) *table {
	n := len(d.Samples)
	return &table{d.Samples, make([][]float32, n), make([]int, n), n, make([]float32, d.Dim)}
}

func (t *table) add(i int, g []float32) {
	if t.counts[i]++; t.counts[i] == 1 {
		t.means[i] = slices.Clone(g)
		t.missing--
		return
	}
	vec.Scale(t.means[i], 1-1/float32(t.counts[i]))
	vec.Axpy(t.means[i], 1/float32(t.counts[i]), g)
}

func (t *table) mean() []float32 {
	clear(t.sum)
	total := 0
	for i, m := range t.means {
		vec.Axpy(t.sum, float32(t.samples[i]), m)
		total += t.samples[i]
	}
	vec.Scale(t.sum, 1/float32(total))
	return t.sum
}
