package config

import (
	"errors"
	"reflect"
	"slices"

	"weir/aggregate"
	"weir/compress"
	"weir/kind"
	"weir/outer"
	"weir/problem"
	"weir/problem/program"
	"weir/staleness"
)

// These upper bounds keep a typo from exhausting memory.
const (
	maxClients   = 10_000_000
	maxNodes     = 9
	maxNameBytes = 100
)

// validator collects the validation errors of one config.
type validator struct {
	Config
	errs        []error
	invalidKeys []string // the keys that already have an error
}

// addError records only the first error of a key or section, since later ones tend to follow from
// it.
func (c *validator) addError(key, format string, args ...any) {
	if !slices.ContainsFunc(c.invalidKeys, func(k string) bool { return k == key || isKeyInSection(k, key) }) {
		c.invalidKeys = append(c.invalidKeys, key)
		c.errs = append(c.errs, c.Fault(key, format, args...))
	}
}

func (c *validator) require(ok bool, key, format string, args ...any) {
	if !ok {
		c.addError(key, format, args...)
	}
}

// requireOneOf records an error unless value is in allowed, and reports whether it is.
func (c *validator) requireOneOf(key, value string, allowed ...string) bool {
	ok := slices.Contains(allowed, value)
	c.require(ok, key, "%s", invalidChoiceMessage(value, allowed))
	return ok
}

// Validate returns all errors in c joined, each an *Error, or nil.
func (c Config) Validate() error {
	v := &validator{Config: c}
	kindsValid := true
	for _, f := range c.validateKeys() {
		v.addError(f.Key, "%w", f.Err)
		at, _ := lookupField(reflect.ValueOf(c), f.Key)
		kindsValid = kindsValid && at.Kind() != reflect.Interface
	}
	if kindsValid { // the checks below call methods on the kinds, so none may be nil
		v.checkUnusedKeys()
		v.checkSecure()
		v.checkPrivacy()
		v.checkName()
		v.checkOwnedBlocks()
		v.checkOwnData()
		v.checkEvaluator()
		v.checkJoining()
		v.checkWaitForAll()
		v.checkClients()
		v.checkPrepared()
		v.checkPooled()
		v.checkLocal()
		v.checkCompression()
		v.checkAggregation()
		v.checkCustomMethods()
		v.checkStopConditions()
	}
	return joinErrors(v.errs)
}

// validateKeys returns the errors that can be detected per key, without looking at other sections.
func (c Config) validateKeys() kind.Faults {
	faults, _ := kind.Check(c).(kind.Faults) //nolint:errorlint // it is not wrapped
	for _, f := range faults {
		at, _ := lookupField(reflect.ValueOf(c), f.Key)
		if i := slices.IndexFunc(allKeys(), func(d kind.Described) bool { return d.Name == f.Key && len(d.Options) > 0 }); i >= 0 &&
			at.Kind() == reflect.String {
			f.Err = errors.New(invalidChoiceMessage(at.String(), allKeys()[i].Options)) // adds a "did you mean" hint
		}
	}
	return faults
}

func (c *validator) checkName() {
	ok := c.Name != "" && c.Name != "." && c.Name != ".." && len(c.Name) <= maxNameBytes
	c.require(ok, "name", "must be a valid folder name: not empty, at most %d bytes", maxNameBytes)
}

// problemKind returns the value of problem.kind.
func (c Config) problemKind() string { return problem.Kinds.NameOf(c.Problem.Config) }

// hasOwnedBlocks reports whether each client exclusively owns a block of the model.
func (c Config) hasOwnedBlocks() bool {
	p, is := c.Problem.Config.(problem.ByBlock)
	return is && p.OwnsBlocks()
}

// checkEvaluator rejects evaluation by clients if the problem gives them no held-out data.
func (c *validator) checkEvaluator() {
	holds := func(p problem.Config) bool { _, is := p.(problem.HoldsOut); return is }
	if c.Evaluate.By == "clients" && !c.Clients.OwnData {
		c.require(
			holds(c.Problem.Config),
			"evaluate.by",
			"evaluation by clients needs held-out data, which requires problem.kind %s",
			kind.Or(problem.Kinds.Such(holds)),
		)
	}
}

