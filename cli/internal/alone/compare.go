package alone

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"text/tabwriter"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/internal/ending"
	"weir/record"
)

const (
	// minFallShare is the share of the script's own fall in loss from which a run has the same result.
	minFallShare = 0.9
	// maxMetricLoss takes its place where no fall is known. Two seeds of one script differ by about that.
	maxMetricLoss = 0.02
	// maxPayingShare is the share of the script's time up to which a run is clearly sooner. Two runs differ by up to a tenth.
	maxPayingShare  = 0.9
	shownLines      = 3
	shownErrorLines = 12
)

// Compare returns the lines that compare a run with its script alone, and say whether the machines have paid.
func Compare(l *record.Loaded, baseline, run Outcome) []string {
	metrics := listSharedMetrics(l, baseline, run)
	metric := append(metrics, metric{})[0]
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	hasTotals := baseline.TotalSeconds > 0 && run.TotalSeconds > 0
	fmt.Fprint(table, "\ttraining")
	if hasTotals {
		fmt.Fprint(table, "\twhole command")
	}
	if metric.name != "" {
		fmt.Fprintf(table, "\tfinal %s\tbest", metric.name)
	}
	for _, o := range []Outcome{baseline, run} {
		fmt.Fprintf(table, "\n%s\t%s", display.ReplaceUnprintable(o.Name), console.FormatSeconds(o.TrainingSeconds))
		if hasTotals {
			fmt.Fprint(table, "\t", console.FormatSeconds(o.TotalSeconds))
		}
		if final, best, isMeasured := metric.findFinalAndBest(o); isMeasured {
			fmt.Fprintf(table, "\t%.4g\t%.4g", final, best)
		}
	}
	_ = table.Flush() // a strings.Builder does not fail
	lines := strings.Split("\n"+text.String(), "\n")
	if metric.name == "" && baseline.log != "" {
		lines = append(lines, quoteLastLines(baseline, run)...)
	}
	if reason := ending.Reason(l.Summary.StoppedBy); reason.IsFinal() && !reason.IsComplete() && !reason.HasFailed() {
		return append(lines, "The run was stopped before the script's end, so this does not show whether the machines pay.")
	}
	if baseline.log != "" {
		lines = append(lines, describeDifferences(listDifferences(l, baseline, run))...)
	}
	if i := slices.IndexFunc(metrics, isLoss); i >= 0 {
		metric = metrics[i]
	}
	return append(lines, describeVerdict(metric, findInitialLoss(l), baseline, run))
}

func describeDifferences(differences []string) []string {
	if len(differences) == 0 {
		return []string{"Both sides have the same files, number of validations and learning rates."}
	}
	lines := []string{"The script has behaved differently in the run: see docs/one-script-reference.md#what-differs-from-the-script-alone"}
	for _, line := range differences {
		lines = append(lines, "  "+line)
	}
	return lines
}

// findInitialLoss returns the training loss of the first round, which is that of the initial model, or NaN.
// Only a library's trainer reports it.
func findInitialLoss(l *record.Loaded) float64 {
	if i := slices.IndexFunc(l.Commits, func(row record.VersionRow) bool { return row.Version == 1 }); i >= 0 {
		return l.Commits[i].TrainLoss
	}
	return math.NaN()
}

// metric is what both the run and the script alone have measured. Its name is empty if there is none.
type metric struct {
	name     string
	isLarger bool // larger values are better
	isFinal  bool // it was measured only after the training
}

func isLoss(m metric) bool { return !m.isLarger && strings.Contains(strings.ToLower(m.name), "loss") }

