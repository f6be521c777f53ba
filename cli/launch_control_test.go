package cli

import (
	"errors"
	"io"
	"strings"
	"testing"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/record"
)

func TestADivergedRunOnHostsHasTheStatusOfASimulatedOne(t *testing.T) {
	for isFromRun, want := range map[bool]int{true: exitFailure, false: exitUsage} {
		err := checkLaunchResult(&launch.Launch{Spec: launch.Spec{IsFromRun: isFromRun}}, record.Summary{StoppedBy: ending.Diverged})
		if got := reportError(err, console.Terminal{Err: io.Discard}); got != want {
			t.Errorf("from weir run: %v; the status is %d", isFromRun, got)
		}
	}
}

func TestAFailedStartDoesNotSeemToUndoAnUpdate(t *testing.T) {
	l, cause := &launch.Launch{Dir: t.TempDir(), Spec: launch.Spec{Nodes: 1}, IsUpdated: true}, errors.New("gpu1 does not run")
	if err := l.SaveSubmission(launch.Submission{}); err != nil {
		t.Fatal(err)
	}
	err := explainUndoneStart(l, &launch.UndoneError{Cause: cause})
	if text := err.Error(); !errors.Is(err, cause) || strings.Contains(text, "undone") || !strings.Contains(text, "has the new code") {
		t.Error(text)
	}
}

func TestEarlierWarningsAreOnlyCounted(t *testing.T) {
	var s record.Summary
	s.AddFindings(finding.NewNote("old"), finding.NewNote("new"))
	var out strings.Builder
	(&nodesCollectCmd{earlier: s.Findings[:1]}).printWarnings(&out, &s)
	if want := "warning: new\nthe report also has 1 earlier warning\n"; out.String() != want {
		t.Errorf("got %q", &out)
	}
}
