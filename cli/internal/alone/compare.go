package alone

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"text/tabwriter"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/record"
)

const (
	// maxMetricLoss is by how much a run's best metric may be worse than the script's, and still count as the same result.
	// Two seeds of one script differ by about that.
	maxMetricLoss   = 0.02
	shownLines      = 3
	shownErrorLines = 12
)

// Compare returns the lines that compare a run with its script alone, and say whether the machines have paid.
func Compare(l *record.Loaded, baseline, run Outcome) []string {
	metric := findSharedMetric(l, baseline)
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
		for _, o := range []Outcome{baseline, run} {
			lines = append(lines, "last lines, "+o.Name+":")
			for _, line := range readLastLines(o.log, shownLines) {
				lines = append(lines, "  "+line)
			}
		}
	}
	return append(lines, describeVerdict(metric, baseline, run))
}

// metric is what both the run and the script alone have measured. Its name is empty if there is none.
type metric struct {
	name     string
	isLarger bool // larger values are better
}

func findSharedMetric(l *record.Loaded, baseline Outcome) metric {
	names := l.Summary.Headlines()
	if best := l.Summary.BestModel; best != nil {
		names = append([]string{best.Metric}, names...)
	}
	for _, name := range names {
		m := metric{name, l.Summary.Metrics[name].Larger}
		if _, _, isMeasured := m.findFinalAndBest(baseline); isMeasured {
			return m
		}
	}
	return metric{}
}

func (m metric) findFinalAndBest(o Outcome) (final, best float64, isMeasured bool) {
	for _, evaluation := range o.Evaluations {
		value, isReported := evaluation[m.name]
		if !isReported {
			continue
		}
		if final = value; !isMeasured || (value > best) == m.isLarger {
			best, isMeasured = value, true
		}
	}
	return final, best, isMeasured
}

// describeVerdict says whether the machines have paid: they must be done sooner, with about the same result.
func describeVerdict(m metric, baseline, run Outcome) string {
	share := cmp.Or(run.TotalSeconds, run.TrainingSeconds) / cmp.Or(baseline.TotalSeconds, baseline.TrainingSeconds)
	took := fmt.Sprintf("the run took %.0f%% of the time", 100*share)
	if run.TotalSeconds > 0 {
		took += " for the whole command"
	}
	_, own, hasOwn := m.findFinalAndBest(baseline)
	_, reached, hasReached := m.findFinalAndBest(run)
	loss := (reached - own) / math.Abs(own)
	if m.isLarger {
		loss = -loss
	}
	switch {
	case !(share < 1):
		return "The machines did not pay: " + took + ". See docs/one-script.md#when-it-pays."
	case baseline.log == "":
		return "Alone, the script's result is not known: " + took + ". --compare runs the script too."
	case !hasOwn || !hasReached:
		return "The machines paid if those lines show the same result: " + took + ". With loader.report, weir compares the metrics."
	case loss > maxMetricLoss:
		return fmt.Sprintf("The machines paid only in time: %s, but its best %s is %.1f%% worse. --set problem.step_factor=1.3 takes more steps.",
			took, m.name, 100*loss)
	}
	return fmt.Sprintf("The machines paid: %s, and its best %s is at most %.0f%% worse.", took, m.name, 100*maxMetricLoss)
}
