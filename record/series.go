package record

import "math"

// Series summarises the evaluations of one metric incrementally. Its fields are exported for
// checkpoints.
type Series struct {
	Larger  bool // larger values are better
	Neutral bool // neither direction is better
	N       int
	First   bool // the first evaluation was that of version 0, which is untrained
	Best    float64
	BestAt  uint64
	Since   int         // number of evaluations since the best one
	Recent  [50]float64 // ring buffer of the latest evaluations; the n-th is at n%50
	// LastPartial is the value of N after the latest partial evaluation; 0 if there was none.
	LastPartial int
	// Initial is the value at version 0. Checkpoints of release 0.3.0 and partial evaluations have none.
	Initial    float64 `json:",omitzero"`
	HasInitial bool    `json:",omitzero"`
}

// Add records the value v that the metric had at a version.
func (s *Series) Add(version uint64, v float64) {
	better := v < s.Best
	if s.Larger {
		better = v > s.Best
	}
	if s.N == 0 || better || math.IsNaN(s.Best) {
		s.Best, s.BestAt, s.Since = v, version, 0
	} else {
		s.Since++
	}
	if s.N == 0 && version == 0 {
		s.First, s.Initial, s.HasInitial = true, v, true
	}
	s.Recent[s.N%len(s.Recent)] = v
	s.N++
}

// AddEvaluation is Add for a value that may be partial, that is, measured without some client's
// data. A partial value is never the best, and does not count towards early stopping.
func (s *Series) AddEvaluation(version uint64, v float64, isPartial bool) {
	best, bestAt, since := s.Best, s.BestAt, s.Since
	if s.N == 0 {
		best = math.NaN()
	}
	s.Add(version, v)
	if isPartial {
		s.Best, s.BestAt, s.Since, s.LastPartial = best, bestAt, since, s.N
		s.HasInitial = s.HasInitial && version > 0
	}
}

// numEvaluationsAfterTraining returns the number of evaluations, excluding version 0 unless that is
// the only one.
func (s *Series) numEvaluationsAfterTraining() int {
	if s.First && s.N > 1 {
		return s.N - 1
	}
	return s.N
}

// Mean returns the mean of the last k evaluations, or of all if there are fewer; k is at most 50.
func (s *Series) Mean(k int) float64 {
	k = min(k, s.N)
	sum := 0.0
	for i := s.N - k; i < s.N; i++ {
		sum += s.Recent[i%len(s.Recent)]
	}
	return sum / float64(k)
}

// Metric returns the statistics of the series for a Summary.
func (s *Series) Metric() Metric {
	trained := s.numEvaluationsAfterTraining()
	m := Metric{
		Best: s.Best, Final: s.Mean(1), Last10Mean: s.Mean(min(10, trained)), Last50Mean: s.Mean(min(50, trained)), Evaluations: trained,
		AtBestVersion: s.BestAt, Larger: s.Larger, Neutral: s.Neutral,
	}
	if s.Neutral {
		m.Best, m.AtBestVersion = math.NaN(), 0
	}
	return m
}

// Steps summarises the columns step_cosine and outer_rate of versions.csv.
type Steps struct{ Cosine, Rate Series }

// Add records the step cosine and outer rate of a version, where they were measured.
func (s *Steps) Add(v *VersionRow) {
	if !math.IsNaN(v.StepCosine) {
		s.Cosine.Add(v.Version, v.StepCosine)
	}
	if !math.IsNaN(v.OuterRate) {
		s.Rate.Add(v.Version, v.OuterRate)
	}
}

// Summary returns the means over the last 50 versions.
func (s *Steps) Summary() OuterSteps {
	return OuterSteps{Rate: s.Rate.Mean(50), StepCosine: s.Cosine.Mean(50)}
}

// HasRecentMean reports whether a metric's Last10Mean says more than its final value. That of a short run with a
// step budget, such as a fine-tuning, would be the mean over its whole descent.
func (s *Summary) HasRecentMean(m Metric) bool {
	return m.Evaluations > 10 || m.Evaluations > 1 && s.Steps == 0
}
