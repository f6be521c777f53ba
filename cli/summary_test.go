package cli

import (
	"strings"
	"testing"

	"weir/cli/console"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/record"
)

func TestSummaryCallsNoOldEvaluationFinal(t *testing.T) {
	for evaluated, want := range map[uint64]string{4: "at version 0, final 5.96\n", 0: "at version 0, last 5.96\n"} {
		l := &record.Loaded{Evaluated: []record.VersionRow{{Version: evaluated}}, Summary: record.Summary{
			Versions: 4, StoppedBy: "interrupt", Metrics: map[string]record.Metric{"loss": {Best: 5.96, Final: 5.96, Evaluations: 1}},
		}}
		var out strings.Builder
		term := console.Terminal{Out: &out, Err: &out}
		if err := printSummary(term, &runfolder.Run{Config: config.Default()}, l, false, false); err != nil {
			t.Fatal(err)
		}
		namesVersions := strings.Contains(out.String(), "is of version 0; the saved model is version 4")
		if !strings.Contains(out.String(), want) || namesVersions != (evaluated == 0) {
			t.Errorf("with an evaluation of version %d, want %q in:\n%s", evaluated, want, &out)
		}
	}
}