// checkOwnedBlocks rejects settings that would make a client's block differ from its last update.
func (c *validator) checkOwnedBlocks() {
	if !c.hasOwnedBlocks() {
		return
	}
	const why = "when each client owns a block of the model: "
	o, linear := c.Outer.Optimiser.(outer.Linear)
	c.require(linear, "outer.kind", "must be sgd %san update is the block's new value, not a gradient", why)
	c.require(!linear || o.LearningRate() <= 1, "outer.lr", "must be at most 1 %sit acts as the relaxation factor", why)
	c.require(c.Local.Pipeline == 0, "local.pipeline", "must be 0 %sa round must start from a model that has the client's last update", why)
	if c.hasUpdateMemory() && c.isExplicit("aggregate.memory") {
		c.addError("aggregate.memory", "must be none %sthe model itself holds every client's last update", why)
		return
	}
	if f, isEControl := c.Compress.Feedback.(compress.EControl); isEControl && f != defaultEControl {
		c.require(f.Eta == 0, "compress.eta", "must be auto, which means 0 %sthe next update already includes the error, "+
			"so feeding it back too converges more slowly and publishes invalid values, such as negative powers", why)
		c.require(f.ServerMemory == compress.PerClient, c.firstExplicitKey("compress.memory", "compress.budget"),
			"must be unset %sthe published block is EControl's estimate, so the server stores no other", why)
		return
	}
	c.require(
		c.Compress.Feedback == (compress.Forget{}),
		"compress.feedback",
		"must be forget %sthe next update already includes the compression error (a config may also write econtrol)",
		why,
	)
}

func (c *validator) checkClients() {
	k := c.Clients
	c.forEachKeyWithUpperBound(func(key string, maximum int64, by string) {
		v, _ := lookupField(reflect.ValueOf(c.Config), key)
		c.require(v.Int() <= maximum, key, "must be at most %s, which is %d", by, maximum)
	})
	if k.Concurrency <= k.Count && c.Selection.ChoosesAll() {
		c.require(
			k.Concurrency == 0 || k.Concurrency == k.Count,
			"clients.concurrency",
			"must be %d or unset, because selection.kind all keeps every client training",
			k.Count,
		)
	}
	c.checkWorkload()
	if len(k.Durations) > 0 {
		c.require(
			len(k.Durations) == k.Capacity(),
			"clients.durations",
			"has %d durations for %d clients: must have one per client",
			len(k.Durations),
			k.Capacity(),
		)
	}
}

func (c *validator) checkLocal() {
	l := c.Local
	switch positive := countTrue(l.Epochs > 0, l.Steps > 0, l.StepsBySpeed > 0, l.Budget > 0); {
	case positive == 0:
		c.addError(
			c.firstExplicitKey("local.epochs", "local.steps", "local.steps_by_speed", "local.budget"),
			"must be above 0: a round needs at least one training step",
		)
	case positive > 1:
		c.addError("local", "must set only one of epochs, steps, steps_by_speed and budget")
	}
	c.checkPipeline()
	c.checkOverlap()
	c.checkShortRounds()
	c.checkRateChanges()
	c.checkStepScale()
}

