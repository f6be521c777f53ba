// Package advice names the settings behind a warning. It recommends no value, because a config alone
// tells neither the gain nor the price of a change: docs/choices.md#advice.
package advice

import (
	"fmt"
	"reflect"
	"strings"

	"weir/aggregate"
	"weir/config"
	"weir/kind"
	"weir/outer"
	"weir/problem/program"
)

// After returns separator followed by text, or "" if text is empty.
func After(separator, text string) string {
	if text == "" {
		return ""
	}
	return separator + text
}

// NameLateLimit names the key that makes updates late.
func NameLateLimit(c config.Config) string {
	if rounds, is := c.Aggregate.Policy.(aggregate.Quorate); is {
		if share, _ := rounds.Enough(); share > 0 && share < 1 {
			return "aggregate.quorum closes rounds without them"
		}
		if c.Aggregate.Policy.Due(0) != aggregate.Never {
			return "aggregate.deadline closes rounds without them"
		}
	}
	if s := c.Staleness; s.Cutoff > 0 && (s.Max == 0 || s.Cutoff <= s.Max) {
		return "they exceed staleness.cutoff"
	}
	return "they exceed staleness.max"
}

// NameSizeRemedy says what helps a client whose updates are refused as too large. No key loosens a prepared script's guard.
func NameSizeRemedy(c config.Config) string {
	if c.Problem.IsPrepared() && c.Aggregate.MaxNorm == (aggregate.NormBound{}) {
		return "check that machine's GPU and its copy of the data"
	}
	return "if the updates are legitimate, raise aggregate.max_norm (0 disables the limit)"
}

// NameStepSizes names what sets the length of the steps, for a run that diverges or gets worse. A trainer
// need not read local.lr. Plain averaging cannot be the cause.
func NameStepSizes(c config.Config) string {
	var names []string
	if _, isTrainer := c.Problem.Config.(program.Config); isTrainer {
		names = append(names, "the trainer's learning rate")
	} else if c.Uses("local.lr") {
		names = append(names, fmt.Sprintf("the learning rate (local.lr is %g%s)", c.Local.LR, After(", and ", c.Local.LRChanges)))
	}
	if c.Outer.Optimiser != outer.Default && c.Uses("outer.lr") {
		names = append(names, "outer.lr")
	}
	if c.Combines() {
		names = append(names, "the aggregation function")
	} else if _, isUnbiased := c.Aggregate.Weights.(aggregate.Unbiased); isUnbiased && !aggregate.Rounds(c.Aggregate.Policy) {
		names = append(names, "the weights of slow clients in updates.csv")
	}
	return After("check ", strings.Join(names, " and "))
}

// NameSimulatedStepSizes is NameStepSizes for a simulation, which by default lacks the norm bound of a cluster.
func NameSimulatedStepSizes(c config.Config) string {
	if c.BoundsSimulation() {
		return NameStepSizes(c)
	}
	return strings.TrimPrefix(NameStepSizes(c)+"; to refuse a faulty client's large updates, as a cluster would: aggregate.max_norm="+
		kind.Text(reflect.ValueOf(c.Aggregate.MaxNorm)), "; ")
}
