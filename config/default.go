package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"weir/aggregate"
	"weir/compress"
	"weir/fleet"
	"weir/kind"
	"weir/ledger"
	"weir/outer"
	"weir/privacy"
	"weir/problem/learn"
	"weir/problem/program"
	"weir/schedule"
	"weir/selection"
	"weir/staleness"
)

// Default returns the config that an empty file resolves to.
func Default() Config {
	c, _ := resolve("", nil)
	return c
}

// baseDefaults returns the defaults that do not depend on other keys.
func baseDefaults() Config {
	return Config{
		Name:        "run",
		Seed:        1,
		Problem:     Problem{Config: learn.DefaultConfig()},
		Clients:     fleet.DefaultConfig(),
		Local:       Local{Optimizer: "sgd", LR: 0.05, Batch: 32, Epochs: 1, Start: "newest", Schedule: schedule.Default},
		Compress:    compress.DefaultConfig(),
		Aggregate:   aggregate.DefaultConfig(),
		Staleness:   staleness.DefaultConfig(),
		Outer:       Outer{outer.Default, schedule.Default},
		Selection:   selection.DefaultConfig(),
		Privacy:     privacy.Config{Kind: privacy.None{}},
		Stop:        Stop{Versions: 100},
		Evaluate:    Evaluate{Every: Interval{Versions: 5}, Split: "test", By: "worker"},
		Checkpoint:  Checkpoint{Every: Saving{Time: Duration(2 * time.Second)}},
		Coordinator: Coordinator{Nodes: 3, CheckpointEvery: 10},
	}
}

// exclusiveKeyPairs lists mutually exclusive keys. Setting both in one file is an error. Across a
// file and --set arguments, the key that was set last wins and the other is cleared.
var exclusiveKeyPairs = [][2]string{
	{"local.epochs", "local.steps"},
	{"local.epochs", "local.budget"},
	{"local.steps", "local.budget"},
	{"local.epochs", "local.steps_by_speed"},
	{"local.steps", "local.steps_by_speed"},
	{"local.budget", "local.steps_by_speed"},
	{"clients.durations", "clients.speed"},
	{"clients.durations", "clients.link"},
	{"clients.durations", "clients.minimum"},
	{"clients.file", "clients.speed"},
	{"clients.file", "clients.link"},
	{"clients.file", "clients.dropout"},
	{"clients.file", "clients.durations"},
	{"compress.density", "compress.k"},
	{"compress.down.density", "compress.down.k"},
}

// Rivals returns the pairs of mutually exclusive keys.
func Rivals() [][2]string { return slices.Clone(exclusiveKeyPairs) }

// resolve builds a config from explicit settings. Implied defaults can imply further defaults, so
// it iterates until they reach a fixed point.
func resolve(file string, given settings) (Config, *decoder) {
	var implied settings
	for {
		all := maps.Clone(implied)
		if all == nil {
			all = settings{}
		}
		maps.Copy(all, given)
		c := baseDefaults()
		r := decode(&c, file, all)
		c.clearExcludedKeys(given)
		if c.hasUpdateMemory() && c.isFeedbackRedundant(c.Compress.Feedback, given) {
			c.Compress.Feedback = compress.EF21{ServerMemory: compress.ServerMemory{Memory: "mean", Budget: compress.PerClient.Budget}}
		}
		if c.hasOwnedBlocks() && c.Compress.Feedback == defaultEControl {
			c.Compress.Feedback = compress.Forget{}
		}
		if c.Local.HasAutoOverlap() && !c.Uses(overlapKey) { // the problem cannot overlap
			c.Local.Overlap = 0
		}
		c.Compress.Headroom = c.Selection.Headroom()
		next := c.deriveDefaults(given)
		if maps.EqualFunc(implied, next, func(a, b setting) bool { return a.rawValue == b.rawValue }) {
			return c, r
		}
		implied = next
	}
}

// clearExcludedKeys zeroes the keys that an explicit key excludes. Sections keep their defaults.
func (c *Config) clearExcludedKeys(given settings) {
	for _, pair := range exclusiveKeyPairs {
		for i, key := range pair {
			if given.has(pair[1-i]) && !given.has(key) {
				kind.Walk(reflect.ValueOf(c).Elem(), "", func(name string, k *kind.Key, v reflect.Value) {
					if name == key && !k.IsSection() {
						v.SetZero()
					}
				})
			}
		}
	}
}

