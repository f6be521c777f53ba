package config

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	"weir/aggregate"
	"weir/problem/none"
	"weir/problem/program"
	"weir/selection"
)

// PreparedRoundSteps is the default limit of a round of a script that calls weir.prepare. Only a script of more
// than a million steps reaches it.
const PreparedRoundSteps = 1000

const minStepFactor = 0.25

// findScript returns the settings of a program. The problems of tests may stand for one.
func (p Problem) findScript() program.Config {
	if standIn, is := p.Config.(interface{ ScriptConfig() program.Config }); is {
		return standIn.ScriptConfig()
	}
	script, _ := p.Config.(program.Config)
	return script
}

// IsPrepared reports whether the problem is a script that calls weir.prepare.
func (p Problem) IsPrepared() bool { return p.findScript().Prepared }

// IsDDP reports whether the problem is a script for torchrun. It counts as prepared.
func (p Problem) IsDDP() bool { return p.findScript().IsDDP() }

// FindLinkRate returns the bits a second of a simulated link's slower direction, or 0 if it has no limit.
func (c *Config) FindLinkRate() float64 {
	up, down := c.Clients.Link.Up, c.Clients.Link.Down
	return float64(min(cmp.Or(up, down), cmp.Or(down, up)))
}

// IsAsynchronous reports whether the rounds of a prepared script close by the clock.
func (p Problem) IsAsynchronous() bool {
	script := p.findScript()
	return script.Prepared && script.Asynchronous
}

// ForModel returns the config with the compression that applies to a model of dim parameters. It is for decisions, and
// must not be stored or compared.
func (c Config) ForModel(dim int) Config {
	c.Compress = c.Compress.ForModel(dim)
	return c
}

// StepFactor returns problem.step_factor.
func (p Problem) StepFactor() float64 {
	script := p.findScript()
	return cmp.Or(script.StepFactor, 1)
}

// KeepsBestModel reports whether the run saves its best model. A private run evaluates only on public data, so that choice
// spends no privacy.
func (c *Config) KeepsBestModel() bool {
	_, lacksMetrics := c.Problem.Config.(none.Config)
	return c.Privacy.AllowsEvaluation() && !lacksMetrics
}

// derivePreparedDefaults leaves the length of the run, of its rounds and between its evaluations to the script.
func (c *Config) derivePreparedDefaults(d impliedDefaults) {
	if !c.Problem.IsPrepared() {
		return
	}
	const reason = "problem.prepared is set"
	for _, setting := range []string{"problem.isolate=true", "local.epochs=0", "evaluate.by=clients", "stop.versions=0"} {
		d.addImpliedSettings(newRoutineCause(reason), setting)
	}
	if c.Clients.Count > 1 { // as weir run writes it; one machine has nothing to gain, and nobody to wait for
		d.addImpliedSettings(newCause(reason), "outer.kind=gain")
		if !c.Problem.IsDDP() {
			d.addImpliedSettings(newCause(reason), "problem.asynchronous=true")
		}
	}
	if c.Problem.IsDDP() { // a rank that takes fewer steps of a round makes up for them in the next
		d.addImpliedSettings(newRoutineCause("problem.ddp is set"), "aggregate.weights=share")
		d.addImpliedSettings(newRoutineCause("problem.ddp is set"), "local.overlap=auto")
	}
	for _, setting := range []string{
		"clients.concurrency=0", fmt.Sprint("local.steps_by_speed=", PreparedRoundSteps), "outer.kind=pooled",
		"aggregate.max_norm=0", // updates grow a hundredfold during a warm-up, and rounds differ in length
	} {
		d.addImpliedSettings(newCause(reason), setting)
	}
	if c.Problem.IsAsynchronous() && c.MeasuresGain() {
		d.addImpliedSettings(newRoutineCause("problem.asynchronous is set"), "local.overlap=auto")
	}
}