// checkPipeline checks the requirements of pipelining. Pipelined clients are never idle, so client
// sampling has no choice to make, and dropouts during overlapping rounds are not simulated.
func (c *validator) checkPipeline() {
	l := c.Local
	if l.Pipeline == 0 {
		c.require(l.Start != "predicted", "local.start", "must be newest unless local.pipeline is 1: no update is in flight to predict from")
		return
	}
	why := "with local.pipeline 1"
	if !c.isExplicit("local.pipeline") {
		why = "with aggregate.kind " + c.policyKind() + ", unless local.pipeline is 0"
	}
	c.require(c.InFlight() == c.Clients.Count, "clients.concurrency", "must be 0 (all clients) %s: pipelined clients train continuously", why)
	c.require(c.Staleness.Cutoff == 0, "staleness.cutoff", "must be 0 %s: pipelined clients choose their own base version", why)
	c.require(c.Clients.Dropout == 0, "clients.dropout", "must be 0 %s: dropouts are not simulated for pipelined clients", why)
	if l.Start == "predicted" {
		c.require(
			aggregate.Rounds(c.Aggregate.Policy),
			"local.start",
			"must be newest with aggregate.kind %s: clients can predict the next version only in synchronous rounds",
			c.policyKind(),
		)
		_, predictable := c.Outer.Optimiser.(outer.Predictable)
		c.require(predictable, "outer.kind", "must be co2 or sgd with local.start predicted: clients must simulate the server optimiser")
		c.require(!c.Outer.Schedule.Changes(), c.firstExplicitKey("outer.schedule.kind", "outer.schedule.warmup"),
			"must be unset with local.start predicted: clients simulate the server optimiser with a constant learning rate")
	}
}

// isExplicit reports whether the config file or a --set argument sets key.
func (c *validator) isExplicit(key string) bool {
	return c.origin != nil && c.origin.explicitSettings.has(key)
}

// firstExplicitKey returns the first of keys that is set explicitly, or keys[0] if none is.
func (c *validator) firstExplicitKey(keys ...string) string {
	for _, key := range keys {
		if c.isExplicit(key) {
			return key
		}
	}
	return keys[0]
}

func countTrue(conditions ...bool) int {
	n := 0
	for _, c := range conditions {
		if c {
			n++
		}
	}
	return n
}

// policyKind returns the value of aggregate.kind.
func (c Config) policyKind() string { return aggregate.Policies.NameOf(c.Aggregate.Policy) }

// Policy describes the aggregation policy and its update memory, for a run's first line of output.
func (c Config) Policy() string {
	if c.Ledger().IsAdaptive() {
		return "adaptive"
	}
	if c.hasUpdateMemory() {
		return c.policyKind() + " with aggregate.memory " + aggregate.Memories.NameOf(c.Aggregate.Memory)
	}
	return c.policyKind()
}

// hasUpdateMemory reports whether the server keeps the mean of every client's last update.
func (c Config) hasUpdateMemory() bool {
	_, remembers := c.Aggregate.Memory.(aggregate.MeanMemory)
	return remembers
}

func (c *validator) checkCompression() {
	for _, section := range []string{"compress", "compress.down"} {
		density, chosen := lookupField(reflect.ValueOf(c.Config), section+".density")
		if k, _ := lookupField(reflect.ValueOf(c.Config), section+".k"); chosen {
			c.require(!density.IsZero() || !k.IsZero(), section+".density", "must be above 0 and at most 1")
		}
	}
	_, isLinear := c.Outer.Optimiser.(outer.Linear)
	c.require(
		c.Compress.Down.Format != compress.FormatPacked || c.Compress.Down.IsLossless() && c.Compress.Few() && isLinear && !c.Combines(),
		"compress.down.format",
		"needs sparse versions: a sparse compress.kind, feedback ec or none, outer.kind sgd and no compress.down.kind; int8 works with all",
	)
	c.require(
		!c.Selection.AdaptsDensity() || c.Compress.Adapts(),
		"selection.adapt_density",
		"needs compress.kind topk or blocktopk, which can send less than compress.density",
	)
	c.require(c.Selection.Headroom() == 0 || c.Compress.Density() > 0, "selection.headroom",
		"needs compress.density, because it is a multiple of that density")
}

