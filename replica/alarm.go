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
	"weir/internal/words"
	"weir/ledger"
	"weir/problem"
	"weir/record"
)

// divergenceFactor detects divergence: a run has diverged when its loss exceeds divergenceFactor
// times max(1, best loss so far).
const divergenceFactor = 1e6

// Diverged describes the metric of the newest evaluation that shows divergence, or returns "" if
// there is none.
func (j *Journal) Diverged() string {
	for _, m := range j.Latest {
		switch {
		case math.IsNaN(m.Value) || math.IsInf(m.Value, 0):
			return m.Name + " is not a number"
		case m.Name == "loss" && m.Value > divergenceFactor*max(1, j.Metrics[m.Name].Best):
			return fmt.Sprintf("loss is %.3g", m.Value)
		}
	}
	return ""
}

// The weights of a version should sum to 1 on average, before FedAsync's alpha; staleness discounts
// reduce the sum. A warning is issued when the exponential moving average of the sum, over about
// weightSumEMASpan versions, leaves the range from minWeightSum to maxWeightSum.
const (
	weightSumEMASpan = 20
	maxWeightSum     = 2.5
	minWeightSum     = 0.05
)

// Balance monitors the sum of the aggregation weights per version, to warn if it drifts from 1.
type Balance struct {
	Expected float64 // the expected sum; 0 disables the check (weights are normalised, or clients own blocks)
	Mean     float64 // exponential moving average of sum/Expected
	Warned   bool
}

func newBalance(c config.Config) Balance {
	if _, measured := c.Aggregate.Weights.(aggregate.ByParticipation); !measured {
		return Balance{}
	}
	return Balance{Expected: aggregate.Gain(c.Aggregate.Policy), Mean: 1}
}

// addCommit updates the moving average. It returns a warning the first time the average is far from
// 1.
func (b *Balance) addCommit(c *ledger.Commit) string {
	if b.Expected == 0 {
		return ""
	}
	sum := 0.0
	for _, e := range c.Updates {
		sum += c.Weight(e) / b.Expected
	}
	b.Mean += (sum - b.Mean) / weightSumEMASpan
	if b.Warned || b.Mean < maxWeightSum && b.Mean > minWeightSum {
		return ""
	}
	b.Warned = true
	direction := "large"
	if b.Mean < 1 {
		direction = "small"
	}
	return fmt.Sprintf("by version %d the aggregation weights sum to %.2g on average instead of 1, so server steps are too %s; with aggregate.weights=share they always sum to 1",
		c.Version, b.Mean, direction)
}

// A client is underrepresented if most of its updates, and at least minDroppedUpdatesForWarning,
// were dropped. A warning lists at most maxClientsListedInWarning clients.
const (
	minDroppedUpdatesForWarning = 3
	maxClientsListedInWarning   = 5
)

// oversizedUpdatesWarningFormat and lateUpdatesWarningFormat explain why updates were dropped, for
// underrepresentedWarning.
const oversizedUpdatesWarningFormat = "were refused as too large, and %d committed; if the updates are legitimate, raise aggregate.max_norm (0 disables the limit)"

func lateUpdatesWarningFormat(c config.Config) string {
	return "arrived too late, and %d committed; " + advice.NameLateLimit(c)
}

