package launch

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"weir/cli/console"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/internal/json"
	"weir/record"
)

func TestATracebackIsPrintedOnce(t *testing.T) {
	var screen strings.Builder
	term := OmitRepeatedErrors(console.Terminal{Out: &screen, Err: &screen})
	trace := func(indent, home string, line int) string {
		const format = "%sTraceback (most recent call last):\n%[1]s  File \"%s/train.py\", line %d\n%[1]s    x\n%[1]sNameError: x\n"
		return fmt.Sprintf(format, indent, home, line)
	}
	fmt.Fprint(term.Out, trace("", "/a", 9)+"loading\n"+trace("", "/a", 9)+"caught NameError: x\n")
	fmt.Fprint(term.Err, trainerErrorPrefix+"gpu2: NameError: x\n"+trace("  ", "/b", 9))
	fmt.Fprint(term.Err, "weir: gpu2 failed: train.py:9: NameError: x\n")
	fmt.Fprint(term.Err, trainerErrorPrefix+"gpu3: NameError: x\n"+trace("  ", "/b", 10))
	fmt.Fprint(term.Out, strings.Replace(trace("", "/a", 9), ": x", ": y", 1))
	want := trace("", "/a", 9) + "loading\ncaught NameError: x\nweir: gpu2 failed: train.py:9: NameError\n" +
		trainerErrorPrefix + "gpu3: NameError\n" + trace("  ", "/b", 10) + "NameError: y\n"
	if screen.String() != want {
		t.Errorf("got\n%s", &screen)
	}
}

func TestAnOpenTracebackIsHeldBack(t *testing.T) {
	lines := []string{"  loading", tracebackHeader, "  File", "NameError", "  indented"}
	for end, want := range []int{0, 1, 1, 1, 4, 5} {
		if got := countBeforeOpenTraceback(lines[:end]); got != want {
			t.Errorf("of %q, %d lines are printed", lines[:end], got)
		}
	}
}

func TestOnlyFurtherFailuresAreNews(t *testing.T) {
	crashed := func(count int) finding.Finding {
		return finding.New(finding.ScriptCrashed, finding.Evidence{"count": count}).Of(0).Quoting("x")
	}
	failed := func(rounds, committed int) finding.Finding {
		return finding.New(finding.FailedRounds, finding.Evidence{"rounds": rounds, "committed": committed}).Of(0).Quoting("x")
	}
	earlier := EarlierFindings{crashed(2), failed(2, 20)}
	if !earlier.Has(crashed(2)) || !earlier.Has(failed(2, 90)) || earlier.Has(crashed(3)) || earlier.Has(failed(3, 20)) {
		t.Error("a finding counts as news by something else than its failures")
	}
}

func TestTheWarningsOfARunThatCanContinueAreNoNews(t *testing.T) {
	for reason, want := range map[string]int{"": 1, ending.Error: 1, ending.Scripts: 0} {
		l, results := &Launch{Dir: t.TempDir(), Spec: Spec{MaxClients: 1}}, t.TempDir()
		summary := record.Summary{StoppedBy: reason}
		summary.AddFindings(finding.NewNote("old"))
		text, err := json.Marshal(summary)
		if err = errors.Join(err, l.RecordResults(Results{Dir: results})); err != nil {
			t.Fatal(err)
		}
		writeTestFiles(t, results, map[string]string{"summary.json": string(text)})
		if got := l.ReadEarlierFindings(); len(got) != want {
			t.Errorf("stopped by %q, the earlier findings are %v", reason, got)
		}
	}
}

func TestOnlyARestartedWorkerFailsByAnEarlierStart(t *testing.T) {
	prepared := &Launch{Spec: Spec{MaxClients: 1}}
	if prepared.ChooseFailureScope() != SinceLastStart || new(Launch).ChooseFailureScope() != WholeLog {
		t.Error("the errors of earlier starts must count only where a cluster may restart a worker")
	}
}