// checkUpdateMemory checks the settings that an update memory requires.
func (c *validator) checkUpdateMemory() {
	cause := "aggregate.memory mean"
	if _, isNamed := c.Aggregate.Policy.(aggregate.Adaptive); isNamed {
		cause = "aggregate.kind adaptive"
		c.require(c.hasUpdateMemory(), "aggregate.memory", "must be mean with %s; aggregate.kind fedbuff has no update memory", cause)
		c.require(!c.hasUpdateMemory() || c.hasAdaptiveMemory(), "aggregate.step",
			"must be auto with %s; aggregate.kind fedbuff with aggregate.memory mean takes a constant step", cause)
	}
	if !c.hasUpdateMemory() {
		c.require(!c.Compress.Mean(), "compress.memory", "must be per-client without aggregate.memory mean")
		return
	}
	if slices.Contains(c.invalidKeys, "aggregate.memory") { // the memory itself is refused, so its requirements would mislead
		return
	}
	c.require(
		usesServerEstimate(c.Compress.Feedback),
		"compress.feedback",
		"must be %s with %s: clients send differences from the server's estimate",
		kind.Or(compress.Feedbacks.Such(usesServerEstimate)), cause,
	)
	c.require(c.Compress.Mean() || !usesServerEstimate(c.Compress.Feedback), "compress.memory", "must be mean with %s", cause)
	c.require(
		c.Aggregate.Weights == aggregate.Share{},
		"aggregate.weights",
		"must be share with %s: clients are weighted by their data, regardless of speed", cause,
	)
	c.require(
		c.Staleness.Rule == staleness.Constant{} || c.Staleness.UsesGap(),
		"staleness.kind",
		"must be constant or gap with %s: the update memory already accounts for the usual staleness", cause,
	)
}

// Combines reports whether a user-supplied program aggregates the updates of a window.
func (c Config) Combines() bool {
	_, combines := c.Aggregate.Combine.(aggregate.ByProgram)
	return combines
}

// checkCombine rejects settings that would change the model outside the user's aggregation program.
func (c *validator) checkCombine() {
	if !c.Combines() {
		return
	}
	const why = "with aggregate.combine program, which computes the next model"
	c.require(!c.hasOwnedBlocks(), "aggregate.combine", "must be sum when each client owns a block of the model")
	c.require(!c.hasUpdateMemory(), "aggregate.memory", "must be none %s from the window's updates alone", why)
	c.require(c.Outer.Optimiser == outer.Default, c.firstExplicitKey("outer.kind", "outer.lr"), "must be unset %s", why)
	c.require(!c.Outer.Schedule.Changes(), c.firstExplicitKey("outer.schedule.kind", "outer.schedule.warmup"), "must be unset %s", why)
	c.require(c.Local.Start != "predicted", "local.start", "must be newest %s: clients cannot predict its result", why)
}

func (c *validator) checkAggregation() {
	c.checkCombine()
	c.checkClip()
	c.checkSeparation()
	c.checkUpdateMemory()
	_, isBlock := c.Aggregate.Weights.(aggregate.Block)
	if c.hasOwnedBlocks() {
		c.require(isBlock, "aggregate.weights", "must be block when each client owns a block of the model")
		return
	}
	unless := ""
	if _, may := lookupField(reflect.ValueOf(c.Config), "problem.blocks"); may {
		unless = ", unless problem.blocks is true"
	}
	c.require(
		!isBlock,
		"aggregate.weights",
		"must be share, identical or unbiased with problem.kind %s: every client updates the whole model%s",
		c.problemKind(),
		unless,
	)
}

func (c *validator) checkStopConditions() {
	s := c.Stop
	scripts, _ := c.Problem.Config.(program.Config) // a script may have a length of its own
	c.require(s.Versions > 0 || s.Rounds > 0 || s.Steps > 0 || s.Time > 0 || s.Target.Metric != "" || scripts.Isolate, "stop",
		"no stopping condition: set stop.versions, stop.rounds, stop.steps, stop.time or stop.target")
	c.checkStepBudget()
	c.require(!c.Evaluate.Only || c.Privacy.AllowsEvaluation(), "evaluate.only", "must be false: this run's privacy settings allow no evaluation")
	c.checkTarget()
	if best := c.Checkpoint.Best; best != "" {
		c.checkMetric("checkpoint.best", best)
	}
}
