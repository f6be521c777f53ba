package classify

import (
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Splits and Quantities make up the names of the metrics, such as test_roc_auc.
var (
	Splits     = []string{"test", "validation", "train"}
	Quantities = []string{"roc_auc", "average_precision", "precision", "recall", "f1", "balanced_accuracy"}
)

// IsMetric reports whether name is that of a metric that Counts.Metrics yields.
func IsMetric(name string) bool {
	split, quantity, _ := strings.Cut(name, "_")
	return slices.Contains(Splits, split) && slices.Contains(Quantities, quantity)
}

// Metrics yields the name and value of each metric that is defined, in the order of Quantities. With two
// classes they are those of the positive class. With more they are macro averages, as scikit-learn
// computes them: over the classes that occur or are predicted, with 0 for a ratio of 0/0.
func (c *Counts) Metrics() iter.Seq2[string, float64] {
	var precision, recall, f1, balanced mean
	auc, averagePrecision := c.averageAreas()
	for class, row := range c.Confusion {
		correct, actual, predicted := float64(row[class]), 0.0, 0.0
		for other := range row {
			actual, predicted = actual+float64(row[other]), predicted+float64(c.Confusion[other][class])
		}
		balanced.add(correct / actual)
		if len(row) == 2 && (class == 0) != c.IsFirstPositive {
			continue
		}
		f1.add(2 * correct / (actual + predicted))
		if len(row) > 2 && actual+predicted > 0 {
			actual, predicted = max(1, actual), max(1, predicted)
		}
		precision.add(correct / predicted)
		recall.add(correct / actual)
	}
	if balanced.count < 2 { // it would be the plain accuracy
		balanced = mean{}
	}
	return func(yield func(string, float64) bool) {
		for i, m := range []mean{auc, averagePrecision, precision, recall, f1, balanced} {
			if m.count > 0 && !yield(c.Split+"_"+Quantities[i], m.sum/m.count) {
				return
			}
		}
	}
}

// averageAreas returns the ROC AUC and the average precision, over the classes for which they are defined.
func (c *Counts) averageAreas() (auc, averagePrecision mean) {
	if len(c.Exact) > 0 {
		for i, m := range []*mean{&auc, &averagePrecision} {
			if area, isDefined := c.Exact[Quantities[i]]; isDefined {
				m.add(area)
			}
		}
		return auc, averagePrecision
	}
	for _, h := range c.orientScores() {
		area, average := h.measureAreas()
		auc.add(area)
		averagePrecision.add(average)
	}
	return auc, averagePrecision
}

// orientScores returns Scores, but with two classes the histogram of the positive one.
func (c *Counts) orientScores() []Histogram {
	if !c.IsFirstPositive || len(c.Scores) != 1 {
		return c.Scores
	}
	var flipped Histogram
	for _, b := range slices.Backward(c.Scores[0]) {
		flipped = append(flipped, Bin{numBins - 1 - b.index(), b.negatives(), b.positives()})
	}
	return []Histogram{flipped}
}

// measureTies returns by how much the order within the bins could change the ROC AUC, either way.
func (h Histogram) measureTies() float64 {
	var tied, positives, negatives float64
	for _, b := range h {
		p, n := float64(b.positives()), float64(b.negatives())
		tied, positives, negatives = tied+float64(p*n), positives+p, negatives+n
	}
	return tied / 2 / float64(positives*negatives)
}

// mean is the mean of the values that are not NaN.
type mean struct{ sum, count float64 }

func (m *mean) add(v float64) {
	if !math.IsNaN(v) {
		m.sum, m.count = m.sum+v, m.count+1
	}
}

// measureAreas returns the area under the ROC curve, and the average precision. Samples in one bin
// count as tied. A value is NaN if the samples that it needs are missing.
func (h Histogram) measureAreas() (auc, averagePrecision float64) {
	var positives, negatives float64 // above the threshold
	for _, b := range slices.Backward(h) {
		p, n := float64(b.positives()), float64(b.negatives())
		auc += float64(n * (positives + p/2))
		if positives, negatives = positives+p, negatives+n; p > 0 {
			averagePrecision += float64(p*positives) / (positives + negatives)
		}
	}
	return auc / float64(positives*negatives), averagePrecision / positives
}

// curveResolution is the least distance between two points of a curve, as the sum over both axes.
const curveResolution = 0.02

// ROC returns about a hundred points of the ROC curve, as false and true positive rates. It returns nil
// without positives or without negatives.
func (h Histogram) ROC() [][2]float64 {
	var all, above, last [2]float64
	for _, b := range h {
		all[0], all[1] = all[0]+float64(b.negatives()), all[1]+float64(b.positives())
	}
	if all[0] == 0 || all[1] == 0 {
		return nil
	}
	points := [][2]float64{last}
	for i, b := range slices.Backward(h) {
		above[0], above[1] = above[0]+float64(b.negatives()), above[1]+float64(b.positives())
		p := [2]float64{math.Round(1e4*above[0]/all[0]) / 1e4, math.Round(1e4*above[1]/all[1]) / 1e4}
		if i == 0 || p[0]-last[0]+p[1]-last[1] >= curveResolution {
			points, last = append(points, p), p
		}
	}
	return points
}

// Report is what a run keeps of its newest evaluation, besides the metrics.
type Report struct {
	Version   uint64   `json:"version"`
	Classes   []string `json:"classes,omitempty"` // the names, in the order of the rows and columns
	Confusion [][]int  `json:"confusion"`         // by true class and predicted class
	// ROC has a curve for each entry of Counts.Scores.
	ROC [][][2]float64 `json:"roc,omitempty"`
	// IsFirstPositive is set if the first of two classes is the positive one.
	IsFirstPositive bool `json:"first_is_positive,omitzero"`
	// TiedAUC is set for the pooled counts of sites that merge their scores. It is the amount by which
	// the order within the merged bins could change the ROC AUC.
	TiedAUC float64 `json:"tied_auc,omitzero"`
	// ByClient has the clients' own confusion matrices. A summary has them with its sites instead.
	ByClient map[int][][]int `json:"by_client,omitempty"`
}

// Report returns the report of a version.
func (c *Counts) Report(version uint64) *Report {
	r := &Report{Version: version, Confusion: c.Confusion, IsFirstPositive: c.IsFirstPositive}
	var ties mean
	for _, h := range c.orientScores() {
		r.ROC = append(r.ROC, h.ROC())
		ties.add(h.measureTies())
	}
	if c.Exact != nil && len(c.Exact) == 0 && ties.count > 0 {
		r.TiedAUC = ties.sum / ties.count
	}
	return r
}

// NameClass returns the label of a class, or its number if the labels are unknown.
func (r *Report) NameClass(class int) string {
	if class < len(r.Classes) {
		return r.Classes[class]
	}
	return strconv.Itoa(class)
}

// NamePositiveClass returns the class whose precision and recall are reported, or "" unless there are two classes.
func (r *Report) NamePositiveClass() string {
	switch {
	case r == nil || len(r.Confusion) != 2:
		return ""
	case r.IsFirstPositive:
		return r.NameClass(0)
	}
	return r.NameClass(1)
}

// SolePrediction returns the class that the model predicts for every sample, if the samples have several classes.
func (r *Report) SolePrediction() (class int, exists bool) {
	actual, predicted := map[int]bool{}, map[int]bool{}
	for i, row := range r.Confusion {
		for j, n := range row {
			if n > 0 {
				actual[i], predicted[j], class = true, true, j
			}
		}
	}
	return class, len(predicted) == 1 && len(actual) > 1
}
