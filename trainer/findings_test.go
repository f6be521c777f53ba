package trainer

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"weir/problem"
)

func TestNoWarningHidesAnother(t *testing.T) {
	var shown []string
	p := &pool{config: Config{Warn: func(err error) { shown = append(shown, err.Error()) }}}
	typed, untyped := &session{pool: p}, &session{pool: p}
	mild, grave := reportedFinding{"mild", "", "optimizer keeps weights"}, reportedFinding{"grave", "", "optimizer overwrites"}
	typed.relayFindings(&response{Findings: []reportedFinding{mild, grave}, Warning: mild.Text})
	typed.relayFindings(&response{Warning: grave.Text})
	typed.relayFindings(&response{Findings: []reportedFinding{{"mild", "", "in other words"}, {"mild", "bias", "for a tensor"}}})
	untyped.relayFindings(&response{Warnings: []string{"the first", "the second"}})
	if got := strings.Join(shown, "|"); got != "optimizer keeps weights|optimizer overwrites|for a tensor|the first" {
		t.Errorf("got %q", got)
	}
	for i := range 20 {
		untyped.relayFindings(&response{Warning: fmt.Sprint(i, " is a word")})
	}
	if len(shown) != 12 || !strings.Contains(shown[11], "further warnings") {
		t.Errorf("got %q", shown)
	}
}

func TestOnlyModelAndLossesShowDivergence(t *testing.T) {
	nan := math.NaN()
	for _, c := range []struct {
		name        string
		values      map[string]float64
		model       float32
		hasDiverged bool
	}{
		{"beside loss", map[string]float64{"loss": 1, "precision": nan}, 1, false},
		{"beside val_loss", map[string]float64{"val_loss": 1, "precision": nan}, 1, false},
		{"one of two losses", map[string]float64{"near_loss": 1, "far_loss": nan}, 1, false},
		{"without a loss", map[string]float64{"precision": nan}, 1, false},
		{"the loss itself", map[string]float64{"loss": nan, "val_loss": 1}, 1, true},
		{"the only loss", map[string]float64{"val_loss": nan, "precision": 1}, 1, true},
		{"the only loss, beside an error", map[string]float64{"val_loss": nan, "error": 1}, 1, true},
		{"a loss of another name", map[string]float64{"error": nan, "precision": 1}, 1, true},
		{"the model", map[string]float64{"precision": nan}, float32(nan), true},
	} {
		warnings := 0
		p := Pool[float32]{&pool{config: Config{Warn: func(error) { warnings++ }}}, &problem.Description{}}
		for name := range c.values {
			p.Measures = append(p.Measures, problem.Measure{Name: name, Larger: name == "precision"})
		}
		metrics, err := p.orderMetrics(c.values, 0, []float32{c.model})
		hasNaN := slices.ContainsFunc(metrics, func(m problem.Metric) bool { return math.IsNaN(m.Value) })
		if err != nil || hasNaN != c.hasDiverged || (warnings == 1) == c.hasDiverged {
			t.Errorf("%s: %v, %d warnings, %v", c.name, metrics, warnings, err)
		}
	}
}

func TestAnUndefinedPrimaryMetricShowsDivergence(t *testing.T) {
	for _, c := range []struct {
		name, metrics, undefined, deciding string
		version                            uint64
		hasDiverged                        bool
	}{
		{"the first", "nll error", "nll", "", 4, true},
		{"the first of two losses", "test_loss penalty_loss", "test_loss", "", 4, true},
		{"the only one, which should rise", "auc", "auc", "", 4, true},
		{"a deciding one", "error auc", "auc", "auc", 4, true},
		{"a secondary one", "error auc", "auc", "error", 4, false},
		{"the first, beside a finite loss", "auc loss", "auc", "auc", 4, false},
		{"the first, of the initial model", "auc error", "auc", "auc", 0, false},
	} {
		run := RunInfo{DecidingMetrics: strings.Fields(c.deciding)}
		p := Pool[float32]{&pool{run: run}, &problem.Description{}}
		values := map[string]float64{}
		for name := range strings.FieldsSeq(c.metrics) {
			p.Measures, values[name] = append(p.Measures, problem.Measure{Name: name, Larger: name == "auc"}), 1
		}
		values[c.undefined] = math.NaN()
		if got := p.showsDivergence(values, c.version, []float32{1}); got != c.hasDiverged {
			t.Errorf("%s: diverged is %v", c.name, got)
		}
	}
}
