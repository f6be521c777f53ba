package main

import (
	"fmt"
	"math"
	"math/rand/v2"

	"weir/config"
	"weir/fleet"
)

// Env is a randomly generated benchmark scenario: data set, model, clients and hyperparameters.
type Env struct {
	ID, Train, Clients, Active, Epochs, Steps, Batch, Hidden int
	Data, Speed, Split, Compress                             string
	Noise, LR                                                float64
	Horizon                                                  float64 // run length, in cycle times of the median client

	Presence     string  `json:",omitzero"` // how clients come and go: leave, late or shifts; by default all stay
	TimeByData   bool    `json:",omitzero"` // a round's time is proportional to its number of samples
	RateFactor   float64 `json:",omitzero"` // every third client multiplies its learning rate by this
	Adam         bool    `json:",omitzero"` // clients train with Adam instead of SGD
	Normalised   bool    `json:",omitzero"` // the model begins with a BatchNorm layer
	Drift, Small bool    `json:",omitzero"` // all data changes during the run; the run has few clients, samples and rounds

	Suite       string  `json:",omitzero"` // empty for the suite scratch
	Rounds      int     `json:",omitzero"` // run length in cycle times of the slowest client, instead of Horizon; every version is evaluated
	Pretrain    int     `json:",omitzero"` // number of further samples, on which the initial model is trained
	Start       string  `json:",omitzero"` // how the pretrained model differs from the one that the sites need
	WeightDecay float64 `json:",omitzero"` // makes Adam AdamW
}

// medianClientCycleSeconds is the median cycle time. It equals the lease, so a lost client blocks
// its slot for about one round.
const medianClientCycleSeconds = 10

