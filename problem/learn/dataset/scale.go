package dataset

import (
	"math"

	"weir/problem"
)

// maxRelativeRoundingError is the largest float32 rounding error, relative to a column's standard
// deviation, that does not affect training. Columns with larger errors, such as one day's Unix
// timestamps, are standardised at full precision. All others are rounded first, so that models
// trained that way stay bit-identical.
const maxRelativeRoundingError = 1. / (1 << 13)

// standardiser scales each feature of a dataFrame to mean 0 and variance 1 over the training rows.
// A constant column becomes 0. Mean and scale are the same on every machine.
type standardiser struct {
	*dataFrame
	mean, scale   []float64
	fullPrecision []bool // per feature: true if its values are not rounded to float32 first
}

// fitStandardiser computes each feature's mean and scale, and records them in preprocessing.
func (f *dataFrame) fitStandardiser(preprocessing *problem.Preprocessing) *standardiser {
	s := &standardiser{dataFrame: f, fullPrecision: make([]bool, f.numFeatures)}
	if f.numFeatures == 0 {
		return s
	}
	deviation, largest := s.computeMoments()
	needsRefit := false
	for j := range s.fullPrecision {
		s.fullPrecision[j] = largest[j] > maxRelativeRoundingError*deviation[j]
		needsRefit = needsRefit || s.fullPrecision[j]
	}
	if needsRefit {
		rounded := *s
		deviation, _ = s.computeMoments()
		for j, d := range deviation {
			if s.fullPrecision[j] && d <= 1e-12*math.Abs(s.mean[j]) { // the column is constant
				s.fullPrecision[j], s.mean[j], s.scale[j] = false, rounded.mean[j], rounded.scale[j]
			}
		}
	}
	preprocessing.Mean, preprocessing.Scale = s.mean, s.scale
	return s
}

// computeMoments sets mean and scale. It returns the standard deviations and largest rounding
// errors.
func (s *standardiser) computeMoments() (deviation, largest []float64) {
	n, mean, squares := make([]float64, s.numFeatures), make([]float64, s.numFeatures), make([]float64, s.numFeatures)
	largest = make([]float64, s.numFeatures)
	s.forEachSample(s.dataFrame.train, func(x []float64) {
		for j, v := range x {
			if r := s.round(j, v); r == r { // skip NaN, a missing value
				n[j]++
				mean[j] += r
				largest[j] = max(largest[j], math.Abs(v-r))
			}
		}
	})
	for j := range mean {
		mean[j] /= n[j]
	}
	s.forEachSample(s.dataFrame.train, func(x []float64) {
		for j, v := range x {
			if d := s.round(j, v) - mean[j]; d == d {
				squares[j] += float64(d * d)
			}
		}
	})
	deviation, scale := squares, make([]float64, s.numFeatures)
	for j := range deviation {
		deviation[j] = math.Sqrt(squares[j] / n[j])
		minDeviation := 1e-7 // relative to the mean; a smaller deviation is rounding noise
		if s.fullPrecision[j] {
			minDeviation = 1e-12
		}
		if deviation[j] > minDeviation*math.Abs(mean[j]) {
			scale[j] = 1 / deviation[j]
		}
	}
	s.mean, s.scale = mean, scale
	return deviation, largest
}

// round rounds a feature's value to float32, unless the feature keeps full precision.
func (s *standardiser) round(feature int, v float64) float64 {
	if s.fullPrecision[feature] {
		return v
	}
	return float64(float32(v))
}

// forEachSample calls visit with the features of each sample. NaN stands for a missing value.
func (s *standardiser) forEachSample(tables []*tableFile, visit func(x []float64)) {
	x := make([]float64, s.numFeatures)
	for _, p := range tables {
		p.forEachRow(func(row []float64) {
			for i := range s.features {
				c := &s.features[i]
				v := row[p.columnIndex[c.column]]
				if c.categories == nil {
					x[c.firstFeatureIndex] = v
					continue
				}
				part := x[c.firstFeatureIndex : c.firstFeatureIndex+len(c.categories)]
				clear(part)
				if v != v {
					for j := range part {
						part[j] = v
					}
				} else if code := p.categoryCodes[i][int(v)]; code >= 0 {
					part[code] = 1
				}
			}
			visit(x)
		})
	}
}

// standardisedValues returns the features of n samples. A missing value becomes 0, the mean.
func (s *standardiser) standardisedValues(tables []*tableFile, n int) []float32 {
	all := make([]float32, 0, n*s.numFeatures)
	s.forEachSample(tables, func(x []float64) {
		for j, v := range x {
			if v != v {
				all = append(all, 0)
				continue
			}
			all = append(all, float32((s.round(j, v)-s.mean[j])*s.scale[j]))
		}
	})
	return all
}
