package classify

import "math"

// The bins are those of a short floating-point number, so they are fine wherever the scores lie, and
// the same at every site. Two classes are scored by the log-odds, with 256 bins for each power of two from
// 2^-14 to 2^10, and for each sign. More classes are scored by the odds, with 32 bins for each power
// of two from 2^-30 to 2^30.
const (
	logOddsBits, minLogOddsExponent, logOddsBinsPerSign = 8, -14, 24 << logOddsBits
	oddsBits, minOddsExponent, oddsBins                 = 5, -30, 60 << oddsBits

	numBins = 2 * logOddsBinsPerSign
)

// findBin returns the bin of v's magnitude, from 0 to bins-1.
func findBin(v float32, bits, minExponent, bins int) int {
	const mantissaBits, exponentBias = 23, 127
	bin := int(math.Float32bits(v)&math.MaxInt32>>(mantissaBits-bits)) - (exponentBias+minExponent)<<bits
	return min(bins-1, max(0, bin))
}

// Counter collects a classifier's results on a fixed number of samples. Different samples may be
// recorded concurrently.
type Counter struct {
	classes, scored   int
	labels, predicted []uint8
	bins              []uint16 // by sample and scored class
}

// NewCounter returns a counter, or nil for more than MaxClasses classes.
func NewCounter(classes, samples int) *Counter {
	if classes > MaxClasses {
		return nil
	}
	scored := countScoredClasses(classes)
	return &Counter{classes, scored, make([]uint8, samples), make([]uint8, samples), make([]uint16, samples*scored)}
}

// Predict returns the class with the highest score. A single score is the log-odds of the second class.
func Predict(scores []float32) (class int) {
	if len(scores) == 1 && scores[0] > 0 {
		return 1
	}
	for i, z := range scores {
		if z > scores[class] {
			class = i
		}
	}
	return class
}

// Record records a sample's label and scores, as Predict takes them. exp computes e^x for x <= 0.
func (c *Counter) Record(sample, label int, scores []float32, exp func(float32) float32) {
	best := Predict(scores)
	c.labels[sample], c.predicted[sample] = uint8(label), uint8(best)
	bins := c.bins[sample*c.scored:][:c.scored]
	if c.classes == 2 {
		bin := findBin(scores[0], logOddsBits, minLogOddsExponent, logOddsBinsPerSign)
		if best == 0 {
			bin = -1 - bin
		}
		bins[0] = uint16(logOddsBinsPerSign + bin)
		return
	}
	var weights [MaxScoredClasses]float32
	others := float32(0) // without the best class, whose weight of 1 would round a small sum away
	for k := range bins {
		if weights[k] = exp(scores[k] - scores[best]); k != best {
			others += weights[k]
		}
	}
	for k := range bins {
		rest := others
		if k != best {
			rest += 1 - weights[k]
		}
		bins[k] = uint16(findBin(weights[k]/rest, oddsBits, minOddsExponent, oddsBins))
	}
}

// Counts returns the counts of all samples, which must have been recorded.
func (c *Counter) Counts(split string) *Counts {
	counts := &Counts{Split: split, Confusion: newMatrix(c.classes), Scores: make([]Histogram, c.scored)}
	for i, label := range c.labels {
		counts.Confusion[label][c.predicted[i]]++
	}
	dense := make([][2]int32, oddsBins)
	if c.classes == 2 {
		dense = make([][2]int32, numBins)
	}
	for k := range counts.Scores {
		class := uint8(k + c.classes - c.scored)
		for i, label := range c.labels {
			if bin := &dense[c.bins[i*c.scored+k]]; label == class {
				bin[0]++
			} else {
				bin[1]++
			}
		}
		h := make(Histogram, 0, min(len(dense), len(c.labels)))
		for i, bin := range dense {
			if bin != [2]int32{} {
				h = append(h, Bin{i, int(bin[0]), int(bin[1])})
			}
		}
		counts.Scores[k] = h
		clear(dense)
	}
	return counts
}