// deriveDefaults returns the defaults that c implies. The first rule to imply a key wins.
func (c *Config) deriveDefaults(given settings) settings {
	d := impliedDefaults{given, settings{}}
	if c.hasOwnedBlocks() {
		c.deriveBlockDefaults(d)
	}
	c.derivePrivacyDefaults(d)
	c.deriveSecureDefaults(d)
	c.deriveOwnDataDefaults(d)
	c.deriveJoiningDefaults(d)
	if l, learns := c.Problem.Config.(learn.Config); learns && strings.HasPrefix(string(l.Dataset), "leaf:") {
		d.addImpliedSettings(newCause("problem.dataset has LEAF's users"), "problem.partition.kind=natural")
	}
	c.deriveClipDefaults(d)
	c.derivePreparedDefaults(d)
	c.derivePooledDefaults(d)
	c.deriveMemoryDefaults(d)
	if _, buffers := c.Aggregate.Policy.(aggregate.FedBuff); buffers && c.InFlight() < 2*aggregate.DefaultSize {
		// With a larger size, every window would wait for the slowest client.
		d.addImpliedSettings(newRoutineCause("it is half of clients.concurrency"), fmt.Sprint("aggregate.size=", max(1, c.InFlight()/2)))
	}
	kind.Walk(reflect.ValueOf(c).Elem(), "", func(key string, k *kind.Key, v reflect.Value) {
		if l := k.List(); l != nil {
			m, _ := l.Find(l.NameOf(v.Interface()))
			for _, sets := range m.Brings {
				d.addImpliedSettings(cause{key + " is " + m.Name, arePartsOfMethods(sets)}, sets...)
			}
		}
	})
	if c.Compress.Mean() { // an implied memory stays, so that the rules reach a fixed point
		d.addImpliedSettings(newRoutineCause("compress.memory is mean"), "aggregate.memory=mean")
	}
	c.deriveCompressionDefaults(d)
	if h, ok := c.Selection.Rule.(selection.HeteroSelect); ok && h.AdaptDensity && c.Compress.Density() > 0 {
		d.addImpliedSettings(newCause("selection.adapt_density is set"), "selection.headroom=4")
	}
	if n := len(c.Clients.Durations); n > 0 {
		d.addImpliedSettings(newRoutineCause("clients.durations lists that many"), fmt.Sprint("clients.count=", n))
	}
	if c.Selection.ChoosesAll() {
		d.addImpliedSettings(newCause("selection.kind chooses all clients"), fmt.Sprint("clients.concurrency=", c.Clients.Count))
	}
	if c.Local.TrainsDuringTransfers() {
		d.addImpliedSettings(newCause("clients never pause with local.pipeline or local.overlap"),
			fmt.Sprint("clients.concurrency=", c.Clients.Count))
	}
	c.forEachKeyWithUpperBound(func(key string, maximum int64, boundKey string) {
		i := slices.IndexFunc(allKeys(), func(k kind.Described) bool { return k.Name == key })
		if maximum < allKeys()[i].Default.Int() {
			d.addImpliedSettings(newRoutineCause(boundKey+" is its limit"), fmt.Sprint(key, "=", maximum))
		}
	})
	if c.Stop.Time > 0 || c.Stop.Rounds > 0 {
		d.addImpliedSettings(newRoutineCause("stop.time or stop.rounds ends the run"), "stop.versions=0")
	} else if c.Stop.Steps > 0 {
		d.addImpliedSettings(newRoutineCause("stop.steps ends the run"), "stop.versions=0")
	}
	return d.implied
}

// forEachKeyWithUpperBound visits each key whose maximum is the value of another key, boundKey.
func (c *Config) forEachKeyWithUpperBound(visit func(key string, maximum int64, boundKey string)) {
	kind.Walk(reflect.ValueOf(c).Elem(), "", func(key string, k *kind.Key, _ reflect.Value) {
		if k.Most != "" {
			maximum, _ := lookupField(reflect.ValueOf(*c), k.Most)
			visit(key, maximum.Int(), k.Most)
		}
	})
}

