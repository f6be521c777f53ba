package config

import (
	"weir/aggregate"
	"weir/fleet"
	"weir/internal/semantics"
	"weir/ledger"
	"weir/problem"
	"weir/problem/program"
)

// Ledger returns the ledger's part of the config.
func (c Config) Ledger() ledger.Config {
	l := ledger.Config{
		Rules:       c.Rules(),
		Seed:        c.Seed,
		Clients:     c.Clients.Count,
		Concurrency: c.InFlight(),
		Dropouts:    c.Clients.Dropout > 0 || c.Clients.Machines != nil || c.Local.Pipeline > 0, // measured cycle times vary
		Aggregate:   c.Aggregate,
		Staleness:   c.Staleness,
		Selection:   c.Selection,
		Density:     c.Compress.Density(),
		Schedule:    c.Outer.Schedule,
		Stop: ledger.Bounds{
			Versions: uint64(c.Stop.Versions), Time: int64(c.Stop.Time), Updates: c.MaxUpdates(), AtStart: c.Evaluate.Only,
			Steps: uint64(c.Stop.Steps),
		},
		RoundSteps: c.localSettings().Steps,
		HasProbes:  c.Local.ShortenSlowRounds || c.Local.StepsBySpeed > 0 && c.Stop.Steps > 0,
	}
	l.WeighsSteps, l.FollowsScript = c.weighsSteps(), c.Problem.IsPrepared()
	l.AwaitsAllScripts = c.Problem.IsDDP()
	l.MeasuresGain = c.MeasuresGain() && l.FollowsScript
	l.IsAsynchronous = c.Problem.IsAsynchronous()
	l.MaxClients, l.GrowsConcurrency = c.Clients.Maximum, c.Clients.Maximum > 0 && c.Clients.Concurrency == 0
	l.StatesFedBuff = c.statesFedBuff()
	_, l.ClientPrivacy = c.Privacy.Client()
	_, l.SamplePrivacy = c.Privacy.Sample()
	if p, isProgram := c.Problem.Config.(program.Config); isProgram { // weir flower derives an app's round from the version
		settings, _ := p.Args["weir"].(map[string]any)
		_, l.FixedWindows = settings["versions_per_round"]
	}
	if t := c.Stop.Target; t.Metric != "" {
		l.Stop.Target = &ledger.Target{Value: t.Value, Smaller: !problem.LargerIsBetter(t.Metric), Mean: problem.TargetMean(t.Metric)}
	}
	return l
}

// maxNormKey is the key of the norm bound.
const maxNormKey = "aggregate.max_norm"

// BoundsSimulation reports whether aggregate.max_norm also holds in a simulation. From
// ledger.RulesV4 on its default does not: nobody attacks a simulation, and a refusal would change
// a published algorithm. With clients.durations it does, because a simulation must then equal a
// cluster's run bit for bit.
func (c Config) BoundsSimulation() bool {
	return !semantics.Has(c.Rules(), semantics.UnboundedSimulations) || len(c.Clients.Durations) > 0 ||
		c.Aggregate.MaxNorm != aggregate.DefaultConfig().MaxNorm || c.origin != nil && c.origin.explicitSettings.has(maxNormKey)
}

// Fleet returns the clients' simulated machines. Measured machines need the problem's description
// d, to scale a round's time by its number of samples if the problem can predict that number.
func (c Config) Fleet(d *problem.Description) *fleet.Fleet {
	w := fleet.Work{
		Budget: c.Local.Budget, StepRule: c.Local.StepRule(), Overlap: c.localSettings().Overlap, FullSteps: c.Local.CountFullSteps(),
	}
	if p, planned := c.Problem.Config.(problem.Planned); planned && d != nil {
		w.Samples = func(client int, epochs float64, steps int) int {
			return p.Plan(c.localSettings(), d.Samples[client], problem.Round{Epochs: epochs, Steps: steps})
		}
	}
	w.Reported = c.reportedWorkload()
	return fleet.New(c.Clients, c.Seed, w)
}

// InFlight returns the effective concurrency: the number of clients that train at the same time.
func (c Config) InFlight() int {
	if c.Clients.Concurrency == 0 {
		return c.Clients.Count
	}
	return c.Clients.Concurrency
}