// underrepresentedWarning returns a warning that lists the underrepresented clients, or "" if there
// are none. The slices are indexed by client: dropped and committed count updates, and shares holds
// the fractions of the data. reasonFormat says why the updates were dropped.
func underrepresentedWarning(dropped, committed []uint64, shares []float64, reasonFormat string) string {
	var names []string
	var share float64
	var totalDropped, totalCommitted uint64
	for i, n := range dropped {
		if n < minDroppedUpdatesForWarning || n <= committed[i] {
			continue
		}
		names = append(names, strconv.Itoa(i))
		share += shares[i]
		totalDropped += n
		totalCommitted += committed[i]
	}
	who, verb := "client ", "contributes"
	if len(names) > 1 {
		who, verb = "clients ", "contribute"
	}
	if more := len(names) - maxClientsListedInWarning; more > 0 {
		names = append(names[:maxClientsListedInWarning], fmt.Sprintf("%d more", more))
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("%s%s, with %.2g%% of the data, barely %s to the model: %d updates "+reasonFormat,
		who, strings.Join(names, ", "), 100*share, verb, totalDropped, totalCommitted)
}

// refusalsWarning returns a warning if the norm bound has refused any update. refused is indexed by
// client.
func refusalsWarning(refused []uint64) string {
	var clients []uint32
	total := 0
	for i, n := range refused {
		if total += int(n); n > 0 {
			clients = append(clients, uint32(i))
		}
	}
	if total == 0 {
		return ""
	}
	return fmt.Sprintf("the norm bound refused %s of %s as too large; if the updates are legitimate, raise aggregate.max_norm "+
		"(0 disables the limit)", words.Count(total, "update"), listClients(clients))
}

// listClients names at most maxClientsListedInWarning clients, and counts the rest.
func listClients(clients []uint32) string {
	var names []string
	for _, id := range clients[:min(len(clients), maxClientsListedInWarning)] {
		names = append(names, strconv.Itoa(int(id)))
	}
	if more := len(clients) - maxClientsListedInWarning; more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	if len(clients) == 1 {
		return "client " + names[0]
	}
	return "clients " + strings.Join(names, ", ")
}

// A run names the forgotten clients of at most maxForgottenClientWarnings resets of its update
// memory.
const (
	maxForgottenClientWarnings   = 5
	forgottenClientWarningPrefix = "the update memory forgot "
)

func countWarnings(all []string, prefix string) (count int) {
	for _, warning := range all {
		if strings.HasPrefix(warning, prefix) {
			count++
		}
	}
	return count
}

// forgottenClientsWarning returns a warning if the update memory has forgotten clients at a version.
func forgottenClientsWarning(forgotten []uint32, version uint64, earlier []string) string {
	if len(forgotten) == 0 || countWarnings(earlier, forgottenClientWarningPrefix) >= maxForgottenClientWarnings {
		return ""
	}
	return fmt.Sprintf(forgottenClientWarningPrefix+"%s at version %d, after a long time without an update: "+
		"a client's data counts again when it returns", listClients(forgotten), version)
}

// A loss has risen if both its final value and its recent mean exceed its best value
// lossIncreaseWarningRatio times. Below minLossForIncreaseWarning such a factor is noise around 0.
const (
	lossIncreaseWarningRatio  = 5
	minLossForIncreaseWarning = 0.01
)

// lossIncreaseWarning returns a warning if a metric that should fall has risen far above its best.
func lossIncreaseWarning(s *record.Summary, c config.Config) string {
	for _, name := range slices.Sorted(maps.Keys(s.Metrics)) {
		m := s.Metrics[name]
		if !m.Larger && !m.Neutral && !problem.Proves(name) && m.Evaluations >= minEvaluationsForAccuracyCheck && m.Best > 0 &&
			min(m.Final, m.Last10Mean) > max(lossIncreaseWarningRatio*m.Best, minLossForIncreaseWarning) {
			return fmt.Sprintf("%s has risen to %.3g from its best of %.3g at version %d%s", name, m.Final, m.Best, m.AtBestVersion,
				advice.After("; ", advice.NameStepSizes(c)))
		}
	}
	return ""
}

// largeDownloadsWarning returns a warning if compress.down.kind has saved less than half of the bytes.
func largeDownloadsWarning(b record.ByteCounts, c config.Config) string {
	if c.Compress.Versions().Lossless() || c.Compress.Down.Format.RoundsVersions() || b.Down <= b.DownUncompressed/2 {
		return ""
	}
	return fmt.Sprintf("compress.down left downloads at %.0f%% of their size, since new clients and those that missed many versions "+
		"get the whole model, as compress.down.format encodes it", 100*float64(b.Down)/float64(b.DownUncompressed))
}

// zeroUpdatesWarning returns a warning if no committed update has changed a trainable parameter.
func zeroUpdatesWarning(zero, committed uint64, p *problem.Description) string {
	if zero == 0 || zero < committed || p == nil || p.Dim == p.Means() {
		return ""
	}
	return fmt.Sprintf("all %d updates were zero, so the saved model is the initial one: "+
		"check that the trainer trains the model that weir gives it, not a copy, with a learning rate above 0", zero)
}

// Accuracy is checked only after minEvaluationsForAccuracyCheck evaluations. It has collapsed if
// its final value is below accuracyCollapseRatio times its best value.
const (
	minEvaluationsForAccuracyCheck = 3
	accuracyCollapseRatio          = 0.75
)

// noProgressWarning returns a warning if accuracy never improved on the initial model, or has
// collapsed. Too high a learning rate can cause both without producing NaN or Inf.
func noProgressWarning(s *record.Summary, c config.Config) string {
	for _, name := range problem.Accuracies() {
		switch m := s.Metrics[name]; {
		case m.Evaluations < minEvaluationsForAccuracyCheck:
		case m.AtBestVersion == 0:
			return fmt.Sprintf("%s never improved on the initial model's %.3g: check the data%s", name, m.Best,
				advice.After(", or ", advice.NameStepSizes(c)))
		case m.Final < accuracyCollapseRatio*m.Best:
			return fmt.Sprintf("%s has fallen to %.3g from its best of %.3g at version %d%s", name, m.Final, m.Best, m.AtBestVersion,
				advice.After("; ", advice.NameStepSizes(c)))
		}
	}
	return ""
}

// missingMetricsWarning returns a warning that lists the declared metrics that no evaluation
// reported, or "" if there are none.
func missingMetricsWarning(j *Journal, p *problem.Description, evaluatedBy string) string {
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
	case evaluatedBy == "clients" && len(names) == len(p.Measures):
		return "no metrics were computed, because no client has validation data: make validate return its metrics and its sample count"
	}
	return "no evaluation reported these declared metrics: " + strings.Join(names, ", ")
}

// failedRoundsWarning returns a warning that lists the clients with failed rounds, or "" if there
// are none. The client with the most failures comes first, with its last error.
func failedRoundsWarning(failed map[uint32]Failing, committed []uint64) string {
	if len(failed) == 0 {
		return ""
	}
	ids := slices.SortedFunc(maps.Keys(failed), func(a, b uint32) int {
		return cmp.Or(cmp.Compare(failed[b].Rounds, failed[a].Rounds), cmp.Compare(a, b))
	})
	worst := failed[ids[0]]
	text := fmt.Sprintf("client %d failed in %d rounds (%d of its updates were committed): %s", ids[0], worst.Rounds,
		committed[ids[0]], worst.Why)
	if worst.Rounds == 1 {
		text = strings.Replace(text, "1 rounds", "1 round", 1)
	}
	if len(ids) == 1 {
		return text
	}
	var others []string
	for _, id := range ids[1:min(len(ids), maxClientsListedInWarning)] {
		others = append(others, strconv.Itoa(int(id)))
	}
	if more := len(ids) - maxClientsListedInWarning; more > 0 {
		others = append(others, fmt.Sprintf("%d more", more))
	}
	return text + "; other clients with failed rounds: " + strings.Join(others, ", ")
}