// deriveMemoryDefaults gives a learning problem without aggregate.kind the default policy: fedbuff
// with a small buffer and an update memory (variance reduction). Synchronous rounds with compressed
// updates also get the memory, unless they have an outer optimiser, as DiLoCo does. It then adds
// the defaults that an update memory requires.
func (c *Config) deriveMemoryDefaults(d impliedDefaults) {
	c.deriveDefaultPolicy(d)
	if c.Compress.Mean() && d.explicit.has("compress.memory") {
		d.addImpliedSettings(newCause("compress.memory is mean"), "aggregate.memory=mean")
	}
	if !c.hasUpdateMemory() {
		return
	}
	hasMemory := newRoutineCause("aggregate.memory is mean")
	d.addImpliedSettings(newRoutineCause("it is a quarter of clients.concurrency"),
		fmt.Sprint("aggregate.size=", aggregate.AdaptiveSize(c.InFlight())))
	d.addImpliedSettings(hasMemory, "aggregate.weights=share")
	d.addImpliedSettings(hasMemory, "staleness.kind=constant")
	isLossy := newCause("compress.kind is lossy, with an update memory")
	if !c.Compress.Lossless() {
		d.addImpliedSettings(isLossy, "compress.feedback=econtrol")
	}
	if !c.hasAdaptiveMemory() {
		return
	}
	if !c.Compress.Lossless() { // a compressed difference has only a part of the change
		d.addImpliedSettings(isLossy, "aggregate.fresh=1")
	}
	active := c.InFlight()
	switch { // a lower weight helps against the noise of sampling clients
	case active == c.Clients.Count && active > ledger.MaxSmallRunClients:
		d.addImpliedSettings(newRoutineCause("clients.concurrency covers all clients"), "aggregate.fresh=1")
	case 4*active > c.Clients.Count:
		d.addImpliedSettings(newRoutineCause("clients.concurrency covers over a quarter of the clients"), "aggregate.fresh=0.75")
	}
	// Selection by size renews the largest terms of the memory most often.
	if active < c.Clients.Count && c.Clients.Count <= maxClientsSelectedBySize {
		d.addImpliedSettings(newRoutineCause("aggregate.memory is mean, and clients take turns"), "selection.kind=size")
	}
}

// deriveDefaultPolicy decides on the policy of a config that names none, and on whether a policy gets
// an update memory unasked.
func (c *Config) deriveDefaultPolicy(d impliedDefaults) {
	hasNoPolicy, fedFixKey := c.isLearningProblem() && !d.explicit.has("aggregate.kind"), d.explicit.findFedFixKey()
	conflict := c.findMemoryConflict(d.explicit)
	if own, isSet := d.explicit["aggregate.memory"]; conflict == "" && isSet && own.rawValue != "mean" {
		conflict = "aggregate.memory"
	}
	rulesOut := newCause(conflict + " rules out the update memory of the adaptive policy")
	switch {
	case hasNoPolicy && fedFixKey != "":
		d.addImpliedSettings(newCause(fedFixKey+" is set"), "aggregate.kind=fedfix")
	case hasNoPolicy && conflict != "":
		d.addImpliedSettings(rulesOut, "aggregate.kind=fedbuff")
		if !c.Compress.Mean() {
			d.addImpliedSettings(rulesOut, "aggregate.memory=none")
		}
	case hasNoPolicy:
		isDefault := newRoutineCause("aggregate.kind is unset, and problem.kind trains a model")
		d.addImpliedSettings(isDefault, "aggregate.kind=fedbuff")
		d.addImpliedSettings(isDefault, "aggregate.memory=mean")
	}
	// The memory delays part of each step by a round, which an outer optimiser with momentum amplifies.
	_, isPlainSGD := c.Outer.Optimiser.(outer.SGD)
	if c.hasCompressedRounds(d.explicit) && (isPlainSGD || d.explicit.has("compress.feedback")) && conflict == "" {
		d.addImpliedSettings(newCause("compress.kind is lossy under fedavg (aggregate.memory=none is plain FedAvg)"), "aggregate.memory=mean")
	}
}

// maxClientsSelectedBySize limits the default of selection by size, which takes O(clients) time for
// each round.
const maxClientsSelectedBySize = 10_000

// hasAdaptiveMemory reports whether c has weir's own form of the update memory. With synchronous
// rounds or a constant step it is a published algorithm, and gets no further defaults.
func (c *Config) hasAdaptiveMemory() bool {
	memory, mean := c.Aggregate.Memory.(aggregate.MeanMemory)
	return mean && memory.Step == 0 && !aggregate.Rounds(c.Aggregate.Policy)
}

// hasCompressedRounds reports whether c is fedavg with a lossy compressor, and no error feedback
// other than econtrol was chosen.
func (c *Config) hasCompressedRounds(given settings) bool {
	_, isFedAvg := c.Aggregate.Policy.(aggregate.FedAvg)
	return isFedAvg && !c.Compress.Lossless() && !c.hasOwnedBlocks() && given.isUnsetOr("compress.feedback", "econtrol")
}

