package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"weir/report/causes"
)

// predicted is a made-up prediction, with a range of a tenth.
func predicted(name string, seconds, bias, bytes float64) Prediction {
	r := func(v float64) Range { return Range{v, 0.95 * v, 1.05 * v} }
	return Prediction{
		Name: name, Seconds: r(seconds), Bias: r(bias), BytesUp: r(bytes), Needed: r(10 * seconds), Versions: r(100), Updates: r(8),
		Staleness: r(1.5), Final: r(0.83), Waits: causes.PhaseTimes{0, 0.01, 0.1, 0.5, 0.05, 0},
	}
}

func forecast(all ...Prediction) *Forecast {
	f := &Forecast{Target: Target{"test_accuracy", 0.8}, Draws: 5, Predictions: all}
	f.MarkParetoFront()
	return f
}

// forecastPages are pages of predictions, by name.
func forecastPages() map[string]func(path string) error {
	few := forecast(predicted("fedavg", 35, 0, 3e6), predicted("fedbuff", 5, 0.2, 2e6), predicted("fedfix", 6, 0.3, 2e6),
		predicted("fedasync", math.Inf(1), 0.1, math.Inf(1)))
	var grid []Prediction
	for i := range 30 {
		grid = append(grid, predicted(fmt.Sprintf("aggregate.kind=fedbuff local.lr=0.%02d", i), 5+float64(i%7), 0.1+0.01*float64(i%5),
			1e6*float64(1+i%3)))
	}
	changes := []Prediction{few.Predictions[0], few.Predictions[1]}
	changes[1].Saved = &Range{30, 29, 31}
	var scenarios []Scenario
	for _, name := range []string{"straggler", "flaky-site"} {
		s := Scenario{Name: name, Target: few.Target}
		for _, p := range few.Predictions {
			v := PolicyValidation{Name: p.Name, Pages: []string{name + "/1/report.html", name + "/2/report.html"}}
			for _, from := range few.Predictions {
				v.Pairs = append(v.Pairs, PredictionPair{
					From: from.Name, Measured: p, Predicted: predicted(p.Name, 1.1*p.Seconds.Median, p.Bias.Median, p.BytesUp.Median),
				})
			}
			s.Policies = append(s.Policies, v)
		}
		scenarios = append(scenarios, s)
	}
	return map[string]func(string) error{
		"forecast":   func(path string) error { return few.WriteFile(path, "measured.yaml") },
		"grid":       func(path string) error { return forecast(grid...).WriteFile(path, "measured.yaml") },
		"never":      func(path string) error { return forecast(few.Predictions[3]).WriteFile(path, "measured.yaml") },
		"changes":    func(path string) error { return forecast(changes...).WriteFile(path, "measured.yaml") },
		"validation": func(path string) error { return WriteValidation(path, scenarios, "configs/lab") },
	}
}

// A config is on the Pareto front unless another is as good in time, bias and bytes, and better in
// one of them.
func TestParetoFront(t *testing.T) {
	f := forecast(
		predicted("fast", 1, 0.5, 9), predicted("fair", 9, 0, 9), predicted("small", 9, 0.5, 1), predicted("between", 5, 0.2, 5),
		predicted("beaten", 5, 0.2, 6), predicted("never", math.Inf(1), 0, 0),
	)
	if got, want := f.ParetoFront(), []string{"fast", "fair", "small", "between"}; !slices.Equal(got, want) {
		t.Errorf("the front is %q, want %q", got, want)
	}
}

// Predictions are judged by those from other policies, and by the pairs of policies whose measured
// times differ.
func TestValidation(t *testing.T) {
	pair := func(from string, measured, foretold float64) PredictionPair {
		return PredictionPair{from, predicted("", measured, 0, 1), predicted("", foretold, 0, 1)}
	}
	s := Scenario{Name: "lab", Policies: []PolicyValidation{
		{Name: "a", Pairs: []PredictionPair{pair("a", 10, 10), pair("b", 10, 12), pair("c", 10, 11)}},
		{Name: "b", Pairs: []PredictionPair{pair("a", 20, 18), pair("b", 20, 99), pair("c", 20, 16)}},
		{Name: "c", Pairs: []PredictionPair{pair("a", 30, 15), pair("b", 30, 13)}},
	}}
	measured, foretold, missed := ValidationStats[0].Summarise(s.Policies[0].CrossPolicyPairs())
	if measured.Median != 10 || foretold != (Range{11.5, 11, 12}) || math.Abs(missed-0.15) > 1e-9 {
		t.Errorf("measured %v, predicted %v, error %v", measured, foretold, missed)
	}
	if right, decided := s.CountCorrectRankings(); right != 2 || decided != 3 {
		t.Errorf("%d of %d pairs are ranked right, want 2 of 3", right, decided)
	}
	row := s.errorBreakdownTable().Rows[0]
	if texts := []string{row[1].Text, row[2].Text}; strings.Join(texts, " ") != "+15.0% +0.0%" || !row[1].Strong {
		t.Errorf("versions needed and length of a version miss by %q", texts)
	}
}
