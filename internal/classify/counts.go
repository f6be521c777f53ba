// Package classify computes the metrics of a classifier from counts: a confusion matrix, and a
// histogram of each class's scores. Counts of several sites add up to the counts of their joined data,
// which a mean of the sites' ratios does not: docs/evaluation.md.
//
// The package is pure.
package classify

import (
	"cmp"
	"errors"
	"slices"
)

// A classifier with more than MaxClasses classes has no counts, and one with more than
// MaxScoredClasses no histograms. The limits keep a site's counts within one message.
const (
	MaxClasses       = 100
	MaxScoredClasses = 12
)

// maxCount keeps every sum and product of counts exact.
const maxCount = 1 << 40

// Counts holds the results of a classifier on some samples.
type Counts struct {
	Split     string  // test, validation or train: the prefix of the metrics' names
	Confusion [][]int // by true class and predicted class
	// Scores has a histogram for each class against all others, or none. With two classes it has only
	// that of the second, positive class.
	Scores []Histogram `json:",omitempty"`
	// IsFirstPositive makes the first of two classes the positive one. Scores stays that of the second.
	IsFirstPositive bool `json:",omitzero"`
	// Exact has the areas from before Disclose merged the bins, by quantity; nil if no bins were merged.
	// In a pool of such counts it is empty.
	Exact map[string]float64 `json:",omitzero"`
}

// Histogram lists the non-empty bins of a score, in increasing order.
type Histogram []Bin

// Bin holds a range of scores: its index, and the samples in it that are of the class and that are not.
type Bin [3]int

func (b Bin) index() int     { return b[0] }
func (b Bin) positives() int { return b[1] }
func (b Bin) negatives() int { return b[2] }

// countScoredClasses returns the length of Counts.Scores.
func countScoredClasses(classes int) int {
	switch {
	case classes == 2:
		return 1
	case classes > MaxScoredClasses:
		return 0
	}
	return classes
}

// ErrInvalid is returned for counts that no classifier has produced.
var ErrInvalid = errors.New("the counts of a classifier are invalid")

// Check validates counts from another process.
func (c *Counts) Check() error {
	n := len(c.Confusion)
	isValid := slices.Contains(Splits, c.Split) && n >= 2 && n <= MaxClasses && len(c.Scores) == countScoredClasses(n)
	isNoCount := func(v int) bool { return v < 0 || int64(v) > maxCount }
	for _, row := range c.Confusion {
		isValid = isValid && len(row) == n && !slices.ContainsFunc(row, isNoCount)
	}
	for _, h := range c.Scores {
		for i, b := range h {
			isValid = isValid && !slices.ContainsFunc(b[:], isNoCount) && b.index() < numBins && (i == 0 || h[i-1].index() < b.index())
		}
	}
	for quantity, area := range c.Exact {
		isValid = isValid && slices.Contains(Quantities[:2], quantity) && area >= 0 && area <= 1+1e-9
	}
	if !isValid {
		return ErrInvalid
	}
	return nil
}

// Pool returns the counts of the joined samples, or nil if there are none, or if they are not of one classifier.
func Pool(all []*Counts) *Counts {
	if len(all) == 0 || all[0] == nil {
		return nil
	}
	sum := &Counts{Split: all[0].Split, Confusion: newMatrix(len(all[0].Confusion)), Scores: make([]Histogram, len(all[0].Scores))}
	sum.IsFirstPositive = all[0].IsFirstPositive
	for _, c := range all {
		if c == nil || c.Split != sum.Split || len(c.Confusion) != len(sum.Confusion) || c.IsFirstPositive != sum.IsFirstPositive {
			return nil
		}
		if len(all) == 1 {
			sum.Exact = c.Exact
		} else if c.Exact != nil {
			sum.Exact = map[string]float64{}
		}
		for i, row := range c.Confusion {
			for j, n := range row {
				sum.Confusion[i][j] += n
			}
		}
		for k, h := range c.Scores {
			sum.Scores[k] = append(sum.Scores[k], h...)
		}
	}
	for k, h := range sum.Scores {
		slices.SortFunc(h, func(a, b Bin) int { return cmp.Compare(a.index(), b.index()) })
		merged := h[:0]
		for _, b := range h {
			if last := len(merged) - 1; last >= 0 && merged[last].index() == b.index() {
				merged[last] = Bin{b.index(), merged[last].positives() + b.positives(), merged[last].negatives() + b.negatives()}
			} else {
				merged = append(merged, b)
			}
		}
		sum.Scores[k] = merged
	}
	return sum
}

// Disclose returns the part of c that may leave a site that reveals nothing about fewer than minSamples
// samples: nil if c has fewer, and otherwise c with neighbouring bins merged to that size.
// The exact areas are means over all samples, as a loss is.
func (c *Counts) Disclose(minSamples int) *Counts {
	if c == nil || c.Samples() < minSamples {
		return nil
	}
	coarse := &Counts{Split: c.Split, Confusion: c.Confusion, IsFirstPositive: c.IsFirstPositive, Exact: map[string]float64{}}
	auc, averagePrecision := c.averageAreas()
	for i, m := range []mean{auc, averagePrecision} {
		if m.count > 0 {
			coarse.Exact[Quantities[i]] = m.sum / m.count
		}
	}
	for _, h := range c.Scores {
		var merged Histogram
		first, remaining, sum := 0, c.Samples(), Bin{}
		for i, b := range h {
			sum = Bin{h[(first+i)/2].index(), sum.positives() + b.positives(), sum.negatives() + b.negatives()}
			remaining -= b.positives() + b.negatives()
			if sum.positives()+sum.negatives() >= minSamples && (remaining >= minSamples || remaining == 0) {
				merged, first, sum = append(merged, sum), i+1, Bin{}
			}
		}
		coarse.Scores = append(coarse.Scores, merged)
	}
	return coarse
}

// Samples returns the number of samples counted.
func (c *Counts) Samples() (total int) {
	for _, row := range c.Confusion {
		for _, n := range row {
			total += n
		}
	}
	return total
}

func newMatrix(n int) [][]int {
	return slices.Collect(slices.Chunk(make([]int, n*n), n))
}
