// Package advice chooses the config changes that weir's warnings and reports suggest. A change is
// suggested only if it is valid for the config and not already in effect. Each function returns a
// phrase for a message, or "" if no change helps.
//
// A change either shortens the time to an accuracy without lowering the final one, on non-IID data
// too, or its phrase states the price. TestAdviceHelps and TestAdviceStatesItsPrice in package cli
// apply each suggestion, and measure that.
package advice

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/aggregate"
	"weir/config"
	"weir/kind"
	"weir/outer"
	"weir/problem/learn"
	"weir/problem/program"
)

// After returns separator followed by advice, or "" if advice is empty.
func After(separator, advice string) string {
	if advice == "" {
		return ""
	}
	return separator + advice
}

// PricePrefix precedes what a suggested change costs.
const PricePrefix = ", at the price of "

// describeNeglect is the price of hearing less from slow clients, which hold the given fraction of the
// data. A fraction of 0 is unknown.
func describeNeglect(dataShare float64) string {
	if dataShare > 0 {
		return fmt.Sprintf("%saccuracy on non-IID data: %.0f%% of the data would count less", PricePrefix, max(1, 100*dataShare))
	}
	return PricePrefix + "accuracy on non-IID data"
}

// SendLess suggests stronger compression, for updates that take long to upload.
func SendLess(c config.Config) string {
	const effect = "sends less data" + PricePrefix + "less progress for each update, and perhaps accuracy"
	if c.Compress.Lossless() {
		return suggestOverrideIfValid(c, "compress.kind=topk", effect)
	}
	return cmp.Or(suggestOverrideIfValid(c, scaledSetting(c, "compress.density", .25), effect),
		suggestOverrideIfValid(c, scaledSetting(c, "compress.k", .25), effect),
		suggestOverrideIfValid(c, "compress.kind=topk", effect))
}

// WorkMore suggests more local training per round, for transfers that compression cannot shorten.
func WorkMore(c config.Config) string {
	const effect = "does more work for each transfer" + PricePrefix + "longer rounds, in which non-IID clients drift apart"
	if c.Local.Budget > 0 {
		return suggestOverrideIfValid(c, fmt.Sprint("local.budget=", 2*time.Duration(c.Local.Budget)), effect)
	}
	set := cmp.Or(scaledSetting(c, "local.epochs", 2), scaledSetting(c, "local.steps", 2), scaledSetting(c, "local.steps_by_speed", 2))
	return suggestOverrideIfValid(c, set, effect)
}

// SpareSlow suggests fewer local steps for stragglers. Steps is the typical number per round, and
// dataShare the stragglers' fraction of the data, or 0.
func SpareSlow(c config.Config, steps int, dataShare float64) string {
	if steps = cmp.Or(c.Local.Steps, steps); steps < 2 || c.Local.Budget > 0 || c.Local.StepsBySpeed > 0 {
		return ""
	}
	return suggestOverrideIfValid(c, fmt.Sprint("local.steps_by_speed=", steps),
		"gives slow clients fewer steps"+describeNeglect(dataShare))
}

// findRoundsThatMaySkip returns the policy if its rounds can do without the slowest clients. They cannot
// if each client owns a block of the model: nobody else would solve that block.
func findRoundsThatMaySkip(c config.Config) (aggregate.Quorate, bool) {
	rounds, is := c.Aggregate.Policy.(aggregate.Quorate)
	return rounds, is && c.Aggregate.Weights != aggregate.Block{}
}

// WaitLess suggests how to stop waiting for a straggler: a lower quorum for synchronous rounds, and
// otherwise the advice of SpareSlow.
func WaitLess(c config.Config, steps int, dataShare float64) string {
	rounds, is := findRoundsThatMaySkip(c)
	if !is {
		return SpareSlow(c, steps, dataShare)
	}
	share := aggregate.QuorumWithoutOne(c.InFlight())
	if own, _ := rounds.Enough(); own > 0 {
		all := float64(c.InFlight())
		awaited := math.Ceil(own*all - 1e-9)
		share = math.Floor(10*(awaited-1)/all) / 10
	}
	if share == 0 || c.InFlight() < 2 {
		return SpareSlow(c, steps, dataShare)
	}
	return suggestOverrideIfValid(c, fmt.Sprint("aggregate.quorum=", share),
		"closes rounds without the slowest clients"+describeNeglect(dataShare))
}

// HearLate suggests which limit to relax so that late updates are aggregated.
func HearLate(c config.Config) string {
	if rounds, is := c.Aggregate.Policy.(aggregate.Quorate); is {
		if share, _ := rounds.Enough(); share > 0 && share < 1 {
			return "aggregate.quorum=1 waits for them" + PricePrefix + "longer rounds"
		}
		if c.Aggregate.Policy.Due(0) != aggregate.Never {
			return "a larger aggregate.deadline waits for them" + PricePrefix + "longer rounds"
		}
	}
	if s := c.Staleness; s.Cutoff > 0 && (s.Max == 0 || s.Cutoff <= s.Max) {
		return "a larger staleness.cutoff lets them finish" + PricePrefix + "staler updates"
	}
	return "a larger staleness.max counts them" + PricePrefix + "staler updates"
}

// Remember suggests an update memory, with which late updates still count in later versions.
func Remember(c config.Config) string {
	return suggestOverrideIfValid(c, "aggregate.memory=mean", "remembers every client's last update"+PricePrefix+"a slower start")
}

