package report

import (
	"math"
	"slices"

	"weir/report/causes"
)

// Forecast compares predicted runs of several configs.
type Forecast struct {
	Target      Target       `json:"target"`
	Draws       int          `json:"draws"` // number of simulations per config
	Predictions []Prediction `json:"predictions"`
	Notes       []string     `json:"notes,omitempty"` // the settings in which the configs differ besides their names
}

// Prediction is the predicted performance of a config on measured machines.
type Prediction struct {
	Name      string `json:"name"`
	Versions  Range  `json:"versions"`
	Updates   Range  `json:"updates_per_second"` // counts only committed updates
	Staleness Range  `json:"staleness_mean"`
	Bias      Range  `json:"bias_total_variation"`
	Final     Range  `json:"final"` // mean of the last five evaluations of the target's metric
	Seconds   Range  `json:"seconds_to_target"`
	Needed    Range  `json:"versions_to_target"`
	BytesUp   Range  `json:"bytes_up_to_target"`
	BytesDown Range  `json:"bytes_down_to_target"`
	// Waits holds the critical-path phases in seconds per version, averaged over all draws.
	Waits causes.PhaseTimes `json:"seconds_a_version"`
	// Efficient marks the Pareto front: no other config is at least as good in time to target, bias
	// and bytes, and better in one of them.
	Efficient bool `json:"efficient"`
	// Saved is the time to target that a what-if variant saves, paired by draw; nil for other
	// configs.
	Saved *Range `json:"seconds_saved,omitempty"`
	// IsOfOfferedWeights says that Bias is that of weights which the user's function may have ignored.
	IsOfOfferedWeights bool `json:"of_offered_weights,omitzero"`
}

// Range is the median, minimum and maximum over the draws of a config. Draws that miss the target
// have infinite times and bytes. All three are NaN if a draw had too few evaluations to tell.
type Range struct {
	Median float64 `json:"median"`
	Least  float64 `json:"least"`
	Most   float64 `json:"most"`
}

// NewRange returns the median, minimum and maximum of values, which must not be empty.
func NewRange(values []float64) Range {
	all := slices.Sorted(slices.Values(values))
	n := len(all)
	return Range{Median: (all[(n-1)/2] + all[n/2]) / 2, Least: all[0], Most: all[n-1]}
}

// Cost returns the median for ranking configs: an unknown median counts as infinite.
func (r Range) Cost() float64 {
	if math.IsNaN(r.Median) {
		return math.Inf(1)
	}
	return r.Median
}

// MarkParetoFront sets Efficient for the predictions on the Pareto front.
func (f *Forecast) MarkParetoFront() {
	for i := range f.Predictions {
		p := &f.Predictions[i]
		p.Efficient = !math.IsInf(p.Seconds.Cost(), 1) &&
			!slices.ContainsFunc(f.Predictions, func(other Prediction) bool { return other.dominates(p) })
	}
}

// dominates reports whether p Pareto-dominates other in time to target, bias and bytes.
func (p *Prediction) dominates(other *Prediction) bool {
	own, theirs := p.costs(), other.costs()
	better := false
	for i := range own {
		if own[i] > theirs[i] {
			return false
		}
		better = better || own[i] < theirs[i]
	}
	return better
}

func (p *Prediction) costs() [3]float64 {
	return [3]float64{p.Seconds.Cost(), p.FindShownBias().Cost(), p.sumBytes().Cost()}
}

// sumBytes returns the bytes to the target in both directions.
func (p *Prediction) sumBytes() Range {
	up, down := p.BytesUp, p.BytesDown
	return Range{Median: up.Median + down.Median, Least: up.Least + down.Least, Most: up.Most + down.Most}
}