// findFedFixKey returns a key of s that fedfix has and the default policy lacks, or "". A config
// without aggregate.kind then uses fedfix.
func (s settings) findFedFixKey() string {
	switch {
	case s.has("aggregate.window"):
		return "aggregate.window"
	case s.has("aggregate.weight_cap") && !s.has("aggregate.weights"):
		return "aggregate.weight_cap"
	}
	return ""
}

// findMemoryConflict returns a key whose setting is incompatible with an update memory, or "".
func (c *Config) findMemoryConflict(given settings) string {
	feedback, err := compress.Feedbacks.Get(given["compress.feedback"].rawValue)
	switch {
	case c.Combines():
		return "aggregate.combine"
	case err == nil && !usesServerEstimate(feedback) && !c.isFeedbackRedundant(feedback, given):
		return "compress.feedback"
	case !given.isUnsetOr("compress.memory", "mean"):
		return "compress.memory"
	case !given.isUnsetOr("aggregate.weights", "share"):
		return "aggregate.weights"
	case !given.isUnsetOr("staleness.kind", "constant"):
		return "staleness.kind"
	}
	return ""
}

// isUnsetOr reports whether key is unset or has the given value.
func (s settings) isUnsetOr(key, value string) bool {
	own, set := s[key]
	return !set || own.rawValue == value
}

// usesServerEstimate reports whether, under f, clients send differences from a server-side
// estimate.
func usesServerEstimate(f compress.Feedback) bool {
	return compress.Config{Feedback: f}.ServerMemory().Memory != ""
}

// isFeedbackRedundant reports whether compress.feedback none is irrelevant because nothing is
// compressed. It is false if compress.budget is set, which must remain an error with none.
func (c *Config) isFeedbackRedundant(feedback compress.Feedback, given settings) bool {
	return c.Compress.Lossless() && feedback == compress.None{} && !given.has("compress.budget")
}

// isLearningProblem reports whether all clients train one shared model.
func (c *Config) isLearningProblem() bool {
	switch c.Problem.Config.(type) {
	case learn.Config, program.Config:
		return !c.hasOwnedBlocks()
	}
	return false
}

// deriveCompressionDefaults adds the downlink defaults, and error feedback ec for lossy
// compressors. Synchronous rounds get econtrol from deriveMemoryDefaults instead. These rules lost
// the least accuracy at 100x compression (docs/results.md).
func (c *Config) deriveCompressionDefaults(d impliedDefaults) {
	// The downlink has its own defaults, because its error affects every client's starting model.
	if _, chosen := lookupField(reflect.ValueOf(*c), "compress.down.density"); chosen {
		d.addImpliedSettings(newRoutineCause("compress.down.kind is sparse"), "compress.down.density=0.01")
		d.addImpliedSettings(newRoutineCause("compress.down.kind is sparse"), "compress.down.values=fp32")
	}
	if c.Compress.Lossless() {
		return
	}
	d.addImpliedSettings(newCause("compress.kind is lossy"), "compress.feedback=ec")
}

// defaultEControl resolves to the feedback forget if clients own blocks, for blockEControlReason.
var defaultEControl = compress.EControl{ServerMemory: compress.PerClient}

const blockEControlReason = "that is econtrol with eta 0: a client's published block is its estimate, " +
	"so its next update already includes the compression error"

// deriveBlockDefaults adds the defaults for clients that each own a block of the model, as in
// waterfill. All clients take part, updates are applied at full weight, and error feedback is not
// needed because the next difference includes the compression error.
func (c *Config) deriveBlockDefaults(d impliedDefaults) {
	ownBlocks := newCause("each client owns a block of the model under this problem.kind")
	d.addImpliedSettings(ownBlocks, fmt.Sprint("clients.concurrency=", c.Clients.Count))
	d.addImpliedSettings(ownBlocks, "aggregate.weights=block")
	d.addImpliedSettings(ownBlocks, "aggregate.alpha=1")
	d.addImpliedSettings(ownBlocks, "aggregate.max_norm=0") // a client can harm only its own block, and late convergers are not outliers
	d.addImpliedSettings(ownBlocks, "staleness.kind=constant")
	d.addImpliedSettings(ownBlocks, "compress.feedback=forget")
}
