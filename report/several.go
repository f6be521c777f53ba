package report

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"weir/problem"
	"weir/report/chart"
)

// several is the page that compares runs.
func several(runs []run, c Comparison) page {
	var folders []string
	for _, l := range runs {
		folders = append(folders, l.Dir)
	}
	title := fmt.Sprintf("%d runs side by side", len(runs))
	if len(c.Pools) < len(runs) {
		title = fmt.Sprintf("%s, %d runs", plural(uint64(len(c.Pools)), "config"), len(runs))
	}
	return page{
		Kicker: "weir · comparison",
		Title:  title,
		Alert:  troubles(c),
		Lede:   append(compared(runs, c), data(runs)...),
		Sections: keepSections(
			sideBySide(c),
			overlays(runs, c),
			waitsOfAll(c),
			classesOf(runs, c),
			differences(runs, c),
		),
		Source: strings.Join(folders, ", "),
	}
}

// troubles names the runs that did not end normally.
func troubles(c Comparison) *alert {
	var names []string
	for _, r := range c.Runs {
		if trouble := r.Trouble(); trouble != "" {
			names = append(names, trouble)
		}
	}
	if names == nil {
		return nil
	}
	return &alert{"Not all runs ended as they should.", strings.Join(names, "; ") + "."}
}

// Trouble describes how a run failed, empty if it did not.
func (r ComparedRun) Trouble() string {
	words := map[string]string{
		"diverged": "diverged", "interrupt": "was interrupted",
		"killed": "is not complete: its record ends", "error": "failed",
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

// oneProblem reports whether all runs solve the same problem.
func oneProblem(runs []run) bool {
	task := func(l run) string {
		return l.Setting("problem.kind") + l.Setting("problem.dataset") + l.Setting("problem.file")
	}
	return !slices.ContainsFunc(runs, func(l run) bool { return task(l) != task(runs[0]) })
}

// compared summarises the comparison in a sentence.
func compared(runs []run, c Comparison) []string {
	if !oneProblem(runs) {
		return []string{"The runs solve different problems, so none is best."}
	}
	if c.Target != nil && c.untimed() == "" {
		return append(raced(c, clock(runs[0].Summary.Kind)), c.Cautions()...)
	}
	larger := runs[0].Summary.LargerIsBetter(c.Metric)
	best := c.first(func(p Pool) float64 {
		if larger {
			return -p.Figures[c.result()].Mean
		}
		return p.Figures[c.result()].Mean
	})
	if best == nil {
		return nil
	}
	p := c.Pools[best[0]]
	lede := []string{fmt.Sprintf("%s is best: %s %s, with %s up%s.",
		p.Label, words(c.Metric), p.Figures[c.result()], chart.Size(p.Figures["bytes_up"].Mean), c.biasOf(best[0], " and bias "))}
	if len(best) > 1 {
		lede = []string{fmt.Sprintf("%s are equally good: %s %s.", c.labels(best), words(c.Metric), p.Figures[c.result()])}
	}
	return append(lede, c.Cautions()...)
}

// labels lists pools: a, b and c.
func (c Comparison) labels(pools []int) string {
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

// equilibria says how the sum rates differ of games that have come to rest; empty if they do not.
func (c Comparison) equilibria() string {
	least, most := math.Inf(1), math.Inf(-1)
	for _, r := range c.Runs {
		if rate, measured := r.Metrics["sum_rate"]; measured && r.Metrics["residual"].Final <= problem.Settled {
			least, most = math.Min(least, rate.Final), math.Max(most, rate.Final)
		}
	}
	if !c.games || !c.oneProblem || !(most > 1.001*least) {
		return ""
	}
	return fmt.Sprintf("The runs reached different equilibria, with sum rates from %s to %s.", chart.Number(least), chart.Number(most))
}

// biasOf is the bias of a pool, behind words that introduce it. Games have none.
func (c Comparison) biasOf(pool int, intro string) string {
	bias := c.Pools[pool].Figures["bias"].Mean
	if c.games || math.IsNaN(bias) {
		return ""
	}
	return intro + biasFigure(bias)
}

// raced names the config that reached the target first, and its bias.
func raced(c Comparison, clock string) []string {
	goal := words(c.Target.Metric) + " " + chart.Number(c.Target.Value)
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
	fastest := c.first(among("seconds_to_target"))
	if fastest == nil {
		return []string{fmt.Sprintf("No config reached %s%s in most of its runs.", goal, c.Target.measured())}
	}
	after := func(i int) string {
		text := "after " + chart.Time(c.Pools[i].Figures["seconds_to_target"].Mean) + " of " + clock
		if i > 0 && mostly(c.Pools[i], "speedup") {
			text += fmt.Sprintf(": %s times faster than %s", chart.Number(c.Pools[i].Figures["speedup"].Mean), c.Pools[0].Label)
		}
		if in := c.Pools[i].Figures["seconds_to_target"]; in.N < in.Of {
			text += fmt.Sprintf(" (in %d of %d runs)", in.N, in.Of)
		}
		return text
	}
	lede := []string{fmt.Sprintf("%s reached %s first, %s%s.", c.labels(fastest), goal, after(fastest[0]),
		c.biasOf(fastest[0], ", at bias "))}
	if len(fastest) > 1 {
		lede = []string{fmt.Sprintf("%s reached %s at the same time, %s.", c.labels(fastest), goal, after(fastest[0]))}
	}
	if fair := c.first(among("bias")); fair != nil && !slices.Contains(fastest, fair[0]) && !c.games {
		lede = append(lede, fmt.Sprintf("The fairest that reached it is %s%s, %s.", c.Pools[fair[0]].Label,
			c.biasOf(fair[0], ", at bias "), after(fair[0])))
	}
	var never []string
	for _, p := range c.Pools {
		if !reached(p) {
			never = append(never, p.Label)
		}
	}
	if never != nil {
		lede = append(lede, "Not reached, or in few runs, by "+strings.Join(never, ", ")+".")
	}
	return lede
}

// Cautions are sentences that a reader of the figures needs.
func (c Comparison) Cautions() (all []string) {
	for _, text := range []string{c.ahead(), c.untimed(), c.equilibria(), c.describeMixedRules()} {
		if text != "" {
			all = append(all, text)
		}
	}
	if c.freeWork {
		all = append(all, "A round took the same time whatever its work: with clients.speed.samples more work takes longer.")
	}
	return all
}

// describeMixedRules warns of runs that different releases began; it is empty if one began all.
func (c Comparison) describeMixedRules() string {
	if len(c.rules) < 2 {
		return ""
	}
	numbers := make([]string, len(c.rules))
	for i, rules := range c.rules {
		numbers[i] = fmt.Sprint(rules)
	}
	return "Different releases began these runs, under rules " + strings.Join(numbers, " and ") +
		": equal settings may give different results (docs/compatibility.md)."
}

// untimed says which configs had too few evaluations to tell when they reached the target; it is
// empty if all had enough.
func (c Comparison) untimed() string {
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

// first lists the pools with the least value; none if no value is a number.
func (c Comparison) first(value func(Pool) float64) (first []int) {
	least := math.NaN()
	for i, p := range c.Pools {
		switch v := value(p); {
		case v == least:
			first = append(first, i)
		case !math.IsNaN(v) && !(v > least):
			first, least = []int{i}, v
		}
	}
	return first
}

const biasInWords = "Bias is the total variation between the clients' shares of the model and of the data: 0 is fair, 1 the worst."

// none is shown for a missing figure.
const none = "–"

// percentOf is the length of a bar, 0 for a missing value.
func percentOf(v, whole float64) int {
	if !(v > 0) {
		return 0
	}
	return int(math.Round(100 * math.Min(1, v/whole)))
}

// sideBySide has a row for each config.
func sideBySide(c Comparison) section {
	var notes []string
	if len(c.Pools) < len(c.Runs) {
		notes = append(notes, "Means over the seeds, ± the standard error.")
	}
	if c.Target != nil {
		if mean := c.Target.measured(); mean != "" {
			notes = append(notes, fmt.Sprintf("A run reaches the target%s.", mean))
		}
		notes = append(notes, fmt.Sprintf("Speeds are relative to %s.", c.Pools[0].Label))
	}
	if !c.games {
		notes = append(notes, biasInWords)
	}
	g := c.table()
	if len(c.Pools) < len(g.Head)/2 { // else it is wider than the page
		g = g.turned()
	}
	return section{
		ID: "runs", Title: "In figures", Panels: []panel{{Grid: g, Wide: true}},
		Note: strings.Join(notes, " "),
	}
}

// classesOf compares the runs' shares of the model by class of clients, if all have the same
// classes.
func classesOf(runs []run, c Comparison) section {
	bars := chart.Bars{Label: "each class's share of the models", Unit: chart.Share, Names: []string{"share of the data"}, Colors: []int{7}}
	marks := []legend{{"share of the data: the target", "", 7}}
	for i, p := range c.Pools {
		bars.Names, bars.Colors = append(bars.Names, p.Label), append(bars.Colors, i)
		marks = append(marks, legend{p.Label, "", i})
	}
	first := runs[0].Summary.Bias.Classes
	if len(first) < 2 || len(c.Pools) > 6 || c.games {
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
		ID: "fairness", Title: "Whose work counted",
		Note:   "Each class's share of the model, beside its share of the data. Classes are by speed.",
		Panels: []panel{{Legend: marks, Chart: bars.SVG(), Wide: true}},
	}
}

// differences lists the settings in which the configs differ.
func differences(runs []run, c Comparison) section {
	g := &grid{Head: []string{"setting"}}
	var firsts []run
	for _, p := range c.Pools {
		g.Head, firsts = append(g.Head, p.Label), append(firsts, runs[p.Runs[0]])
	}
	for _, key := range settingsOf(firsts) {
		row, differs := []cell{{Text: key}}, false
		for _, l := range firsts {
			value := l.Setting(key)
			differs = differs || value != firsts[0].Setting(key)
			if value == "" {
				value = none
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
	return section{ID: "settings", Title: "In what the configs differ", Panels: []panel{{Grid: g, Wide: true}}}
}
