package cli

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/internal/hostnames"
	"weir/internal/phase"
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

func TestAnUpdateNamesAnEditThatUndoesTheLastOne(t *testing.T) {
	t.Chdir(t.TempDir())
	l, results := &launch.Launch{Dir: t.TempDir()}, t.TempDir()
	cfg, err := config.New("problem.kind=program", "problem.command=[python3, train.py]", "clients.count=2")
	if err == nil {
		err = os.WriteFile("train.py", []byte("loss = 1\n"), 0o600)
	}
	if err == nil {
		err = errors.Join(runfolder.RecordClusterCode(t.Context(), results, cfg, false, nil), copyCodeRecord(results, l.Dir))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, update := range []struct{ code, want string }{
		{"los = 1\n", "train.py changed after version 0"},
		{"loss = 1\n", "train.py changed back to an earlier state"},
		{"loss = 1\n", "no source file has changed"},
	} {
		if err := os.WriteFile("train.py", []byte(update.code), 0o600); err != nil {
			t.Fatal(err)
		}
		if notice, err := recordUpdatedCode(t.Context(), l, cfg, results); err != nil || !strings.HasPrefix(notice, update.want) {
			t.Errorf("got %q, want %q: %v", notice, update.want, err)
		}
	}
}

func TestEarlierWarningsAreOnlyCounted(t *testing.T) {
	var s record.Summary
	s.AddFindings(finding.NewNote("old"), finding.NewNote("new"))
	var out strings.Builder
	(&collector{earlier: s.Findings[:1]}).printWarnings(&out, &s)
	if want := "warning: new\nthe report also has 1 earlier warning\n"; out.String() != want {
		t.Errorf("got %q", &out)
	}
}

func TestAnUpdateOfAFinishedScriptAdvisesWhatWeirRunTakes(t *testing.T) {
	results := t.TempDir()
	if err := os.WriteFile(results+"/summary.json", []byte(`{"stopped_by": "steps"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for isDDP, want := range map[bool]string{false: "#train-for-longer", true: "--copy CHECKPOINT"} {
		l := &launch.Launch{Spec: launch.Spec{IsFromRun: true, IsDDP: isDDP}}
		if err := checkUpdatable(l, results, config.Config{}, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTheSummaryNamesTheMachineThatHasWrittenNoExport(t *testing.T) {
	for client, want := range []bool{false, true} {
		dir, ended := t.TempDir(), phase.History{Client: client, To: 9, Seconds: map[phase.Name]float64{phase.Saving: 1}}
		hosts := record.Hosts{Names: hostnames.Names{Clients: []string{"gpu1", "gpu2"}}, Scripts: []phase.History{ended}}
		if err := hosts.Write(dir); err != nil {
			t.Fatal(err)
		}
		if got := suggestLoading(dir); strings.Contains(got, "gpu1 was lost, and so has written no export/") != want {
			t.Errorf("client %d has ended: %s", client, got)
		}
	}
}
