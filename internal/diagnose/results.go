package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/config"
	"weir/internal/classify"
	"weir/internal/finding"
	"weir/problem"
	"weir/record"
)

const (
	// maxLagFraction is the part of the distance travelled by which the published model may lag.
	maxLagFraction = 1. / 3
	// maxRoundingFraction is the same for the error of compress.down.format. That error has no
	// preferred direction, and so does less harm.
	maxRoundingFraction = 1. / 2
)

// CheckDownloadLag finds a saved model that lacks much of the training.
func CheckDownloadLag(c *config.Config, s *record.Summary) (none finding.Finding) {
	switch lag := s.DownloadLag; {
	case lag == nil || s.Error != "":
	case lag.Rounding > maxRoundingFraction*lag.Travelled:
		evidence := finding.Evidence{"format": c.Compress.Down.Format, "percent": 100 * lag.Rounding / lag.Travelled}
		return finding.New(finding.CoarseDownloads, evidence)
	case lag.Fraction > maxLagFraction:
		return finding.New(finding.LaggingDownloads, finding.Evidence{"percent": 100 * lag.Fraction})
	}
	return none
}

// CheckDeclaredMetrics finds the metrics that an evaluated problem declares, and no evaluation has reported.
func CheckDeclaredMetrics(c *config.Config, p *problem.Description, s *record.Summary) (none finding.Finding) {
	var names []string
	for _, m := range p.Measures {
		if _, isReported := s.Metrics[m.Name]; !isReported {
			names = append(names, m.Name)
		}
	}
	switch {
	case len(names) == 0:
		return none
	case c.Evaluate.By == "clients" && len(names) == len(p.Measures):
		return finding.New(finding.NoValidationData, nil)
	}
	return finding.New(finding.MissingMetrics, finding.Evidence{"metrics": strings.Join(names, ", ")})
}

// CheckNamedMetrics finds a metric that the config names, and that a problem with open metrics has never reported.
func CheckNamedMetrics(c *config.Config, s *record.Summary) (none finding.Finding) {
	isMissing := func(name string) bool {
		_, isReported := s.Metrics[name]
		return !isReported
	}
	for _, name := range []string{c.Stop.Target.Metric, c.Checkpoint.Best} {
		if name != "" && isMissing(name) {
			reported := strings.Join(slices.DeleteFunc(slices.Clone(s.Measures), isMissing), ", ")
			return finding.New(finding.UnknownMetric, finding.Evidence{"metrics": cmp.Or(reported, "none")}).About(name)
		}
	}
	return none
}

// CheckSolePrediction finds a classifier that predicts one class for every sample.
func CheckSolePrediction(c *classify.Report) (none finding.Finding) {
	class, isSole := c.SolePrediction()
	if !isSole {
		return none
	}
	name := strconv.Itoa(class)
	if class < len(c.Classes) {
		name = problem.Brief(c.Classes[class])
	}
	return finding.New(finding.SolePrediction, finding.Evidence{"class": name})
}

// maxSilentTiedAUC is the uncertainty of a pooled ROC AUC that needs no finding.
const maxSilentTiedAUC = 0.005

// CheckMergedScores finds that the sites' merged bins make the pooled areas inexact. c may be nil.
func CheckMergedScores(c *classify.Report) (none finding.Finding) {
	if c == nil || c.TiedAUC <= maxSilentTiedAUC {
		return none
	}
	return finding.New(finding.MergedScores, finding.Evidence{"tied": c.TiedAUC})
}

// CheckWithheldCounts finds that only some sites have sent the counts of a classifier.
func CheckWithheldCounts(latest []problem.Own) (none finding.Finding) {
	var without []uint32
	hasCounts := false
	for _, own := range latest {
		if slices.ContainsFunc(own.Metrics, func(m problem.Metric) bool { return classify.IsMetric(m.Name) }) {
			hasCounts = true
		} else if own.Samples > 0 {
			without = append(without, uint32(own.Client))
		}
	}
	if !hasCounts || without == nil {
		return none
	}
	return finding.New(finding.WithheldCounts, nil).Of(without...)
}

// maxQuoteLength leaves a trainer's warning whole, and shortens its errors.
const maxQuoteLength = 400

// Disclose returns what may leave the machine of a trainer, and enter the run's record. isSilent says that
// the site withholds all that its trainer has chosen.
func Disclose(c *config.Config, isSilent bool, all []finding.Finding) (disclosed []finding.Finding) {
	for _, f := range all {
		f.Quote, _, _ = strings.Cut(fmt.Sprintf("%.*s", maxQuoteLength, f.Quote), "\n")
		switch {
		case c.Privacy.Enabled() && !f.IsPassing(): // whether a trainer warns may depend on one record
			continue
		case isSilent && f.Kind.IsTrainersOwn():
			f = finding.New(finding.TrainerWarning, nil)
		case isSilent || c.Privacy.Enabled() || c.Clients.OwnData:
			f = f.Redact()
		}
		disclosed = append(disclosed, f)
	}
	return disclosed
}
