package replica

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/aggregate"
	"weir/config"
	"weir/config/advice"
	"weir/ledger"
	"weir/problem"
	"weir/record"
)

// runaway limits the loss. A run counts as diverged when its loss exceeds the best loss so far, or
// 1 if that is more, by this factor.
const runaway = 1e6

// Diverged describes the metric by which the newest evaluation has diverged. It is empty if none
// has.
func (j *Journal) Diverged() string {
	for _, m := range j.Latest {
		switch {
		case math.IsNaN(m.Value) || math.IsInf(m.Value, 0):
			return m.Name + " is not a number"
		case m.Name == "loss" && m.Value > runaway*max(1, j.Metrics[m.Name].Best):
			return fmt.Sprintf("loss is %.3g", m.Value)
		}
	}
	return ""
}

// Before fedasync's alpha the weights of a version sum to 1 on average; discounts make the sum
// smaller. A moving mean over balanceMemory versions beyond these factors causes a warning.
const (
	balanceMemory = 20
	tooLong       = 2.5
	tooShort      = 0.05
)

// Balance tracks the sum of the updates' weights.
type Balance struct {
	Expected float64 // 0: the sum says nothing, since it is normalised or clients own blocks
	Mean     float64 // of sum/Expected over the newest versions
	Warned   bool
}

func newBalance(c config.Config) Balance {
	if _, measured := c.Aggregate.Weights.(aggregate.ByParticipation); !measured {
		return Balance{}
	}
	return Balance{Expected: aggregate.Gain(c.Aggregate.Policy), Mean: 1}
}

// weigh adds a version. It returns a warning the first time that the sum is far from 1.
func (b *Balance) weigh(c *ledger.Commit) string {
	if b.Expected == 0 {
		return ""
	}
	sum := 0.0
	for _, e := range c.Updates {
		sum += c.Weight(e) / b.Expected
	}
	b.Mean += (sum - b.Mean) / balanceMemory
	if b.Warned || b.Mean < tooLong && b.Mean > tooShort {
		return ""
	}
	b.Warned = true
	steps := "longer"
	if b.Mean < 1 {
		steps = "shorter"
	}
	return fmt.Sprintf("by version %d the weights of a version sum to %.2g on average, not to 1, and steps are %s than they should be; with aggregate.weights=share they always sum to 1",
		c.Version, b.Mean, steps)
}

// A client is unheard if most of its updates did not count, and at least fewUnheard.
const (
	fewUnheard = 3
	mostNamed  = 5
)

// tooLarge is why updates were refused for their norm, and late why others had no weight.
const tooLarge = "were refused as too large, and %d committed; if they are sound, raise aggregate.max_norm (0 is no bound)"

func late(c config.Config) string {
	return "came too late, and %d committed; " + advice.HearLate(c) + advice.After(", or ", advice.Remember(c))
}

// unheard returns a warning that names such clients, empty if there are none. By client, lost and
// committed count updates, and shares are those of the data. Why says what became of the lost ones.
func unheard(lost, committed []uint64, shares []float64, why string) string {
	var names []string
	var share float64
	var sum, counted uint64
	for i, n := range lost {
		if n < fewUnheard || n <= committed[i] {
			continue
		}
		names = append(names, strconv.Itoa(i))
		share += shares[i]
		sum += n
		counted += committed[i]
	}
	who, verb := "client ", "counts"
	if len(names) > 1 {
		who, verb = "clients ", "count"
	}
	if more := len(names) - mostNamed; more > 0 {
		names = append(names[:mostNamed], fmt.Sprintf("%d more", more))
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("%s%s, with %.2g%% of the data, hardly %s: %d updates "+why,
		who, strings.Join(names, ", "), 100*share, verb, sum, counted)
}

// allZero returns a warning if no committed update has changed a trained parameter.
func allZero(zero, committed uint64, p *problem.Description) string {
	if zero == 0 || zero < committed || p == nil || p.Dim == p.Means() {
		return ""
	}
	return fmt.Sprintf("all %d updates were zero, so the saved model is the initial one: "+
		"check that the trainer trains the model that weir gives it, not a copy, with a learning rate above 0", zero)
}

// An accuracy is judged after so many evaluations. It has fallen if it ends below this part of its
// best.
const (
	fewEvaluations = 3
	fallen         = 0.75
)

// unlearnt returns a warning if the run has ended with a model that has learnt nothing, or has lost
// what it had learnt. Too long steps do that without a number that is not finite.
func unlearnt(s *record.Summary, c config.Config) string {
	for _, name := range problem.Accuracies() {
		switch m := s.Metrics[name]; {
		case m.Evaluations < fewEvaluations:
		case m.AtBestVersion == 0:
			return fmt.Sprintf("no version has a better %s than the initial model, %.3g: look at the data%s", name, m.Best,
				advice.After(", or ", advice.Steady(c)))
		case m.Final < fallen*m.Best:
			return fmt.Sprintf("%s has fallen to %.3g, and was %.3g at version %d%s", name, m.Final, m.Best, m.AtBestVersion,
				advice.After("; ", advice.Steady(c)))
		}
	}
	return ""
}

// unmeasured returns a warning that names the metrics without any figure, empty if there are none.
func unmeasured(j *Journal, p *problem.Description, by string) string {
	if p == nil || j.Latest == nil {
		return ""
	}
	var names []string
	for _, m := range p.Measures {
		if j.Metrics[m.Name] == nil {
			names = append(names, m.Name)
		}
	}
	switch {
	case len(names) == 0:
		return ""
	case by == "clients" && len(names) == len(p.Measures):
		return "nothing was measured, since no client holds out data: let validate return its metrics and the number of their samples"
	}
	return "no evaluation has measured " + strings.Join(names, ", ")
}

// failing returns a warning that names the clients whose rounds have failed, empty if none has. The
// client with the most of them comes first, with the reason.
func failing(failed map[uint32]Failing, committed []uint64) string {
	if len(failed) == 0 {
		return ""
	}
	ids := slices.SortedFunc(maps.Keys(failed), func(a, b uint32) int {
		return cmp.Or(cmp.Compare(failed[b].Rounds, failed[a].Rounds), cmp.Compare(a, b))
	})
	worst := failed[ids[0]]
	text := fmt.Sprintf("client %d failed in %d rounds, and %d of its updates counted: %s", ids[0], worst.Rounds,
		committed[ids[0]], worst.Why)
	if worst.Rounds == 1 {
		text = strings.Replace(text, "1 rounds", "1 round", 1)
	}
	if len(ids) == 1 {
		return text
	}
	var others []string
	for _, id := range ids[1:min(len(ids), mostNamed)] {
		others = append(others, strconv.Itoa(int(id)))
	}
	if more := len(ids) - mostNamed; more > 0 {
		others = append(others, fmt.Sprintf("%d more", more))
	}
	return text + "; rounds of others failed too: " + strings.Join(others, ", ")
}
