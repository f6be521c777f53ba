package config

import (
	"weir/aggregate"
	"weir/compress"
	"weir/kind"
	"weir/problem/program"
	"weir/selection"
	"weir/staleness"
)

// checkPrivacy rejects every setting that would void the guarantee. It precedes the other checks,
// whose advice would be wrong for a private run.
func (c *validator) checkPrivacy() {
	if !c.Privacy.Enabled() {
		return
	}
	c.checkPrivateSchedule()
	c.checkPrivateEvaluation()
	c.requireForPrivacy(!c.HasOwnTables(), "problem.dataset", "must not be a table at each site",
		"the sites would share their columns' means and classes; use a trainer")
	c.requireForPrivacy(!c.hasUpdateMemory(), "aggregate.memory", "must be none", "noise would stay in every later version")
	if s, is := c.Privacy.Sample(); is {
		_, isProgram := c.Problem.Config.(program.Config)
		c.requireForPrivacy(isProgram, "problem.kind", "must be program", "only a trainer has the gradients of single items")
		c.requireForPrivacy(s.Rounds > 0, "privacy.rounds", "must be above 0", "the noise is planned for that many rounds")
		if _, err := c.SamplePlan(); err != nil && len(c.errs) == 0 { // otherwise the plan lacks an input
			c.errs = append(c.errs, err)
		}
		c.requireForPrivacy(c.Local.Overlap == 0, "local.overlap", "must be 0", "steps would be taken before their round is paid for")
		c.requireForPrivacy(c.Aggregate.Weights != aggregate.Samples{}, "aggregate.weights", "must not be samples",
			"the number of samples in a round stays at the site")
		return
	}
	c.checkClientPrivacy()
}

// requireForPrivacy records an error that names key, privacy.kind and the reason.
func (c *validator) requireForPrivacy(ok bool, key, rule, reason string) {
	c.require(ok, key, "%s with privacy.kind %s: %s", rule, c.Privacy.Name(), reason)
}

// checkPrivateSchedule rejects the settings through which data decides who trains, for how long,
// or with which weight. The guarantee compares data sets under the same schedule.
func (c *validator) checkPrivateSchedule() {
	isUninformed := c.Selection.Rule == selection.Random{} || c.Selection.Rule == selection.All{}
	c.requireForPrivacy(isUninformed, "selection.kind", "must be random or all", "the clients' data would decide who trains")
	const useSteps = "must be replaced by local.steps"
	c.requireForPrivacy(c.Local.Epochs == 0, "local.epochs", useSteps, "a round's length would depend on the client's data")
	c.requireForPrivacy(c.Local.Budget == 0, "local.budget", useSteps, "the steps would depend on the client's data")
	c.requireForPrivacy(c.Local.StepsBySpeed == 0, "local.steps_by_speed", useSteps, "the steps would depend on the client's data")
	_, isESS := c.Staleness.Rule.(staleness.ESS)
	c.requireForPrivacy(!isESS, "staleness.kind", "must not be ess", "the clients' data would decide the size of a step")
}

// checkPrivateEvaluation rejects evaluation on protected data, and keys that need an evaluation
// which does not take place.
func (c *validator) checkPrivateEvaluation() {
	c.requireForPrivacy(c.Evaluate.By != "clients", "evaluate.by", "must be worker or node", "the clients' metrics carry no noise")
	if c.Privacy.AllowsEvaluation() {
		return
	}
	const rule, reason = "needs privacy.test public", "nothing is evaluated unless the test data is declared public"
	c.requireForPrivacy(c.Evaluate.By != "node", "evaluate.by", rule, reason)
	c.requireForPrivacy(c.Stop.Target.Metric == "", "stop.target.metric", rule, reason)
	c.requireForPrivacy(c.Stop.Patience == 0, "stop.patience", rule, reason)
	c.requireForPrivacy(c.Checkpoint.Best == "", "checkpoint.best", rule, reason)
}

// checkClientPrivacy rejects the settings under which one client could change a version by more
// than the clipping norm, or change the weights or the schedule of the others.
func (c *validator) checkClientPrivacy() {
	_, isFedBuff := c.Aggregate.Policy.(aggregate.FedBuff)
	c.requireForPrivacy(isFedBuff, "aggregate.kind", "must be fedbuff", "the noise is planned for windows of a fixed size")
	isSum := c.Aggregate.Combine == nil || c.Aggregate.Combine == aggregate.Sum{}
	c.requireForPrivacy(isSum, "aggregate.combine", "must be sum", "one client's update would change the weights of the others")
	c.requireForPrivacy(c.Aggregate.MaxNorm.Value == 0, maxNormKey, "must be 0",
		"an update's norm would change the schedule; privacy.clip bounds it")
	c.requireForPrivacy(!c.hasOwnedBlocks(), "problem.kind", "must be a problem without owned blocks", "all clients must train one model")
	c.requireForPrivacy(c.Aggregate.Weights == aggregate.Identical{}, "aggregate.weights", "must be identical",
		"one client's influence would have no bound")
	isDirect := func(f compress.Feedback) bool { return !usesServerEstimate(f) }
	c.requireForPrivacy(isDirect(c.Compress.Feedback), "compress.feedback", "must be "+kind.Or(compress.Feedbacks.Such(isDirect)),
		"the nodes' estimates of the clients' updates would bypass the clipping")
	c.requireForPrivacy(c.Stop.Versions > 0, "stop.versions", "must be above 0", "the noise is planned for that many versions")
	c.checkNoiseTarget()
	c.requireForPrivacy(c.Local.Batch > 0, "local.batch", "must be a number", "a full batch takes longer for a client with more data")
	g, _ := c.Privacy.Guarantee()
	c.require(g.Delta*float64(c.Clients.Count) < 1, "privacy.delta",
		"must be below 1 / clients.count, which is %.3g: a larger delta would permit publishing a client's data", 1/float64(c.Clients.Count))
}
