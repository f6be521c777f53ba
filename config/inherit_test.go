package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"weir/ledger"
	"weir/problem/program"
)

func loadText(t *testing.T, name, text string) Config {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
	c, err := Load(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Each file had other defaults in 0.1.0. The settings beside it are what that release derived.
var changedDefaults = []struct{ file, then string }{
	{"problem: {model: {kind: logistic}}", "problem: {model: {kind: logistic, intercept: false}}\nselection: {kind: random}"},
	{"clients: {count: 4}", "clients: {count: 4}\naggregate: {fresh: 0.5}"},
	{"outer: {kind: adam}", "outer: {kind: adam}\naggregate: {kind: fedfix}"},
	{"compress: {feedback: none}", "compress: {feedback: none}\naggregate: {kind: fedfix}"},
	{"aggregate: {window: 200ms}", "aggregate: {kind: fedfix, window: 200ms}"},
	{
		"aggregate: {kind: fedavg}\ncompress: {kind: topk, feedback: econtrol}",
		"aggregate: {kind: fedavg, memory: none}\ncompress: {kind: topk, feedback: econtrol, memory: per-client}",
	},
	{
		"compress: {kind: topk}\nselection: {kind: heteroselect, adapt_density: true}",
		"compress: {kind: topk}\nselection: {kind: heteroselect, adapt_density: true, headroom: 0}\naggregate: {fresh: 0.5}",
	},
	{"aggregate: {kind: fedasync, weights: identical}", "aggregate: {kind: fedasync, weights: identical}\nstaleness: {kind: constant}"},
}

func TestUnwrittenKeysTakeTheValuesOfTheRun(t *testing.T) {
	for _, c := range changedDefaults {
		own, run := loadText(t, "run.yaml", c.file), loadText(t, "run.yaml", c.then)
		got, err := own.Inherit(run.Shared(), ledger.FirstRules)
		if err != nil || got.Digest() != run.Digest() || got.Rules() != ledger.FirstRules {
			t.Errorf("%s: rules %d, differences %v, error %v", c.file, got.Rules(), Differences(run.Shared(), got.Shared()), err)
		}
	}
}

func TestCompressedDiLoCoOfAnEarlierReleaseKeepsItsMemory(t *testing.T) {
	const file = "compress: {kind: quant}\nouter: {kind: nesterov}\naggregate:\n  kind: fedavg\n"
	own, run := loadText(t, "run.yaml", file), loadText(t, "run.yaml", file+"  memory: mean\n")
	if own.hasUpdateMemory() {
		t.Error("a new run has an update memory")
	}
	joined, err := own.Inherit(run.Shared(), ledger.RulesV3)
	if err != nil || joined.Digest() != run.Digest() {
		t.Errorf("joining: differences %v, error %v", Differences(run.Shared(), joined.Shared()), err)
	}
}

func TestWrittenKeysAndLocalResourcesAreNotInherited(t *testing.T) {
	for _, c := range []struct{ own, run, want string }{
		{"local: {lr: 0.05}", "local: {lr: 0.1}", "local.lr: 0.05 here, 0.1 in the run"},
		{"aggregate: {size: 2}", "aggregate: {kind: fedavg}", "aggregate.size: set here, and not used by the run's aggregate.kind"},
		{"local: {steps: 2}", "local: {epochs: 2}", "local.epochs: not set here, 2 in the run"},
		{"seed: 1", "problem: {kind: program, command: [sh]}", "problem.kind: learn here, program in the run"},
		{"problem: {kind: program}", "problem: {kind: program, command: [sh]}", "problem.command: not set here, [sh] in the run"},
		{"seed: 1", `problem: {dataset: "csv:private.csv"}`, "problem.dataset: synthetic here, private.csv in the run"},
	} {
		_, err := loadText(t, "run.yaml", c.own).Inherit(loadText(t, "run.yaml", c.run).Shared(), ledger.NewestRules)
		if err == nil || err.Error() != c.want {
			t.Errorf("%s in a run with %s: got %v, want %s", c.own, c.run, err, c.want)
		}
	}
}

func TestValuesThatAProgramSetStay(t *testing.T) {
	run := loadText(t, "run.yaml", "problem: {kind: program, args: {rows: 1e3}}")
	own := run
	own.Local.LR *= 2
	if _, err := own.Inherit(run.Shared(), ledger.NewestRules); err == nil {
		t.Error("a changed field was replaced by the run's value")
	}
}

func TestArgsKeepTheirTypesInAStoredConfig(t *testing.T) {
	c := loadText(t, "run.yaml", `problem: {kind: program, args: {a: [1e3, 2.0, 1_000, True, 2024_01, 1e-3, 1e30, "1e3"]}}`)
	want := []any{int64(1000), 2.0, int64(1000), true, "2024_01", 1e-3, 1e30, "1e3"}
	for _, rules := range []ledger.Rules{ledger.FirstRules, ledger.RulesV3, ledger.NewestRules} {
		path := filepath.Join(t.TempDir(), storedConfigName)
		if err := os.WriteFile(path, c.UnderRules(rules).Written(), 0o666); err != nil {
			t.Fatal(err)
		}
		resumed, err := LoadRun(path, nil)
		if err != nil || resumed.Rules() != rules || !reflect.DeepEqual(resumed.Problem.Config.(program.Config).Args["a"], want) {
			t.Errorf("rules %d, resumed: rules %d, %+v, %v", rules, resumed.Rules(), resumed.Problem, err)
		}
	}
}

// Release 0.1.0 wrote 1000.0 for what it gave to trainers as 1000.
func TestWholeArgsOfTheFirstReleaseBecomeIntegers(t *testing.T) {
	text := loadText(t, "run.yaml", `problem: {kind: program, args: {rows: 1000.0, more: {"2.0": [2.0, 2.5, "2.0"]}}}`).Shared()
	want := map[string]any{"rows": int64(1000), "more": map[string]any{"2.0": []any{int64(2), 2.5, "2.0"}}}
	if got := loadText(t, storedConfigName, string(text)).Problem.Config.(program.Config).Args; !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v", got)
	}
}

// Release 0.2.0 read 1e6 as a float, and its logs have that float.
func TestAnIntegerArgJoinsTheRunThatStoredItAsAFloat(t *testing.T) {
	own := loadText(t, "run.yaml", "problem: {kind: program, folder: /project, args: {rows: 1e6}}")
	run := loadText(t, "run.yaml", "problem: {kind: program, folder: /project, args: {rows: 1.0e+06}}").UnderRules(ledger.RulesV3)
	if joined, err := own.Inherit(run.Written(), ledger.RulesV3); err != nil || joined.Digest() != run.Digest() {
		t.Errorf("differences %v, error %v", Differences(run.Shared(), joined.Shared()), err)
	}
}

func TestSettingsOfAnEarlierRunHaveNewerKeys(t *testing.T) {
	text, err := os.ReadFile("testdata/a58a892/aggregate.kind=fedavg.yaml")
	if err != nil {
		t.Fatal(err)
	}
	all, err := SettingsOfRun(text)
	found := map[string]string{}
	for _, s := range all {
		found[s.Key] = s.Value
	}
	if strings.Contains(string(text), "schedule") || found["local.schedule.kind"] != "constant" || err != nil {
		t.Errorf("got %v, %v: want local.schedule.kind constant, which the file lacks", all, err)
	}
}

func TestAResumedRunKeepsItsDefaultsButNotItsEnd(t *testing.T) {
	own := loadText(t, "run.yaml", "stop: {versions: 30}")
	run := loadText(t, "run.yaml", "stop: {versions: 20, patience: 3}\naggregate: {fresh: 0.25}")
	want := loadText(t, "run.yaml", "stop: {versions: 30}\naggregate: {fresh: 0.25}")
	got, err := own.Inherit(run.Shared(), ledger.NewestRules)
	if err == nil || !IsSteerable(err.Error()) || got.Digest() != want.Digest() {
		t.Errorf("differences %v, error %v", Differences(want.Shared(), got.Shared()), err)
	}
}

func TestAnotherEndDoesNotWeakenPrivacy(t *testing.T) {
	load := func(sets ...string) Config {
		c, err := New(append(sets, "problem={kind: program, command: [x]}", "aggregate.kind=fedavg", "privacy.kind=sample")...)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	own, run := load("stop.versions=30"), load("stop.versions=20", "privacy.epsilon=50")
	if got, err := own.Inherit(run.Shared(), ledger.NewestRules); err == nil || got.Privacy != own.Privacy {
		t.Errorf("privacy %+v, error %v", got.Privacy, err)
	}
}
