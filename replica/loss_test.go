package replica

import (
	"strings"
	"testing"

	"weir/config"
	"weir/record"
)

func TestRisenLossWarning(t *testing.T) {
	for _, c := range []struct {
		name  string
		m     record.Metric
		warns bool
	}{
		{"risen", record.Metric{Best: .48, Final: 3.76, Last10Mean: 3}, true},
		{"one spike", record.Metric{Best: .48, Final: 3.76, Last10Mean: .8}, false},
		{"overfitted", record.Metric{Best: .48, Final: 1, Last10Mean: 1}, false},
		{"noise around 0", record.Metric{Best: 1e-9, Final: 1e-6, Last10Mean: 1e-6}, false},
		{"no direction", record.Metric{Best: .48, Final: 3.76, Last10Mean: 3, Neutral: true}, false},
	} {
		c.m.Evaluations = 20
		got := lossIncreaseWarning(&record.Summary{Metrics: map[string]record.Metric{"error": c.m}}, config.Default())
		if strings.HasPrefix(got, "error has risen to 3.76 from its best of 0.48") != c.warns || !c.warns && got != "" {
			t.Errorf("%s: %q", c.name, got)
		}
	}
}