func pickRandom[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func generateEnv(id int) Env {
	r := rand.New(rand.NewPCG(uint64(id), 20261226))
	oneIn := func(n int) bool { return r.IntN(n) == 0 }
	e := Env{ID: id, Small: oneIn(10)}
	e.Data = pickRandom(r, "mixture", "mixture", "mixture", "mixture",
		"fashion-mnist", "fashion-mnist", "fashion-mnist", "mnist", "ratings")
	e.Clients = pickRandom(r, 2, 3, 4, 5, 6, 6, 8, 8, 10, 12, 16, 20, 30, 40, 60, 100, 100, 200, 300)
	switch {
	case e.Small:
		e.Clients = pickRandom(r, 2, 3, 4, 5)
	case e.Data == "ratings": // with more clients, no policy learns their rows in so short a run
		e.Clients = pickRandom(r, 3, 4, 6, 8, 10, 16)
	}
	e.Active = e.Clients
	if e.Clients >= 6 {
		few := max(3, e.Clients/10)
		e.Active = pickRandom(r, e.Clients, e.Clients, e.Clients, e.Clients/2, max(2, e.Clients/4), few, few)
	}
	e.Train = max(pickRandom(r, 600, 1200, 2400), 8*e.Clients)
	e.Horizon = pickRandom(r, 25., 50.) * math.Sqrt(float64(e.Clients)/float64(e.Active))
	if e.Small {
		e.Train, e.Horizon = pickRandom(r, 60, 120, 300), pickRandom(r, 6., 10.)
	}
	e.Speed = pickRandom(r, "kind: fixed", "kind: fixed", "kind: uniform, spread: 0.3", "kind: lognormal, sigma: 0.5",
		"kind: lognormal, sigma: 1", "kind: lognormal, sigma: 1", "kind: two-class, slow: 0.15, factor: 10")
	e.Split = pickRandom(r, "iid", "zipf", "zipf", "dominant", "dirichlet 1", "dirichlet 0.3", "dirichlet 0.3",
		"dirichlet 0.1", "dirichlet 0.1", "shards", "sorted")
	e.Batch = pickRandom(r, 8, 16, 32)
	e.LR = pickRandom(r, .02, .05, .1, .1, .2, .4)
	e.Epochs = pickRandom(r, 1, 1, 1, 2, 5)
	if oneIn(5) {
		e.Steps = pickRandom(r, 1, 4, 20)
	}
	if oneIn(4) {
		e.Compress = "{kind: topk, density: 0.03}"
	}
	e.Presence = pickRandom(r, "", "", "", "", "", "", "", "leave", "late", "shifts")
	e.TimeByData, e.Adam = oneIn(4), oneIn(8)
	if oneIn(8) {
		e.RateFactor = pickRandom(r, .3, 3)
	}
	if e.Data != "ratings" {
		e.Hidden, e.Normalised, e.Drift = pickRandom(r, 0, 16, 32, 64), oneIn(8), oneIn(10)
	}
	if e.Data == "mixture" {
		e.Noise = pickRandom(r, 0, 0, .2)
	}
	return e
}

func (e Env) durationSeconds() float64 { return e.Horizon * medianClientCycleSeconds }

// newConfig returns the config of one trial. Trials differ in speeds, selection and batches, but
// share the data and the initial model.
func (e Env) newConfig(policy []string, draw int, sizes []int) config.Config {
	work := fmt.Sprintf("epochs: %d", e.Epochs)
	if e.Steps > 0 {
		work = fmt.Sprintf("steps: %d", e.Steps)
	}
	speed := fmt.Sprintf("%s, median: %ds", e.Speed, medianClientCycleSeconds)
	if e.TimeByData && e.Steps == 0 {
		speed += fmt.Sprint(", samples: ", e.Epochs*e.Train/e.Clients)
	}
	sets := []string{
		fmt.Sprintf("clients={count: %d, concurrency: %d, speed: {%s}}", e.Clients, e.Active, speed),
		fmt.Sprintf("local={lr: %g, batch: %d, %s}", e.LR, e.Batch, work),
		"checkpoint.every=0s",
		fmt.Sprint("seed=", 100*e.ID+draw),
	}
	if t := e.durationSeconds(); t > 0 {
		sets = append(sets, fmt.Sprintf("stop.time=%gs", t), fmt.Sprintf("evaluate.every=%gs", t/accuracyCurvePoints))
	}
	if e.Compress != "" {
		sets = append(sets, "compress="+e.Compress)
	}
	if e.Rounds > 0 {
		const margin = 1.001 // the last version is complete before the run stops
		sets = append(sets, fmt.Sprintf("stop.time=%gs", margin*float64(e.Rounds)*e.slowestCycleSeconds(sets, sizes)), "evaluate.every=1")
	}
	cfg := must(config.New(append(sets, policy...)...))
	if e.Presence != "" {
		speeds := cfg.Fleet(describeSizes(sizes))
		machines := &fleet.Machines{Seed: cfg.Seed}
		for i := range e.Clients {
			seconds := float64(speeds.Compute(uint32(i), 1)) / 1e9
			machine := fleet.Machine{Cycle: seconds, Rounds: []fleet.Times{{0, seconds}}, Outages: e.outages(i)}
			machines.Clients = append(machines.Clients, machine)
		}
		cfg.Clients.Machines = machines
	}
	return cfg
}

// slowestCycleSeconds returns the longest cycle time of the clients that the config overrides describe.
func (e Env) slowestCycleSeconds(sets []string, sizes []int) (slowest float64) {
	speeds := must(config.New(sets...)).Fleet(describeSizes(sizes))
	for i := range e.Clients {
		slowest = max(slowest, float64(speeds.Compute(uint32(i), 1))/1e9)
	}
	return slowest
}

// outages returns the intervals in which a client is offline, in seconds.
func (e Env) outages(client int) [][2]float64 {
	t := e.durationSeconds()
	switch {
	case e.Presence == "leave" && client%3 == 1:
		return [][2]float64{{t * (.15 + .05*float64(client%5)), 1e6}}
	case e.Presence == "late" && client%2 == 1:
		return [][2]float64{{0, .3 * t}}
	case e.Presence == "shifts" && client < e.Clients/2:
		return [][2]float64{{t / 6, 2 * t / 6}, {3 * t / 6, 4 * t / 6}, {5 * t / 6, 1e6}}
	case e.Presence == "shifts":
		return [][2]float64{{0, t / 6}, {2 * t / 6, 3 * t / 6}, {4 * t / 6, 5 * t / 6}}
	}
	return nil
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
