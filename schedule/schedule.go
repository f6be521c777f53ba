// Package schedule implements learning rate schedules, as functions of the model version.
//
// A schedule has its own length, independent of the run's stop condition, so extending a finished
// run does not change its earlier learning rates. Only Budget follows stop.steps. The equations are in
// docs/local-training.md#schedules.
package schedule

import (
	"errors"

	"weir/kind"
	"weir/portable"
)

// Rule is a learning rate decay schedule, which applies after the warm-up.
type Rule interface {
	// Factor returns the learning rate multiplier at the given number of versions after the
	// warm-up. It is 1 at 0, and never increases.
	Factor(versions uint64) float64
}

// Rules is the table of all schedules.
var Rules = kind.NewTable("schedule",
	kind.Kind[Rule]{Name: "constant", Doc: "constant learning rate", Default: Constant{}},
	kind.Kind[Rule]{Name: "step", Doc: "step decay: multiplies the learning rate by a factor at regular intervals", Default: Step{By: 0.99, Every: 1}},
	kind.Kind[Rule]{Name: "cosine", Doc: "cosine annealing (Loshchilov and Hutter 2017)", Default: Cosine{End: 0.01}},
	kind.Kind[Rule]{
		Name: "budget", Doc: "warm-up and decay over the run's step budget, stop.steps; only for local.schedule",
		Default: Budget{WarmupRatio: 0.05, Decay: "cosine"},
	},
)

// Config selects a schedule. The zero value is a constant learning rate.
type Config struct {
	Rule   Rule `yaml:"kind" before:"constant" doc:"learning rate schedule after the warm-up"`
	Warmup int  `yaml:"warmup" unit:"versions" doc:"warm-up length: the learning rate rises linearly to its configured value"`
}

// Default is a constant learning rate without warm-up.
var Default = Config{Rule: Constant{}}

// Changes reports whether the schedule ever changes the configured learning rate.
func (c Config) Changes() bool { return c != Config{} && c != Default }

// Factor returns the learning rate multiplier, at most 1, for a round or server step that starts
// from the given version.
func (c Config) Factor(version uint64) float64 {
	switch warmup := uint64(c.Warmup); {
	case version < warmup:
		return float64(version+1) / float64(warmup)
	case c.Rule == nil:
		return 1
	default:
		return c.Rule.Factor(version - warmup)
	}
}

// Constant keeps the learning rate unchanged.
type Constant struct{}

// Factor implements Rule.
func (Constant) Factor(uint64) float64 { return 1 }

// Step is step decay: it multiplies the learning rate by By after every Every versions.
type Step struct {
	By    float64 `yaml:"factor" range:"(0,1]" doc:"decay factor that multiplies the learning rate"`
	Every int     `yaml:"every" unit:"versions" range:"[1,)" doc:"decay interval: versions between two reductions of the learning rate"`
}

// Factor implements Rule.
func (s Step) Factor(versions uint64) float64 {
	return portable.Pow(s.By, float64(versions/uint64(s.Every)))
}

// Cosine is cosine annealing: the multiplier falls from 1 to End over Versions versions, and then
// stays at End.
type Cosine struct {
	Versions int     `yaml:"versions" unit:"versions" example:"200" doc:"annealing length: versions until the learning rate reaches its final value"`
	End      float64 `yaml:"end" range:"(0,1]" doc:"final learning rate, as a fraction of the configured rate"`
}

// Check implements kind.Checker.
func (c Cosine) Check() kind.Faults {
	if c.Versions > 0 {
		return nil
	}
	return kind.Faults{{Key: "versions", Err: errors.New("must say in how many versions the rate falls: usually as many as stop.versions")}}
}

// Factor implements Rule.
func (c Cosine) Factor(versions uint64) float64 {
	if versions >= uint64(c.Versions) {
		return c.End
	}
	fallen := (1 - portable.CosPi(float64(versions)/float64(c.Versions))) / 2
	return 1 - float64((1-c.End)*fallen)
}
