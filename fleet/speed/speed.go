// Package speed provides distributions of client speeds. Each distribution samples how long every
// client takes for a round of local training.
package speed

import (
	"math"
	"math/rand/v2"

	"weir/kind"
)

// Distribution is a distribution of the clients' speeds.
type Distribution interface {
	// Draw writes each client's round duration into rounds, in nanoseconds. The result is
	// determined by the seed.
	Draw(rounds []float64, seed uint64)
}

// Distributions is the table of all kinds of clients.speed.
var Distributions = kind.NewTable(
	"speed distribution",
	kind.Kind[Distribution]{Name: "fixed", Doc: "all clients are equally fast", Default: Fixed{second}},
	kind.Kind[Distribution]{Name: "uniform", Doc: "round durations distributed uniformly around the median", Default: Uniform{second, 0.5}},
	kind.Kind[Distribution]{Name: "lognormal", Doc: "log-normal round durations: most clients are near the median, a few are far slower", Default: Default},
	kind.Kind[Distribution]{Name: "two-class", Doc: "fast clients, and stragglers that are slower by a fixed factor", Default: TwoClass{second, 0.1, 10}},
	kind.Kind[Distribution]{Name: "equal", Doc: "like fixed with rounds of one second, but weir up leaves a trainer its real speed", Default: Equal{}},
	kind.Kind[Distribution]{Name: "listed", Doc: "each client's round duration is given as a multiple of one time", Default: Listed{Unit: second}},
)

// Default is a wide log-normal distribution with a median of one second.
var Default = Lognormal{second, 1}

const second = kind.Duration(1e9)

// IDs of the random streams derived from the seed. Changing them changes the clients' speeds.
const (
	speedRandomStreamID = iota + 1
	stragglerRandomStreamID
)

// Fixed makes all clients equally fast.
type Fixed struct {
	Median kind.Duration `yaml:"median" range:"(0,)" doc:"round duration of every client"`
}

// Draw implements Distribution.
func (d Fixed) Draw(rounds []float64, _ uint64) {
	for i := range rounds {
		rounds[i] = float64(d.Median)
	}
}

// Equal says that the clients are equally fast, but not how fast.
type Equal struct{}

// Draw implements Distribution.
func (Equal) Draw(rounds []float64, seed uint64) { Fixed{second}.Draw(rounds, seed) }

// Listed gives each client its own speed.
type Listed struct {
	Unit  kind.Duration `yaml:"unit" range:"(0,)" doc:"round duration of a client whose factor is 1"`
	Times []float64     `yaml:"times" range:"(0,1000000]" example:"[1, 1, 2, 4]" doc:"round duration of each client, as a multiple of the unit; the list repeats if there are more clients"`
}

// Draw implements Distribution.
func (d Listed) Draw(rounds []float64, _ uint64) {
	for i := range rounds {
		rounds[i] = float64(d.Unit)
		if len(d.Times) > 0 {
			rounds[i] *= d.Times[i%len(d.Times)]
		}
	}
}

// Uniform samples round durations uniformly around the median.
type Uniform struct {
	Median kind.Duration `yaml:"median" range:"(0,)" doc:"median round duration over the clients"`
	Spread float64       `yaml:"spread" range:"[0,1)" doc:"half-width of the range, as a fraction of the median"`
}

// Draw implements Distribution.
func (d Uniform) Draw(rounds []float64, seed uint64) {
	random := rand.New(rand.NewPCG(seed, speedRandomStreamID))
	for i := range rounds {
		rounds[i] = float64(d.Median) * (1 + d.Spread*(2*random.Float64()-1))
	}
}

// Lognormal samples round durations from a log-normal distribution.
type Lognormal struct {
	Median kind.Duration `yaml:"median" range:"(0,)" doc:"median round duration over the clients"`
	Sigma  float64       `yaml:"sigma" range:"[0,5]" doc:"standard deviation of the log of the round duration; 1 spreads clients over a factor of 100"`
}

// Draw implements Distribution.
func (d Lognormal) Draw(rounds []float64, seed uint64) {
	random := rand.New(rand.NewPCG(seed, speedRandomStreamID))
	for i := range rounds {
		rounds[i] = float64(d.Median) * math.Exp(d.Sigma*random.NormFloat64())
	}
}

// TwoClass makes a fraction of the clients stragglers, which are slower by a fixed factor.
type TwoClass struct {
	Median kind.Duration `yaml:"median" range:"(0,)" doc:"round duration of the fast clients"`
	Slow   float64       `yaml:"slow" range:"[0,1]" doc:"fraction of clients that are stragglers; any value above 0 gives at least one"`
	Factor float64       `yaml:"factor" range:"[1,1000000]" doc:"slowdown factor of the stragglers"`
}

// Draw implements Distribution.
func (d TwoClass) Draw(rounds []float64, seed uint64) {
	Fixed{d.Median}.Draw(rounds, seed)
	order := rand.New(rand.NewPCG(seed, stragglerRandomStreamID)).Perm(len(rounds))
	slow := int(math.Round(d.Slow * float64(len(rounds))))
	if slow == 0 && d.Slow > 0 && len(rounds) > 1 {
		slow = 1
	}
	for _, i := range order[:slow] {
		rounds[i] *= d.Factor
	}
}
