package report

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"weir/internal/ending"
	"weir/problem"
	"weir/report/chart"
)

// comparisonPage builds the page that compares several runs.
func comparisonPage(runs []loadedRun, c Comparison) page {
	var folders []string
	for _, l := range runs {
		folders = append(folders, l.Dir)
	}
	title := fmt.Sprintf("Comparison of %d runs", len(runs))
	if len(c.Pools) < len(runs) {
		title = fmt.Sprintf("%s, %d runs", plural(uint64(len(c.Pools)), "config"), len(runs))
	}
	return page{
		Kicker: "weir · comparison",
		Title:  title,
		Alert:  failureAlert(c),
		Lede:   append(summariseComparison(runs, c), describeData(runs)...),
		Sections: nonEmptySections(
			overlaidCurvesSection(runs, c),
			resultsSection(c),
			comparedMethodsSection(c),
			criticalPathComparison(c),
			biasComparison(runs, c),
			section{ID: "statistics", Title: "All statistics", Panels: []panel{{Grid: c.fitResultTable(true), Wide: true}}}.foldAway(),
			configDiffSection(runs, c).foldAway(),
		),
		Source: strings.Join(folders, ", "), HasNavigation: true,
	}
}

// failureAlert returns a banner that lists the runs that did not end normally, or nil.
func failureAlert(c Comparison) *alert {
	var names []string
	for _, r := range c.Runs {
		if trouble := r.DescribeFailure(); trouble != "" {
			names = append(names, trouble)
		}
	}
	if names == nil {
		return nil
	}
	return &alert{"Some runs did not end normally.", strings.Join(names, "; ") + "."}
}

// DescribeFailure describes how a run failed, or returns "" if it ended normally.
func (r ComparedRun) DescribeFailure() string {
	words := map[string]string{
		ending.Diverged: "diverged", ending.Interrupt: "was interrupted",
		ending.Killed: "is not complete: its record ends", ending.Error: "failed",
	}
	word, bad := words[r.StoppedBy]
	switch {
	case !bad && r.Unsettled != "":
		return r.Label + " " + r.Unsettled
	case !bad:
		return ""
	}
	return fmt.Sprintf("%s %s after version %s", r.Label, word, chart.Count(r.Versions))
}

// haveSameProblem reports whether all runs solve the same problem.
func haveSameProblem(runs []loadedRun) bool {
	task := func(l loadedRun) string {
		return l.Setting("problem.kind") + l.Setting("problem.dataset") + l.Setting("problem.file")
	}
	return !slices.ContainsFunc(runs, func(l loadedRun) bool { return task(l) != task(runs[0]) })
}

// summariseComparison returns the sentences that summarise the comparison at the top of the page.
func summariseComparison(runs []loadedRun, c Comparison) []string {
	if !haveSameProblem(runs) {
		return []string{"The runs solve different problems, so they are not ranked."}
	}
	if c.Target != nil && c.describeRarelyEvaluatedRuns() == "" {
		lede := describeFastestConfig(c, c.clock)
		if l := c.computeLeadByTime(); l != nil && l.describeDoubt() != "" && !c.allWaterFillingGames {
			lede = slices.Insert(lede, 0, c.describeLead(l))
		}
		return append(lede, slices.DeleteFunc(c.Caveats(), func(text string) bool { return text == lede[0] })...)
	}
	if c.describeLeadOverRunnerUp() != "" { // the verdict is the first caveat
		return c.Caveats()
	}
	larger := runs[0].Summary.LargerIsBetter(c.Metric)
	best := c.groupsWithLowestValue(func(p Pool) float64 {
		if larger {
			return -p.rankingValue(c.rankingKey())
		}
		return p.rankingValue(c.rankingKey())
	})
	if best == nil {
		return nil
	}
	p := c.Pools[best[0]]
	costs := ""
	if uploaded := p.Figures["bytes_up"]; uploaded.N > 0 { // client-level privacy withholds it
		costs = describeTraffic(nil, ", with ", uint64(uploaded.Mean), uint64(p.Figures["bytes_down"].Mean)) +
			c.biasPhrase(best[0], ", and bias ")
	}
	result := metricLabel(c.Metric) + " " + p.Figures[c.rankingKey()].String()
	if !c.allWaterFillingGames {
		result = "a tail mean of " + formatColumn([]Estimate{p.Figures[c.rankingKey()]}, 4)[0] + " in " + metricLabel(c.Metric)
	}
	lede := []string{fmt.Sprintf("%s is best: %s%s.", p.Label, result, costs)}
	if !c.allWaterFillingGames { // no test has compared it with another config
		lede = []string{fmt.Sprintf("%s has %s%s.", p.Label, result, costs)}
	}
	if len(best) > 1 {
		lede = []string{fmt.Sprintf("%s are equally good: %s.", c.joinLabels(best), result)}
	}
	return append(lede, c.Caveats()...)
}

