package replica

import (
	"fmt"
	"math"
	"strconv"

	"weir/ledger"
	"weir/record"
	"weir/vec"
)

// A mean effective outer rate above longStep over the newest stepMemory versions causes a warning.
const (
	stepMemory = 50
	longStep   = 2
)

// Steps follows how the model moves.
type Steps struct {
	record.Steps
	Last   []float32 // the newest step, as in ledger.Motion
	Warned bool
}

// add enters the step to a version in its row. It returns a warning the first time that steps have
// been long for a while.
func (s *Steps) add(m ledger.Motion, row *record.VersionRow) string {
	row.StepCosine, row.OuterRate = rounded(cosine(m.Step, s.Last)), rounded(m.Rate)
	s.Last = append(s.Last[:0], m.Step...)
	s.Add(row)
	mean := s.Rate.Mean(stepMemory)
	if s.Warned || s.Rate.N < stepMemory || !(mean > longStep) {
		return ""
	}
	s.Warned = true
	return fmt.Sprintf("by version %d the model moves %.2g times as far as the updates say, on average over %d versions; if the run is unsteady, try a smaller outer.lr",
		row.Version, mean, stepMemory)
}

// cosine is NaN if a vector is 0 or b is missing.
func cosine(a, b []float32) float64 {
	if len(a) != len(b) {
		return math.NaN()
	}
	return vec.Dot(a, b) / math.Sqrt(vec.Norm2(a)) / math.Sqrt(vec.Norm2(b))
}

// rounded keeps three digits, which are what a sample can tell. Adding 0 makes 0 of -0.
func rounded(v float64) float64 {
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64) // it was written as a number
	return v + 0
}