// listSharedMetrics returns the metrics of the script alone that the run has too, the most telling first.
func listSharedMetrics(l *record.Loaded, baseline, run Outcome) (all []metric) {
	names := l.Summary.Headlines()
	if best := l.Summary.BestModel; best != nil {
		names = append([]string{best.Metric}, names...)
	}
	for _, name := range append(names, slices.Sorted(maps.Keys(l.Summary.Metrics))...) {
		if summary := l.Summary.Metrics[name]; !summary.Neutral {
			all = append(all, metric{name: name, isLarger: summary.Larger})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(run.Final)) {
		if m := (metric{name: name, isFinal: true}); isLoss(m) {
			all = append(all, m)
		}
	}
	isOfTraining := func(m metric) bool { return strings.Contains(m.name, "train") }
	last := slices.DeleteFunc(slices.Clone(all), func(m metric) bool { return !isOfTraining(m) })
	all = append(slices.DeleteFunc(all, isOfTraining), last...)
	return slices.DeleteFunc(all, func(m metric) bool { return len(m.listValues(baseline)) == 0 })
}

// listValues returns the metric's values in their order.
func (m metric) listValues(o Outcome) (values []float64) {
	evaluations := o.Evaluations
	if m.isFinal {
		evaluations = []map[string]float64{o.Final}
	}
	for _, evaluation := range evaluations {
		if value, isReported := evaluation[m.name]; isReported {
			values = append(values, value)
		}
	}
	return values
}

func (m metric) findFinalAndBest(o Outcome) (final, best float64, isMeasured bool) {
	values := m.listValues(o)
	if len(values) == 0 {
		return 0, 0, false
	}
	if final = values[len(values)-1]; m.isLarger {
		return final, slices.Max(values), true
	}
	return final, slices.Min(values), true
}

// describeVerdict says whether the machines have paid: they must be done sooner, with about the same result.
func describeVerdict(m metric, initialLoss float64, baseline, run Outcome) string {
	share := cmp.Or(run.TotalSeconds, run.TrainingSeconds) / cmp.Or(baseline.TotalSeconds, baseline.TrainingSeconds)
	took := fmt.Sprintf("the run took %.0f%% of the time", 100*share)
	if run.TotalSeconds > 0 {
		took += " for the whole command"
	}
	result, isSame := m.describeResult(initialLoss, baseline, run)
	switch {
	case !(share < 1) && result != "":
		return "The machines did not pay: " + took + ", and " + result + ". See docs/one-script.md#when-it-pays."
	case !(share < 1) && baseline.log != "":
		return "The machines did not pay: " + took + ". See docs/one-script.md#when-it-pays. The loss is not compared: add loader.report."
	case !(share < 1):
		return "The machines did not pay: " + took + ". See docs/one-script.md#when-it-pays."
	case baseline.log == "":
		return "Alone, the script's result is not known: " + took + ". --compare runs the script too."
	case share > maxPayingShare:
		return "The machines did not clearly pay: " + strings.TrimSuffix(took+", and "+result, ", and ") +
			". The times of two runs can differ by as much."
	case result == "":
		return "The machines paid if those lines show the same result: " + took + ". To compare metrics, validate in the script: " +
			"with loader.report, or with a trainer's validation data."
	case !isSame:
		return "The machines paid only in time: " + took + ", but " + result + ". --set problem.step_factor=1.3 takes more steps."
	}
	return "The machines paid: " + took + ", and " + result + "."
}

// describeResult compares the best values of a metric by the share of the script's own progress, since fine-tuning may lower a
// loss by only some percent. It returns "" if a side lacks the metric.
func (m metric) describeResult(initialLoss float64, baseline, run Outcome) (result string, isSame bool) {
	_, own, hasOwn := m.findFinalAndBest(baseline)
	_, reached, hasReached := m.findFinalAndBest(run)
	if !hasOwn || !hasReached {
		return "", false
	}
	start, since, change := m.listValues(baseline)[0], "its first validation", "fall"
	if isLoss(m) && initialLoss > start {
		start, since = initialLoss, "the first training loss"
	}
	loss := (reached - own) / math.Abs(own)
	if m.isLarger {
		loss, change = -loss, "rise"
	}
	switch {
	case start != own && (start-reached)/(start-own) < 0:
		return fmt.Sprintf("its best %s is %.4g, while the script's own went from %.4g to %.4g", m.name, reached, start, own), false
	case start != own:
		share := (start - reached) / (start - own)
		result = fmt.Sprintf("reached %.0f%% of the script's own %s in %s since %s, from %.4g to %.4g; the run's best is %.4g",
			100*share, change, m.name, since, start, own, reached)
		return result, share >= minFallShare
	case reached == own:
		return fmt.Sprintf("its best %s is the same", m.name), true
	case loss < 0:
		return fmt.Sprintf("its best %s is %.1f%% better", m.name, -100*loss), true
	}
	return fmt.Sprintf("its best %s is %.1f%% worse", m.name, 100*loss), loss <= maxMetricLoss
}

func quoteLastLines(outcomes ...Outcome) (lines []string) {
	for _, o := range outcomes {
		lines = append(lines, "last lines, "+o.Name+":")
		for _, line := range readLastLines(o.log, shownLines) {
			lines = append(lines, "  "+line)
		}
	}
	return lines
}

// CompareWithDDP returns the lines that compare the local steps of a script for torchrun with DDP's averaging.
func CompareWithDDP(baseline, run Outcome) []string {
	times := fmt.Sprintf("the training takes %s with DDP's averaging, and %s with local steps",
		console.FormatSeconds(baseline.TrainingSeconds), console.FormatSeconds(run.TrainingSeconds))
	return slices.Concat([]string{"", times}, quoteLastLines(baseline, run), listFileDifferences(baseline.Written, run.Written))
}
