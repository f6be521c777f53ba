package simulate

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"weir/config"
)

// extendBudget raises the budget of a finished run from 120 steps to 200. It returns the rows before and after, and
// the digest of the last model.
func extendBudget(t *testing.T, load func(steps string) config.Config, eventsPerCheckpoint int) (first, extended *rows, digest string) {
	t.Helper()
	first, before := &rows{}, load("120")
	opt := Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint"), Rows: first, eventsPerCheckpoint: eventsPerCheckpoint}
	if _, err := Run(t.Context(), before, opt); err != nil {
		t.Fatal(err)
	}
	extended = &rows{versions: slices.Clone(first.versions), updates: slices.Clone(first.updates)}
	opt.Rows, opt.Resume, opt.EarlierStop = extended, true, &before.Stop
	result, err := Run(t.Context(), load("200"), opt)
	if err != nil || result.Summary.StoppedBy != "steps" || result.Summary.Steps < 200 {
		t.Fatalf("stopped by %s after %d steps: %v", result.Summary.StoppedBy, result.Summary.Steps, err)
	}
	return first, extended, result.Summary.ModelDigest
}

func newBowlLoader(t *testing.T, sets ...string) func(steps string) config.Config {
	file := filepath.Join(t.TempDir(), "bowl.json")
	if err := os.WriteFile(file, []byte(`{"A": [[[1]], [[2]], [[1]]], "c": [[0], [1], [2]], "theta0": [9]}`), 0o666); err != nil {
		t.Fatal(err)
	}
	return func(steps string) config.Config {
		return loadLine(t, append([]string{
			"problem={kind: quadratic, file: " + file + "}", "clients.durations=[1, 1.7, 3.1]", "local={lr: 0.01, steps: 2}",
			"evaluate.every=1", "checkpoint.every=1h", "stop.steps=" + steps,
		}, sets...)...)
	}
}

func TestARaisedBudgetKeepsTheVersionsOfAFinishedRun(t *testing.T) {
	for _, policy := range everyPolicy {
		load, want := newBowlLoader(t, "aggregate.kind="+policy, "local.schedule.kind=budget"), ""
		for _, eventsPerCheckpoint := range []int{0, 25} {
			first, extended, digest := extendBudget(t, load, eventsPerCheckpoint)
			for i, v := range first.versions {
				if got := extended.versions[i].Metrics; !slices.Equal(got, v.Metrics) {
					t.Fatalf("%s: version %d had %v, and now has %v", policy, i, v.Metrics, got)
				}
			}
			if want != "" && digest != want {
				t.Errorf("%s: the model depends on the last checkpoint", policy)
			}
			want = digest
		}
	}
}

// Where the budget decides only the end, the pause at the earlier end leaves no trace.
func TestARaisedBudgetWithoutAScheduleGivesTheLongerRun(t *testing.T) {
	for _, policy := range everyPolicy {
		load := newBowlLoader(t, "aggregate.kind="+policy)
		whole, err := Run(t.Context(), load("200"), Options{})
		if _, _, digest := extendBudget(t, load, 25); err != nil || digest != whole.Summary.ModelDigest {
			t.Errorf("%s: the extended run has another model: %v", policy, err)
		}
	}
}

// No checkpoint falls between the two ends, so the second extension begins at the first end.
func TestABudgetIsRaisedTwice(t *testing.T) {
	load, all := newBowlLoader(t, "aggregate.kind=fedasync", "local.schedule.kind=budget"), &rows{}
	opt := Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint"), Rows: all}
	for _, steps := range []string{"60", "120", "180"} {
		cfg, before := load(steps), slices.Clone(all.versions)
		if result, err := Run(t.Context(), cfg, opt); err != nil || result.Summary.Steps != uint64(cfg.Stop.Steps) {
			t.Fatalf("%d of %s steps: %v", result.Summary.Steps, steps, err)
		}
		for i, v := range before {
			if got := all.versions[i].Metrics; !slices.Equal(got, v.Metrics) {
				t.Fatalf("with %s steps, version %d has %v in place of %v", steps, i, got, v.Metrics)
			}
		}
		opt.Resume, opt.EarlierStop = true, &cfg.Stop
	}
}

// extendRows finishes a run, extends it, and requires that it keeps its versions.
func extendRows(t *testing.T, first, longer config.Config) Result {
	t.Helper()
	all := &rows{}
	opt := Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint"), Rows: all}
	if _, err := Run(t.Context(), first, opt); err != nil {
		t.Fatal(err)
	}
	before := slices.Clone(all.versions)
	opt.Resume = true
	result, err := Run(t.Context(), longer, opt)
	if err != nil || len(all.versions) <= len(before) {
		t.Fatalf("%d versions after %d: %v", len(all.versions), len(before), err)
	}
	if diff := cmp.Diff(before, all.versions[:len(before)], cmpopts.EquateNaNs()); diff != "" {
		t.Errorf("-stored +extended:\n%s", diff)
	}
	return result
}

// HeteRo-Select samples for the run's length, so a repetition would make other versions.
func TestAnExtensionKeepsTheVersionsOfAFinishedRun(t *testing.T) {
	loadWithEnd := func(versions string) config.Config {
		return load(t, "small.yaml", "selection.kind=heteroselect", "checkpoint.every=1h", "stop.versions="+versions)
	}
	extendRows(t, loadWithEnd("13"), loadWithEnd("40"))
}

func TestAnExtensionGivesTheLongerRun(t *testing.T) {
	for _, policy := range everyPolicy {
		for _, stops := range [][2]string{
			{"{versions: 7}", "{versions: 15}"}, {"{time: 9s}", "{time: 20s}"}, {"{rounds: 4}", "{rounds: 9}"},
		} {
			loadWithStop := func(stop string) config.Config {
				return newBowlLoader(t, "aggregate.kind="+policy, "stop="+stop)("0")
			}
			longer := loadWithStop(stops[1])
			first := longer
			first.Stop = loadWithStop(stops[0]).Stop
			whole, err := Run(t.Context(), longer, Options{})
			if got := extendRows(t, first, longer); err != nil || got.Summary.ModelDigest != whole.Summary.ModelDigest {
				t.Errorf("%s, %s: the extended run has another model: %v", policy, stops[0], err)
			}
		}
	}
}
