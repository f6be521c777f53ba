// Package advice chooses the settings that weir's messages propose. They depend on the config: a
// setting is proposed only if the config accepts it and does not have it already. Every function
// returns a sentence, or an empty text if no setting helps.
//
// TestAdviceHelps of package cli follows each sentence, and measures what it promises.
package advice

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"weir/aggregate"
	"weir/config"
	"weir/kind"
	"weir/outer"
	"weir/problem/program"
)

// After returns advice behind a separator, and nothing if there is none.
func After(separator, advice string) string {
	if advice == "" {
		return ""
	}
	return separator + advice
}

// SendLess is for updates that take long on their way.
func SendLess(c config.Config) string {
	const does = "sends less"
	if c.Compress.Lossless() {
		return offer(c, "compress.kind=topk", does)
	}
	return cmp.Or(offer(c, scaled(c, "compress.density", .25), does), offer(c, scaled(c, "compress.k", .25), does),
		offer(c, "compress.kind=topk", does))
}

// WorkMore is for transfers that smaller updates would not shorten.
func WorkMore(c config.Config) string {
	const does = "does more work for each transfer"
	if c.Local.Budget > 0 {
		return offer(c, fmt.Sprint("local.budget=", 2*time.Duration(c.Local.Budget)), does)
	}
	return offer(c, cmp.Or(scaled(c, "local.epochs", 2), scaled(c, "local.steps", 2), scaled(c, "local.steps_by_speed", 2)), does)
}

// SpareSlow is for a client whose rounds, of about so many steps, take longer than the others'.
func SpareSlow(c config.Config, steps int) string {
	if steps = cmp.Or(c.Local.Steps, steps); steps < 2 || c.Local.Budget > 0 || c.Local.StepsBySpeed > 0 {
		return ""
	}
	return offer(c, fmt.Sprint("local.steps_by_speed=", steps), "gives slow clients less to do")
}

// WaitLess is for a run that waits for a slow client: rounds go on without it, and under other
// policies it is spared.
func WaitLess(c config.Config, steps int) string {
	rounds, is := c.Aggregate.Policy.(aggregate.Quorate)
	if !is {
		return SpareSlow(c, steps)
	}
	share := aggregate.QuorumWithoutOne(c.InFlight())
	if own, _ := rounds.Enough(); own > 0 {
		all := float64(c.InFlight())
		awaited := math.Ceil(own*all - 1e-9)
		share = math.Floor(10*(awaited-1)/all) / 10
	}
	if share == 0 || c.InFlight() < 2 {
		return SpareSlow(c, steps)
	}
	return offer(c, fmt.Sprint("aggregate.quorum=", share), "goes on without the slowest clients")
}

// HearLate is for updates that come too late to count.
func HearLate(c config.Config) string {
	if rounds, is := c.Aggregate.Policy.(aggregate.Quorate); is {
		if share, _ := rounds.Enough(); share > 0 && share < 1 {
			return "aggregate.quorum=1 waits for them"
		}
		if c.Aggregate.Policy.Due(0) != aggregate.Never {
			return "a larger aggregate.deadline waits for them"
		}
	}
	if s := c.Staleness; s.Cutoff > 0 && (s.Max == 0 || s.Cutoff <= s.Max) {
		return "a larger staleness.cutoff lets them finish"
	}
	return "a larger staleness.max counts them"
}

// Remember is for late updates, too: with an update memory they count in later versions.
func Remember(c config.Config) string {
	return offer(c, "aggregate.memory=mean", "remembers all clients")
}

// Fresher is for updates that are too stale.
func Fresher(c config.Config) string {
	if c.InFlight() < 2 {
		return ""
	}
	return offer(c, fmt.Sprint("clients.concurrency=", c.InFlight()/2), "makes them newer")
}

// SelectAll is for a client that selection passes over.
func SelectAll(c config.Config) string { return offer(c, "selection.kind=random", "selects everybody") }

// Steady is for a run that diverges or falls. Plain averaging cannot be the cause, but it is the
// only rate that counts for certain where a program trains.
func Steady(c config.Config) string {
	var sets []string
	_, own := c.Problem.Config.(program.Config)
	for _, key := range []string{"local.lr", "outer.lr"} {
		set := scaled(c, key, .1)
		if (key == "local.lr" || own || c.Outer.Optimiser != outer.Default) && set != "" && c.Accepts(set) {
			sets = append(sets, set)
		}
	}
	if sets == nil {
		return ""
	}
	return "try shorter steps: " + strings.Join(sets, " ")
}

// offer returns a setting with what it does, if the config takes it.
func offer(c config.Config, set, does string) string {
	if set == "" || !c.Accepts(set) {
		return ""
	}
	return set + " " + does
}

// scaled returns the setting of a key to a multiple of its value, with two digits. It is empty if
// the config has no such number, or if the multiple is 0.
func scaled(c config.Config, key string, factor float64) (set string) {
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(name string, _ *kind.Key, v reflect.Value) {
		switch {
		case name != key || v.IsZero():
		case v.CanFloat():
			value, _ := strconv.ParseFloat(strconv.FormatFloat(factor*v.Float(), 'g', 2, 64), 64) // it was written as a number
			set = key + "=" + strconv.FormatFloat(value, 'f', -1, 64)
		case v.CanInt() && factor*float64(v.Int()) >= 1:
			set = fmt.Sprint(key, "=", int64(factor*float64(v.Int())))
		}
	})
	return set
}
