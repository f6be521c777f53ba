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
	smallerIsBetterWords = compileWords(`loss(es)?|logloss|err(or)?s?|r?msl?e|mae|s?mape|perplexity|ppl|nll|[wc]er|bp[bc]|fid|brier`)
	largerIsBetterWords  = compileWords(`acc|accuracy|accuracies|(roc|pr)?auc|auroc|auprc|f1(score)?|precision|recall|m?iou|dice|scores?|r2|` +
		`(sacre)?bleu|rouge(l|lsum)?|pearsonr?|spearmanr?|ndcg|mrr|m?ap|exact|em|psnr|ssim|mcc|reward`)
	lossWords  = compileWords(`loss(es)?`)
	camelHumps = regexp.MustCompile(`([a-z])([A-Z])`)

	// Runs up to release 0.9.0 find these anywhere in a name.
	smallerIsBetterParts = regexp.MustCompile(`(?i)loss|err|mse|mae|perplex|nll|wer$`)
	largerIsBetterParts  = regexp.MustCompile(`(?i)acc|auc|f1|precision|recall|iou|dice|score|r2|bleu|rouge|pearson|spearman|ndcg|mrr`)
)

// compileWords returns a pattern for whole words, which may be joined to the name of a split, as in valloss.
func compileWords(words string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)(^|[^a-z])(val|test|train|eval)?(` + words + `)([^a-z]|$)`)
}

// hasWord also takes a capital letter for the start of a word.
func hasWord(words *regexp.Regexp, name string) bool {
	return words.MatchString(name) || words.MatchString(camelHumps.ReplaceAllString(name, "${1}_$2"))
}

// IsLoss reports whether a metric's name has the word loss.
func IsLoss(name string) bool { return hasWord(lossWords, name) }

// WithLooseDirections returns d as runs up to release 0.9.0 read it. d may be nil.
func (d *Description) WithLooseDirections() *Description {
	if d == nil || !d.OpenMetrics {
		return d
	}
	loose := *d
	loose.HasLooseDirections = true
	return &loose
}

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
	isSmaller, isLarger := hasWord(smallerIsBetterWords, name), hasWord(largerIsBetterWords, name)
	if d.HasLooseDirections {
		isSmaller, isLarger = smallerIsBetterParts.MatchString(name), largerIsBetterParts.MatchString(name)
	}
	return Measure{Name: name, Larger: !isSmaller, Neutral: !isSmaller && !isLarger}, true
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
