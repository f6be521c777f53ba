package problem

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Flower apps and the trainers of libraries reveal their metrics only by evaluating. With
// Description.OpenMetrics, a metric that was not declared gets its direction from its name.

var (
	smallerIsBetterNames = regexp.MustCompile(`(?i)loss|err|mse|mae|perplex|nll|wer$`)
	largerIsBetterNames  = regexp.MustCompile(`(?i)acc|auc|f1|precision|recall|iou|dice|score|r2|bleu|rouge|pearson|spearman|ndcg|mrr`)
)

// findMeasure returns what the problem knows of a metric, and whether it knows anything.
func (d *Description) findMeasure(name string) (Measure, bool) {
	if d == nil {
		return Measure{}, false
	}
	if i := slices.IndexFunc(d.Measures, func(m Measure) bool { return m.Name == name }); i >= 0 {
		return d.Measures[i], true
	}
	if !d.OpenMetrics {
		return Measure{}, false
	}
	isSmaller := smallerIsBetterNames.MatchString(name)
	return Measure{Name: name, Larger: !isSmaller, Neutral: !isSmaller && !largerIsBetterNames.MatchString(name)}, true
}

// RankMetrics returns the names of the declared metrics. With OpenMetrics, the other reported ones
// follow: accuracies before losses, and shorter names, which have no prefix, before longer ones.
func (d *Description) RankMetrics(reported []string) (names []string) {
	for _, m := range d.Measures {
		names = append(names, m.Name)
	}
	if !d.OpenMetrics {
		return names
	}
	rank := func(name string) int {
		switch m, _ := d.findMeasure(name); {
		case m.Neutral:
			return 3
		case !m.Larger:
			return 2
		case !strings.Contains(strings.ToLower(name), "acc"):
			return 1
		}
		return 0
	}
	others := slices.DeleteFunc(slices.Clone(reported), func(name string) bool { return slices.Contains(names, name) })
	slices.SortFunc(others, func(a, b string) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(len(a), len(b)), strings.Compare(a, b))
	})
	return append(names, others...)
}

// IsLoss reports whether a metric's name has the word loss.
func IsLoss(name string) bool {
	return slices.Contains(strings.Split(strings.ToLower(name), "_"), "loss")
}