// joinLabels joins the labels of the given pools: "a, b and c".
func (c Comparison) joinLabels(pools []int) string {
	var names []string
	for _, i := range pools {
		names = append(names, c.Pools[i].Label)
	}
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// describeEquilibria returns a sentence if converged games reached different sum rates, and
// otherwise "".
func (c Comparison) describeEquilibria() string {
	lowest, highest := math.Inf(1), math.Inf(-1)
	for _, r := range c.Runs {
		if rate, measured := r.Metrics["sum_rate"]; measured && r.Metrics["residual"].Final <= problem.Settled {
			lowest, highest = math.Min(lowest, rate.Final), math.Max(highest, rate.Final)
		}
	}
	if !c.allWaterFillingGames || !c.sameProblem || !(highest > 1.001*lowest) {
		return ""
	}
	return fmt.Sprintf("The runs reached different equilibria, with sum rates from %s to %s.", chart.Number(lowest), chart.Number(highest))
}

// biasPhrase returns intro followed by the bias of a pool, or "" if it has none, as games do not.
func (c Comparison) biasPhrase(pool int, intro string) string {
	bias := c.findShownFigure(c.Pools[pool], "bias").Mean
	if c.allWaterFillingGames || math.IsNaN(bias) {
		return ""
	}
	return intro + formatBias(bias)
}

// describeFastestConfig returns sentences on which config reached the target first, and with what
// bias.
func describeFastestConfig(c Comparison, clock string) []string {
	goal := metricLabel(c.Target.Metric) + " " + chart.Number(c.Target.Value)
	mostly := func(p Pool, figure string) bool { return 2*p.Figures[figure].N > len(p.Runs) }
	reached := func(p Pool) bool { return mostly(p, "seconds_to_target") }
	among := func(of string) func(Pool) float64 {
		return func(p Pool) float64 {
			if !reached(p) {
				return math.NaN()
			}
			return p.Figures[of].Mean
		}
	}
	fastest := c.groupsWithLowestValue(among("seconds_to_target"))
	if fastest == nil {
		return []string{fmt.Sprintf("No config reached %s%s in most of its runs.", goal, c.Target.averagingPhrase())}
	}
	after := func(i int) string {
		text := "after " + chart.Time(c.Pools[i].Figures["seconds_to_target"].Mean) + qualifyTime(clock)
		if i > 0 && mostly(c.Pools[i], "speedup") {
			text += fmt.Sprintf(": %s times faster than %s", chart.Number(c.Pools[i].Figures["speedup"].Mean), c.Pools[0].Label)
		}
		if in := c.Pools[i].Figures["seconds_to_target"]; in.N < in.Of {
			text += fmt.Sprintf(" (in %d of %d runs)", in.N, in.Of)
		}
		return text
	}
	lede := []string{fmt.Sprintf("%s reached %s first, %s%s.", c.joinLabels(fastest), goal, after(fastest[0]),
		c.biasPhrase(fastest[0], ", with bias "))}
	if len(fastest) > 1 {
		lede = []string{fmt.Sprintf("%s reached %s at the same time, %s.", c.joinLabels(fastest), goal, after(fastest[0]))}
	}
	if fair := c.groupsWithLowestValue(among("bias")); fair != nil && !slices.Contains(fastest, fair[0]) && !c.allWaterFillingGames {
		lede = append(lede, fmt.Sprintf("The least biased config that reached it is %s%s, %s.", c.Pools[fair[0]].Label,
			c.biasPhrase(fair[0], ", with bias "), after(fair[0])))
	}
	var never []string
	for _, p := range c.Pools {
		if !reached(p) {
			never = append(never, p.Label)
		}
	}
	if never != nil {
		lede = append(lede, "These configs missed the target in at least half of their runs: "+strings.Join(never, ", ")+".")
	}
	return lede
}

// Caveats returns the caveats that a reader needs in order to interpret the comparison.
func (c Comparison) Caveats() (all []string) {
	for _, text := range []string{
		c.describeLeadOverRunnerUp(), c.describeRarelyEvaluatedRuns(), c.describeEquilibria(), c.describeMixedSemantics(),
		c.describePrivacyOfRuns(),
	} {
		if text != "" {
			all = append(all, text)
		}
	}
	if c.hasFixedRoundTimes {
		all = append(all, "A round took the same time whatever its work: set clients.speed.samples to make more local work take longer.")
	}
	return all
}

// describeMixedSemantics warns if the runs use different semantics versions, and otherwise returns
// "".
func (c Comparison) describeMixedSemantics() string {
	if len(c.semanticsVersions) < 2 {
		return ""
	}
	numbers := make([]string, len(c.semanticsVersions))
	for i, rules := range c.semanticsVersions {
		numbers[i] = fmt.Sprint(rules)
	}
	return "These runs were started by different releases, with rules versions " + strings.Join(numbers, " and ") +
		": equal settings may give different results (docs/compatibility.md)."
}

// describeRarelyEvaluatedRuns names the configs with too few evaluations to tell when they reached
// the target. It returns "" if all had enough.
func (c Comparison) describeRarelyEvaluatedRuns() string {
	var names []string
	for _, p := range c.Pools {
		if c.Runs[p.Runs[0]].Coarse {
			names = append(names, p.Label)
		}
	}
	if names == nil {
		return ""
	}
	return "Too few evaluations to time " + strings.Join(names, ", ") + ": set evaluate.every to 1, or to a short time."
}

// groupsWithLowestValue returns the indices of the pools with the lowest value, or nil if all
// values are NaN.
func (c Comparison) groupsWithLowestValue(value func(Pool) float64) (first []int) {
	lowest := math.NaN()
	for i, p := range c.Pools {
		switch v := value(p); {
		// Means of equal values may round differently.
		case v == lowest || math.Abs(v-lowest) <= 1e-12*math.Min(math.Abs(v), math.Abs(lowest)):
			first = append(first, i)
		case !math.IsNaN(v) && !(v > lowest):
			first, lowest = []int{i}, v
		}
	}
	return first
}

const biasExplanation = "Bias is the total variation distance between the clients' shares of the model and of the data: 0 is unbiased, 1 the worst."

// missingValueText is shown in place of a missing value.
const missingValueText = "–"

// percentOf returns the length of a bar in percent of whole, or 0 for a missing value.
func percentOf(v, whole float64) int {
	if !(v > 0) {
		return 0
	}
	return int(math.Round(100 * math.Min(1, v/whole)))
}

// resultsSection shows the table of results for all configs.
func resultsSection(c Comparison) section {
	var notes []string
	if len(c.Pools) < len(c.Runs) {
		notes = append(notes, "Means over the seeds, ± the standard error.")
	}
	if c.Target != nil {
		if mean := c.Target.averagingPhrase(); mean != "" {
			notes = append(notes, fmt.Sprintf("A run reaches the target%s.", mean))
		}
		notes = append(notes, fmt.Sprintf("Speeds are relative to %s.", c.Pools[0].Label))
	}
	if !c.allWaterFillingGames {
		notes = append(notes, "The tail mean is the mean of a run's curve over "+c.Tail.describe(c.clock)+".", biasExplanation)
	}
	return section{
		ID: "runs", Title: "Results", Panels: []panel{{Grid: c.fitResultTable(false), Wide: true, Notes: c.Notes()}},
		Note: strings.Join(notes, " "),
	}
}

// fitResultTable returns resultTable, transposed if it would otherwise be wider than the page.
func (c Comparison) fitResultTable(isFull bool) *htmlTable {
	g := c.resultTable(isFull)
	if len(c.Pools) < len(g.Head)/2 {
		return g.transposed()
	}
	return g
}

// comparedMethodsSection lists the methods of each config.
func comparedMethodsSection(c Comparison) section {
	p := panel{Wide: true}
	for _, pool := range c.Pools {
		if pool.Methods != "" {
			p.Items = append(p.Items, listItem{Name: pool.Label, Text: pool.Methods})
		}
	}
	return section{ID: "methods", Title: "Methods", Panels: []panel{p}, IsFolded: len(c.Pools) > maxDistinctSeries}
}

// biasComparison compares the configs by each speed class's share of the model. The section is
// empty unless all runs have the same classes.
func biasComparison(runs []loadedRun, c Comparison) section {
	bars := chart.BarChart{
		Label: "each class's share of the models", Unit: chart.Share, Names: []string{"share of the data"}, Colors: []int{7},
	}
	marks := []legendEntry{{"share of the data: the target", "", 7}}
	for i, p := range c.Pools {
		bars.Names, bars.Colors = append(bars.Names, p.Label), append(bars.Colors, i)
		marks = append(marks, legendEntry{p.Label, "", i})
	}
	first := runs[0].Summary.Bias.Classes
	if len(first) < 2 || len(c.Pools) > 6 || slices.ContainsFunc(runs, func(l loadedRun) bool { return !HasBias(l.Loaded) }) {
		return section{}
	}
	for k, class := range first {
		values := []float64{class.Target}
		for _, p := range c.Pools {
			mean := 0.0
			for _, i := range p.Runs {
				own := runs[i].Summary.Bias.Classes
				if len(own) != len(first) || own[k].Name != class.Name || math.Abs(own[k].Target-class.Target) > 1e-9 {
					return section{}
				}
				mean += own[k].Share / float64(len(p.Runs))
			}
			values = append(values, mean)
		}
		bars.Groups, bars.Values = append(bars.Groups, class.Name), append(bars.Values, values)
	}
	return section{
		ID: "fairness", Title: "Aggregation bias",
		Note:   "Clients are grouped by speed. The bars compare each group's share of the model with its share of the data.",
		Panels: []panel{{Legend: marks, Chart: bars.SVG(), Wide: true}},
	}
}

// configDiffSection lists the settings in which the configs differ.
func configDiffSection(runs []loadedRun, c Comparison) section {
	g := &htmlTable{Head: []string{"setting"}}
	var firsts []loadedRun
	for _, p := range c.Pools {
		g.Head, firsts = append(g.Head, p.Label), append(firsts, runs[p.Runs[0]])
	}
	for _, key := range settingKeys(firsts) {
		row, differs := []cell{{Text: key}}, false
		for _, l := range firsts {
			value := l.Setting(key)
			differs = differs || value != firsts[0].Setting(key)
			if value == "" {
				value = missingValueText
			}
			row = append(row, cell{Text: value})
		}
		if differs {
			g.Rows = append(g.Rows, row)
		}
	}
	if g.Rows == nil {
		return section{}
	}
	return section{ID: "settings", Title: "Config differences", Panels: []panel{{Grid: g, Wide: true}}}
}
