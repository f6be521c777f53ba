package replica

import (
	"weir/internal/classify"
	"weir/internal/diagnose"
	"weir/problem"
	"weir/protocol"
	"weir/record"
)

// Classification is a log entry with a classifier's confusion matrix and ROC curves. The version's
// Evaluation entry follows it.
type Classification classify.Report

// Append implements Entry.
func (c *Classification) Append(dst []byte) []byte {
	return append(append(dst, byte(ClassificationEntry)), protocol.Encode(c)...)
}

// maxClientConfusionCells bounds the clients' own confusion matrices in an entry.
const maxClientConfusionCells = 1 << 16

// Classify derives a version's class metrics from counts, which may be nil. It returns the metrics
// with those added, and the entry to record, or nil. It also adds each client's class metrics to clients.
func Classify(version uint64, metrics problem.Metrics, counts *classify.Counts, clients []problem.Own) (problem.Metrics, *Classification) {
	byClient := map[int][][]int{}
	for i := range clients {
		if own := &clients[i]; own.Counts != nil {
			own.Metrics, byClient[own.Client] = own.Metrics.WithCounts(own.Counts), own.Counts.Confusion
		}
	}
	if counts == nil {
		return metrics, nil
	}
	report := counts.Report(version)
	if classes := len(counts.Confusion); len(byClient) > 0 && len(byClient)*classes*classes <= maxClientConfusionCells {
		report.ByClient = byClient
	}
	return metrics.WithCounts(counts), (*Classification)(report)
}

// Classified records the result of Classify, which may be nil.
func (r *Run[T]) Classified(c *Classification) { r.Journal.Classification = (*classify.Report)(c) }

// latestClassification returns the report of the newest evaluation, or nil if that has none.
func (j *Journal) latestClassification() *classify.Report {
	if c := j.Classification; c != nil && c.Version+1 == j.Evaluated {
		return c
	}
	return nil
}

// summariseClassification completes a summary of a built-in classifier.
func (r *Run[T]) summariseClassification(s *record.Summary) {
	if c := r.Journal.latestClassification(); c != nil {
		s.Classification = new(*c)
		s.Classification.ByClient = nil
		if r.Problem != nil && r.Problem.Preprocessing != nil {
			s.Classification.Classes = r.Problem.Preprocessing.Classes
		}
	}
}

// DescribeSolePrediction says that a classifier predicts one class for every sample, or returns "".
func DescribeSolePrediction(c *classify.Report) string {
	return diagnose.CheckSolePrediction(c).String()
}
