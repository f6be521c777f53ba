package problem

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
)

// Metric is one metric of a model, such as loss, test_accuracy or grad_norm.
type Metric struct {
	Name  string
	Value float64
}

// Metrics are the results of one evaluation, in display order.
type Metrics []Metric

// Get returns a metric, and whether it was measured.
func (m Metrics) Get(name string) (float64, bool) {
	for _, v := range m {
		if v.Name == name {
			return v.Value, true
		}
	}
	return 0, false
}

// MostReported is the maximum number of metrics per round report, and of metric names per run.
const MostReported = 32

// MetricName matches valid names for trainer-defined metrics, which become columns and keys.
var MetricName = regexp.MustCompile(`^[A-Za-z0-9_]{1,64}$`)

// CheckReported validates the metrics in a round's report, and returns the first error.
func (m Metrics) CheckReported() error {
	if len(m) > MostReported {
		return fmt.Errorf("%d metrics reported: must be at most %d", len(m), MostReported)
	}
	for _, v := range m {
		if !MetricName.MatchString(v.Name) {
			return fmt.Errorf("invalid metric name %q: must be 1 to 64 letters, digits or underscores", Brief(v.Name))
		}
		if math.IsNaN(v.Value) || math.IsInf(v.Value, 0) {
			return fmt.Errorf("the metric %s: must be a finite number", v.Name)
		}
	}
	return nil
}

// Measure declares a metric: its name, direction and range.
type Measure struct {
	Name   string // empty as a placeholder for metrics that are declared only when the problem is opened
	Larger bool   // larger is better; all problem kinds with this metric must agree
	Range  string // interval of valid values, such as (0,1]; empty means non-negative
	// Neutral is true if neither direction is better, as for a norm, so there is no best value.
	Neutral bool `json:",omitzero"`
	// Secondary is true for a metric that is shown only on request, and never as a headline.
	Secondary bool `json:",omitzero"`
	Proof     bool // a convergence certificate, such as a residual: 0 is best, and a run is judged by its final value
}

// Settled is the convergence tolerance for metrics with Proof set, unless the run's target gives
// another.
const Settled = 1e-6

// TargetMean returns how many evaluations are averaged before a metric is compared with its target:
// five, since accuracy fluctuates by points between versions, or one for a metric with Proof set.
func TargetMean(metric string) int {
	if Proves(metric) {
		return 1
	}
	return 5
}

// Proves reports whether a metric is a convergence certificate: see Measure.Proof.
func Proves(metric string) bool {
	return anyDeclaredMetricMatches(func(m Measure) bool { return m.Name == metric && m.Proof })
}

// anyDeclaredMetricMatches reports whether any problem kind declares a metric that satisfies
// matches.
func anyDeclaredMetricMatches(matches func(Measure) bool) bool {
	return slices.ContainsFunc(Kinds.All(), func(c Config) bool { return slices.ContainsFunc(c.Measures(), matches) })
}

// Headlines returns the names of the metrics to show first: those to maximise, such as accuracy,
// and then the others. Metrics of one problem kind keep their order.
func Headlines() (names []string) {
	for _, larger := range []bool{true, false} {
		for _, c := range Kinds.All() {
			for _, m := range c.Measures() {
				if m.Larger == larger && m.Name != "" && !m.Secondary && !slices.Contains(names, m.Name) {
					names = append(names, m.Name)
				}
			}
		}
	}
	return names
}

// Accuracies returns the names of the accuracy metrics.
func Accuracies() []string {
	return slices.DeleteFunc(Headlines(), func(name string) bool { return !strings.HasSuffix(name, "accuracy") })
}

// LargerIsBetter reports whether a metric is to be maximised, as accuracies and rates are.
func LargerIsBetter(metric string) bool {
	return anyDeclaredMetricMatches(func(m Measure) bool { return m.Name == metric && m.Larger })
}

// LargerIsBetter reports whether a metric of the problem is to be maximised.
func (d *Description) LargerIsBetter(metric string) bool {
	if m, isKnown := d.findMeasure(metric); isKnown {
		return m.Larger
	}
	return LargerIsBetter(metric)
}

// IsNeutral reports whether a metric of the problem is better in neither direction.
func (d *Description) IsNeutral(metric string) bool {
	m, _ := d.findMeasure(metric)
	return m.Neutral
}
