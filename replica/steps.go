package replica

import (
	"math"
	"strconv"

	"weir/ledger"
	"weir/record"
	"weir/vec"
)

// Steps tracks diagnostics of the server steps: their effective learning rate and their direction.
type Steps struct {
	record.Steps
	Last []float32 // the newest step on the sampled parameters; see ledger.Motion
}

// addStep writes the diagnostics of a server step into the version's row.
func (s *Steps) addStep(m ledger.Motion, row *record.VersionRow) {
	row.StepCosine, row.OuterRate = roundTo3Digits(cosineSimilarity(m.Step, s.Last)), roundTo3Digits(m.Rate)
	s.Last = append(s.Last[:0], m.Step...)
	s.Add(row)
}

// cosineSimilarity returns NaN if either vector is zero or their lengths differ.
func cosineSimilarity(a, b []float32) float64 {
	if len(a) != len(b) {
		return math.NaN()
	}
	return vec.Dot(a, b) / math.Sqrt(vec.Norm2(a)) / math.Sqrt(vec.Norm2(b))
}

// roundTo3Digits rounds to three significant digits, the precision of a sampled estimate. Adding 0
// turns -0 into 0.
func roundTo3Digits(v float64) float64 {
	var buffer [32]byte // keeps the text off the heap
	text := strconv.AppendFloat(buffer[:0], v, 'g', 3, 64)
	v, _ = strconv.ParseFloat(string(text), 64) // cannot fail on AppendFloat's output
	return v + 0
}
