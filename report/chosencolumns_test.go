package report

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/record"
)

// The drop is positive for a loss too, and a chosen column stays even if all rows are equal in it.
func TestChosenColumns(t *testing.T) {
	c := Comparison{Metric: "loss", Pools: []Pool{{Label: "a", Runs: []int{0}}, {Label: "b", Runs: []int{1}}}}
	for _, best := range []float64{1.5, 1.75} {
		c.Runs = append(c.Runs, ComparedRun{Versions: 7, Metrics: map[string]record.Metric{"loss": {Best: best, Final: 2}}})
	}
	c.ChooseColumns([]string{"drop", "final", "versions"})
	want := [][]string{{"run", "drop from the best", "loss at the end", "versions"}, {"a", "0.5000", "2", "7"}, {"b", "0.2500", "2", "7"}}
	if diff := cmp.Diff(want, c.Table()); diff != "" {
		t.Error(diff)
	}
	c.Target = &Target{Metric: "loss", Value: 1}
	c.ChooseColumns([]string{"seconds_to_target"})
	if heading := c.Table()[0][1]; !strings.HasSuffix(heading, "(s)") {
		t.Errorf("a column without values has the heading %q", heading)
	}
	if err := CheckColumn("peak"); err == nil || CheckColumn("drop") != nil {
		t.Errorf("peak: %v; drop: %v", err, CheckColumn("drop"))
	}
}
