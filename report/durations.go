package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"weir/record"
	"weir/report/chart"
)

const (
	// maxDurationGroups is the number of groups of rounds: quartiles, unless durations are tied.
	maxDurationGroups = 4
	// minDurationRatio is the ratio of the longest round to the shortest below which there is nothing to compare.
	minDurationRatio = 1.5
)

// durationGroup sums the rounds within a range of training times.
type durationGroup struct {
	shortest, longest float64 // seconds
	rounds, dropped   uint64  // dropped rounds arrived, and are in no version
	staleness         float64
	samples           float64
	committedSamples  float64
	weight            float64
}

func (g *durationGroup) addRound(u record.UpdateRow) {
	if g.longest = roundDuration(u); g.rounds == 0 {
		g.shortest = g.longest
	}
	g.rounds++
	g.staleness += float64(u.Staleness)
	g.samples += float64(u.Samples)
	if u.Version == 0 {
		g.dropped++
		return
	}
	g.committedSamples += float64(u.Samples)
	g.weight += u.Weight
}

func (g *durationGroup) formatRange() string {
	from, to := chart.Time(g.shortest), chart.Time(g.longest)
	if from == to {
		return to
	}
	return from + " to " + to
}

// roundDuration returns a round's training time. It is rounded to microseconds, because equal
// durations differ in their last bits as differences of timestamps.
func roundDuration(u record.UpdateRow) float64 { return math.Round(u.TrainingSeconds()*1e6) / 1e6 }

// groupByDuration groups rounds into quartiles of their duration, and also returns the total. Rounds of equal
// duration stay together. Duplicates are left out, and so are updates that still waited for their version.
func groupByDuration(updates []record.UpdateRow) (groups []durationGroup, total durationGroup) {
	updates = slices.DeleteFunc(slices.Clone(updates), func(u record.UpdateRow) bool {
		return u.Verdict == "duplicate" || u.Verdict == "admitted" && u.Version == 0 || !(roundDuration(u) > 0)
	})
	slices.SortStableFunc(updates, func(a, b record.UpdateRow) int { return cmp.Compare(roundDuration(a), roundDuration(b)) })
	lastQuartile := -1
	for begin, end := 0, 0; begin < len(updates); begin = end {
		for end < len(updates) && roundDuration(updates[end]) == roundDuration(updates[begin]) {
			end++
		}
		// Tied rounds belong to the quartile of their middle rank.
		if quartile := (begin + end - 1) * maxDurationGroups / (2 * len(updates)); quartile != lastQuartile {
			groups, lastQuartile = append(groups, durationGroup{}), quartile
		}
		for _, u := range updates[begin:end] {
			groups[len(groups)-1].addRound(u)
			total.addRound(u)
		}
	}
	return groups, total
}

// durationSection shows whether long rounds arrive staler than short ones, or are dropped.
func durationSection(l loadedRun) section {
	groups, total := groupByDuration(l.Updates)
	if len(groups) < 2 || total.longest < minDurationRatio*total.shortest || total.committedSamples == 0 || !(total.weight > 0) ||
		l.Summary.Privacy.HidesUpdates() || l.isWaterFillingGame() {
		return section{}
	}
	bars := chart.BarChart{
		Label: "shares of the samples by round duration", Unit: chart.Share,
		Names: []string{"share of the work", "share of training"}, Colors: []int{7, 0},
	}
	table := &htmlTable{Head: []string{"duration", "rounds", "dropped", "mean staleness", "work", "training", "aggregation weight"}}
	for _, g := range groups {
		work, training := g.samples/total.samples, g.committedSamples/total.committedSamples
		bars.Groups, bars.Values = append(bars.Groups, "≤ "+chart.Time(g.longest)), append(bars.Values, []float64{work, training})
		table.Rows = append(table.Rows, []cell{
			{Text: g.formatRange()},
			{Text: chart.Count(g.rounds)},
			{Text: formatShare(g.dropped, g.rounds)},
			{Text: chart.Number(g.staleness / float64(g.rounds))},
			{Text: chart.Percent(work)},
			{Text: chart.Percent(training)},
			{Text: chart.Percent(g.weight / total.weight)},
		})
	}
	return section{
		ID: "durations", Title: "Training by round duration", Note: l.describeDurationCoverage(),
		Panels: []panel{{
			Title: "Rounds grouped by training time", Wide: true, Chart: bars.SVG(), Grid: table,
			Legend: []legendEntry{
				{"work: share of all samples processed", "", 7},
				{"training: share of the samples in committed updates", "", 0},
			},
		}},
	}
}

// describeDurationCoverage explains the section, and names the rounds that the section cannot count.
func (l loadedRun) describeDurationCoverage() string {
	note := "Long rounds arrive staler than short ones, and a quorum, a deadline or a staleness limit drops them first."
	if n := l.Summary.Updates.Cancelled; n > 0 {
		cause := "staleness.cutoff"
		if IsPrepared(l.Loaded) {
			cause = "a script's restart"
		}
		note += fmt.Sprintf(" Not counted: %s that %s cancelled.", plural(n, "round"), cause)
	}
	if len(l.Updates) == record.KeptUpdates {
		note += fmt.Sprintf(" Only the first %s are counted.", plural(record.KeptUpdates, "update"))
	}
	return note
}