// BalanceClasses suggests class weights for a classifier that ignores the rare classes.
func BalanceClasses(c config.Config) string {
	if l, learns := c.Problem.Config.(learn.Config); !learns || l.ClassWeights == "balanced" {
		return ""
	}
	return suggestOverrideIfValid(c, "problem.class_weights=balanced",
		"gives a rare class as much weight as a frequent one"+PricePrefix+"plain accuracy")
}

// Fresher suggests a lower concurrency, which reduces staleness.
func Fresher(c config.Config) string {
	if c.InFlight() < 2 {
		return ""
	}
	return suggestOverrideIfValid(c, fmt.Sprint("clients.concurrency=", c.InFlight()/2),
		"reduces staleness"+PricePrefix+"fewer updates a second")
}

// SelectAll suggests uniform client sampling, for a client that the selection rule never picks.
func SelectAll(c config.Config) string {
	return suggestOverrideIfValid(c, "selection.kind=random", "selects clients uniformly")
}

// Steady suggests lower learning rates for a run that diverges or gets worse. It leaves plain
// averaging alone, which cannot be the cause, unless an external trainer might ignore local.lr.
func Steady(c config.Config) string {
	var sets []string
	trainer, isExternalTrainer := c.Problem.Config.(program.Config)
	keys := []string{"local.lr", "outer.lr"}
	if slices.Contains(trainer.Command, "weir.flower") { // a Flower app reads no key of the section local
		if c.Outer.Optimiser == outer.Default {
			return "try a lower learning rate in the app's own settings, such as its run config in problem.args"
		}
		keys = keys[1:]
	}
	for _, key := range keys {
		set := scaledSetting(c, key, .1)
		if (key == "local.lr" || isExternalTrainer || c.Outer.Optimiser != outer.Default) && set != "" && c.Accepts(set) {
			sets = append(sets, set)
		}
	}
	if sets == nil {
		return ""
	}
	alternative := After("; if a slow client has much of the data, ", avoidLargeWeights(c))
	return "try a lower learning rate: " + strings.Join(sets, " ") + alternative
}

// SteadySimulation is Steady for a simulation, which by default lacks the norm bound of a cluster.
func SteadySimulation(c config.Config) string {
	steady := Steady(c)
	if c.BoundsSimulation() {
		return steady
	}
	bound := "if a client is faulty, refuse its large updates, as a cluster would: aggregate.max_norm=" +
		kind.Text(reflect.ValueOf(c.Aggregate.MaxNorm))
	if steady == "" {
		return bound
	}
	return steady + "; " + bound
}

// FixStep suggests a constant server step in place of the adaptive one.
func FixStep(c config.Config, step float64) string {
	const effect = "keeps FedAvg's step" + PricePrefix + "slower progress with a small learning rate"
	set := fmt.Sprintf("step=%.2g", step)
	return cmp.Or(suggestOverrideIfValid(c, "aggregate."+set, effect),
		suggestOverridesIfValid(c, effect, "aggregate", "kind=fedbuff", "memory=mean", set))
}

// FollowRounds suggests a window that is measured in the clients' rounds.
func FollowRounds(c config.Config) string {
	return suggestOverrideIfValid(c, "aggregate.window=auto", "follows the rounds")
}

// avoidLargeWeights suggests an update memory instead of unbiased weights. These can give a slow
// client's update a weight far above 1, for which a lower learning rate is a poor remedy.
func avoidLargeWeights(c config.Config) string {
	if _, isUnbiased := c.Aggregate.Weights.(aggregate.Unbiased); !isUnbiased || aggregate.Rounds(c.Aggregate.Policy) {
		return ""
	}
	return suggestOverrideIfValid(c, "aggregate.memory=mean", "avoids its large weight")
}

// suggestOverrideIfValid returns the override followed by its effect, or "" if c does not accept
// it.
func suggestOverrideIfValid(c config.Config, set, effect string) string {
	if set == "" || !c.Accepts(set) {
		return ""
	}
	return set + " " + effect
}

// suggestOverridesIfValid is suggestOverrideIfValid for several KEY=VALUE of one section.
func suggestOverridesIfValid(c config.Config, effect, section string, sets ...string) string {
	if !c.Accepts(section + "={" + strings.ReplaceAll(strings.Join(sets, ", "), "=", ": ") + "}") {
		return ""
	}
	return section + "." + strings.Join(sets, " "+section+".") + " " + effect
}

// scaledSetting returns KEY=VALUE with key's value multiplied by factor; floats are rounded to two
// significant digits. It returns "" if c has no such numeric key, or if the result would be 0.
func scaledSetting(c config.Config, key string, factor float64) (set string) {
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(name string, _ *kind.Key, v reflect.Value) {
		switch {
		case name != key || v.IsZero():
		case v.CanFloat():
			value, _ := strconv.ParseFloat(strconv.FormatFloat(factor*v.Float(), 'g', 2, 64), 64) // a formatted float always parses
			set = key + "=" + strconv.FormatFloat(value, 'f', -1, 64)
		case v.CanInt() && factor*float64(v.Int()) >= 1:
			set = fmt.Sprint(key, "=", int64(factor*float64(v.Int())))
		}
	})
	return set
}
