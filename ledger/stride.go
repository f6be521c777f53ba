package ledger

import (
	"math"

	"weir/aggregate"
	"weir/vec"
)

// gaits are the constants of the stride by the rules that brought them.
var gaits = [...]aggregate.Gait{
	strideRules: {First: 1, Shortest: .5, Period: 1, Base: .2, Slope: 2, Growth: 4. / 3, Uptake: 1},
	foldRules:   {First: 1, Shortest: .5, Period: 1, Base: .2, Slope: 2, Growth: 4. / 3, Widest: .6, Uptake: 1},
	RulesV3: {
		First: 1.3, Shortest: .6, Period: .7, Base: .25, Slope: 1.15, Growth: 1.5, Widest: .7, Caution: 1.5, Uptake: .6,
	},
}

// gait returns the constants of the stride; nil if the step of a version follows none. In rounds a
// version has the answers of all clients at work, and none is old.
func (c *Config) gait() *aggregate.Gait {
	use, remembers := c.Aggregate.Memory.(aggregate.MeanMemory)
	if !remembers || use.Step != 0 || aggregate.Rounds(c.Aggregate.Policy) || c.Rules == FirstRules {
		return nil
	}
	return &gaits[min(c.Rules, RulesV3)]
}

// Uptake is compress.Encoder.Uptake for the clients of a run.
func (c Config) Uptake() float64 {
	if g := c.gait(); g != nil {
		return g.Uptake
	}
	return 1
}

// Uptake is that of the run's config and rules.
func (l *Ledger) Uptake() float64 { return l.config.Uptake() }

// step is the length of the step to a version of the open window, under an update memory.
func (l *Ledger) step(use aggregate.MeanMemory) float64 {
	working, updates := min(l.config.Concurrency, len(l.clients)), len(l.window)
	g := l.config.gait()
	if g == nil {
		return use.Step.Of(updates, working, l.overhang())
	}
	g.Begin(&l.stride, working, len(l.clients))
	if l.compares = g.Add(&l.stride, updates, working, len(l.clients)); l.compares && g.Caution > 0 {
		l.stride.Lag = l.lag()
	}
	return g.Step(&l.stride, updates, working, l.overhang())
}

// lag is aggregate.Stride.Lag. A client's part of H is as much older as it has had fewer turns than
// the mean. Those of the open window do not count yet, which makes the first steps more cautious.
func (l *Ledger) lag() float64 {
	usual := float64(l.counts.Admitted) / float64(max(1, l.windows)) / float64(len(l.clients)) // turns a window
	age := 0.0
	for i := range l.clients {
		took, windows := l.history(i)
		age += float64(l.clients[i].samples) * (float64(usual*windows) + 1) / (took + 1)
	}
	return max(0, age/float64(max(1, l.samples))-1)
}

// Compares reports whether Turned must be called after the newest commit.
func (l *Ledger) Compares() bool { return l.compares }

// Turned adapts the steps to the cosine between the update memory and what it was two calls before,
// NaN if that is unknown.
func (l *Ledger) Turned(cosine float64) {
	l.config.gait().Turn(&l.stride, cosine, min(l.config.Concurrency, len(l.clients)))
}

// turn samples the update memory, and returns the cosine with the sample before the last; NaN if
// there is none.
func (u *updateMemory[T]) turn(sample []int) float64 {
	now := make([]T, len(sample))
	for k, i := range sample {
		now[k] = u.total[i]
	}
	before := u.samples[1]
	u.samples = [2][]T{now, u.samples[0]}
	return vec.Dot(now, before) / math.Sqrt(float64(vec.Norm2(now)*vec.Norm2(before)))
}

// unsample forgets the samples of a model with the given number of trained parameters.
func (u *updateMemory[T]) unsample(trained int) {
	n := min(trained, sampleSize)
	u.samples = [2][]T{make([]T, n), make([]T, n)}
}