// checkPrepared refuses the settings that a script's own timeline replaces or contradicts.
func (c *validator) checkPrepared() {
	script := c.Problem.findScript()
	if c.Compress.MinParameters != 0 { // an update memory depends on its feedback rule
		c.require(script.Prepared && !c.hasUpdateMemory(), "compress.min_parameters",
			"needs problem.prepared, and no aggregate.memory")
		c.require(!c.Compress.Lossless() || !c.Compress.Down.IsLossless(), "compress.min_parameters",
			"needs compress.kind or compress.down")
	}
	c.checkDDP()
	if !script.Prepared {
		c.require(script.StepFactor == 0, "problem.step_factor", "needs problem.prepared")
		c.require(!script.Asynchronous, "problem.asynchronous", "needs problem.prepared: other programs choose a policy with aggregate.kind")
		return
	}
	c.require(c.Problem.StepFactor() >= minStepFactor, "problem.step_factor", "must be at least %v", minStepFactor)
	const with, orJoin = "with problem.prepared", "; for that, use weir.join"
	c.require(script.Isolate, "problem.isolate", "must be true %s: each client runs the script", with)
	c.require(!c.Clients.OwnData, "clients.own_data", "must be false %s, which needs all data everywhere: use weir.join and few-sites.yaml", with)
	c.require(c.IsPooled(), "outer.kind", "must be pooled or gain %s, whose rounds rely on that momentum"+orJoin, with)
	c.require(c.InFlight() == c.Clients.Count, "clients.concurrency", "must be 0 %s: all machines train", with)
	c.require(c.Selection.Rule == selection.DefaultConfig().Rule, "selection.kind", "must be unset %s: all machines train", with)
	if policy, isSynchronous := c.Aggregate.Policy.(aggregate.FedAvg); isSynchronous {
		key := c.firstExplicitKey("aggregate.deadline", "aggregate.quorum", "aggregate.wait_for_all", "aggregate.kind")
		c.require(policy == aggregate.FedAvg{}, key,
			"must be unset %s, which plans each round for the machines that are present", with)
	}
	c.require(c.Aggregate.Separation <= 1, "aggregate.separation", "must be unset %s: all machines train", with)
	c.require(c.Local.StepsBySpeed > 0, c.firstExplicitKey("local.steps", "local.epochs", "local.budget", "local.steps_by_speed"),
		"must be unset %s, which chooses the length of rounds; local.steps_by_speed limits it", with)
	c.require(c.Local.Overlap == 0 || c.Local.HasAutoOverlap() && (script.Asynchronous || script.IsDDP()), overlapKey,
		"must be 0 %s, which needs the global model at the end of each epoch, or auto with problem.asynchronous", with)
	c.require(!c.Local.Schedule.Changes(), "local.schedule.kind", "must be constant %s: the script has its own schedule", with)
	for _, key := range c.changedLocalKeys() {
		c.require(key == "local.steps_by_speed" || key == "local.epochs", key, "must be unset %s: the script has its own settings", with)
	}
	c.require(c.Stop.Steps == 0, "stop.steps", "must be 0 %s: the script has its own length, and problem.step_factor spends more steps", with)
	c.require(c.Evaluate.By == "clients", "evaluate.by", "must be clients %s: every script validates", with)
	c.require(c.Evaluate.Every == Default().Evaluate.Every, "evaluate.every",
		"must be unset %s: the script decides when it validates", with)
}

// checkDDP refuses the settings with which the ranks of a script for torchrun would wait for each other for ever.
func (c *validator) checkDDP() {
	script := c.Problem.findScript()
	if !script.IsDDP() {
		c.require(len(script.Ranks) == 0, "problem.ranks", "needs problem.ddp")
		c.require(script.Master == "", "problem.master", "needs problem.ddp")
		return
	}
	const with = "with problem.ddp, whose ranks all take every step"
	c.require(script.Prepared, "problem.ddp", "needs problem.prepared")
	c.require(!script.Asynchronous, "problem.asynchronous", "must be false %s", with)
	c.require(script.StepFactor == 0, "problem.step_factor", "must be unset %s", with)
	c.require(c.Clients.Dropout == 0, "clients.dropout", "must be 0 %s", with)
	c.require(c.Clients.Capacity() == c.Clients.Count, "clients.maximum", "must be unset %s", with)
	c.require(c.Clients.Minimum == 0 || c.Clients.Minimum == c.Clients.Count, "clients.minimum", "must be unset %s", with)
	c.require(c.Problem.Start == "", "problem.start", "must be unset with problem.ddp: the script loads its own checkpoint")
	c.require(len(script.Ranks) == 0 || len(script.Ranks) == c.Clients.Count && slices.Min(script.Ranks) > 0, "problem.ranks",
		"must have a positive number for each of the %d machines", c.Clients.Count)
	_, _, err := net.SplitHostPort(script.Master)
	c.require(script.Master == "" || err == nil, "problem.master", "must be an address and a port, such as 10.0.0.1:%d", program.MasterPort)
}
