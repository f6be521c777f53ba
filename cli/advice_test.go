package cli

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/internal/suite"
	"weir/record"
)

// everyday is the run that the cases of advice change.
const everyday = `
problem: {kind: learn, dataset: synthetic, model: {kind: logistic}, partition: {kind: iid}}
clients: {count: 8, concurrency: 8, speed: {kind: fixed, median: 1s}}
local: {lr: 0.1, batch: 16, steps: 4}
stop: {versions: 40}
evaluate: {every: 10}
`

// told is a simulated run, with all that the command printed.
type told struct {
	record.Summary
	text string
}

func tell(t *testing.T, file string, sets []string) told {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "run")
	args := []string{"sim", file, "--out", dir}
	for _, set := range sets {
		args = append(args, "--set", set)
	}
	text, _ := exec.CommandContext(t.Context(), "weir", args...).CombinedOutput() // a run that diverges fails
	s, _, err := record.ReadSummary(dir)
	if err != nil || s.Kind == "" {
		t.Fatalf("%q: %v\n%s", sets, err, text)
	}
	return told{s, string(text)}
}

// Settings that several cases have.
const (
	straggler = "clients.speed={kind: two-class, slow: 0.125, factor: 8}"
	inRounds  = "aggregate.kind=fedavg"
)

// A run in trouble names the cause once, and the commands that it prints work. Package report measures
// the quorum's gain and price.
func TestTroubleIsNamedByItsCause(t *testing.T) {
	t.Parallel()
	for i, c := range [][]string{
		{"of the time for uploads\n", "clients.link.up=20kbit"},
		{"of the time for downloads\n", "clients.link.down=20kbit"},
		{"aggregate.quorum=0.8 commits", straggler, inRounds},
		{"times as slow as the median\n", straggler, "aggregate.size=8"},
		{"aggregate.quorum closes rounds without them", straggler, inRounds, "aggregate.quorum=0.8"},
		{"is too short for these rounds", "aggregate={kind: fedfix, window: 1ms}"},
		{"has not published all of the training", inRounds, "compress.down={kind: topk, density: 0.005}"},
		{"not a number; check the learning rate (local.lr is 8)", "local={lr: 8, weight_decay: 1, steps: 60}"},
	} {
		if !suite.ShouldRun(t, i == 0) {
			continue
		}
		t.Run(c[0], func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "everyday.yaml")
			if err := os.WriteFile(file, []byte(everyday), 0o600); err != nil {
				t.Fatal(err)
			}
			text := tell(t, file, c[1:]).text
			if strings.Count(text, c[0]) != 1 {
				t.Errorf("%q:\n%s", c, text)
			}
			followNext(t, text)
			if m := regexp.MustCompile(`weir calibrate .*`).FindString(text); m != "" {
				cmd := exec.CommandContext(t.Context(), "sh", "-c", m+" --seeds 1 --json")
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Errorf("%s: %v\n%s", m, err, out)
				}
			}
		})
	}
}

func TestTroubleIsNamedByItsCause_Full(t *testing.T) {
	suite.Full(t)
	TestTroubleIsNamedByItsCause(t)
}

// followNext runs the command that a run has named as the next one.
func followNext(t *testing.T, printed string) {
	t.Helper()
	if _, next, found := strings.Cut(printed, "\nnext: weir "); found {
		text, err := exec.CommandContext(t.Context(), "sh", "-c", "weir "+strings.TrimSpace(next)+" --out "+t.TempDir()).CombinedOutput()
		if err != nil && !bytes.Contains(text, []byte("diverged")) {
			t.Errorf("weir %s%s", next, text)
		}
	}
}

// No message of a run gives a value for a key, or a direction, unless that is listed here with its reason.
func TestAllAdviceIsTested(t *testing.T) {
	tested := "aggregate.quorum" + // TestQuorumHasItsGainAndPrice in package report
		" local.overlap" + // TestCostlyTransfersAreToldOfEarly in package simulate
		" problem.loaded_code_only" + // test_a_key_says_that_a_child_process_loads_no_code in python/tests
		" checkpoint.best evaluate.every stop.target stop.versions clients.speed" + // these change what is kept or measured
		" aggregate.max_norm aggregate.step aggregate.weights aggregate.kind problem.partition" // these messages say what the value means
	advised := regexp.MustCompile(`(?m)^[^/]*?"[^"]*?(?:(?:raise|lower|smaller|larger|longer|try|set) ([a-z]+\.[a-z_]+)|\b([a-z]+\.[a-z_]+)=)`)
	for pattern := range strings.FieldsSeq("config/advice/* config/warnings replica/* report/* simulate/* worker/* coordinator/alarms/*") {
		files, err := filepath.Glob("../" + pattern + ".go")
		if err != nil || files == nil {
			t.Fatal(pattern, err)
		}
		for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range advised.FindAllStringSubmatch(string(text), -1) {
				if key := m[1] + m[2]; !strings.Contains(tested, key) {
					t.Errorf("%s advises %s, and no test follows that", file, key)
				}
			}
		}
	}
}
