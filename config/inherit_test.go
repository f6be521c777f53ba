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
		if got, err = own.WithDefaultsOf(ledger.FirstRules); err != nil || got.Digest() != run.Digest() {
			t.Errorf("%s with the defaults of 0.1.0: differences %v, error %v", c.file, Differences(run.Shared(), got.Shared()), err)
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
	swept, err := own.WithDefaultsOf(ledger.RulesV3)
	if err != nil || swept.selectedKinds()["compress.feedback"] != "econtrol" || !swept.hasUpdateMemory() {
		t.Errorf("with the defaults of 0.2.0: error %v in\n%s", err, swept.YAML())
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
	own.Problem.Config = program.Config{Args: map[string]any{"rows": 5}}
	if got := own.UnderRules(ledger.FirstRules).Problem.Config.(program.Config).Args["rows"]; got != 5 {
		t.Errorf("changed args became %v", got)
	}
}

func TestArgsHaveTheTypesOfTheirRules(t *testing.T) {
	c := loadText(t, "run.yaml", `problem: {kind: program, args: {a: [1e3, 2.0, 1_000, True, 2024_01, 1e-3, 1e30, "1e3"]}}`)
	for rules, want := range map[ledger.Rules][]any{
		ledger.FirstRules:  {1000.0, 2.0, 1000.0, "True", 202401.0, 1e-3, 1e30, "1e3"}, // sent without ".0"
		ledger.RulesV3:     {1000.0, 2.0, "1_000", true, "2024_01", 1e-3, 1e30, "1e3"},
		ledger.NewestRules: {int64(1000), 2.0, int64(1000), true, "2024_01", 1e-3, 1e30, "1e3"},
	} {
		run := c.UnderRules(rules)
		if got := run.Problem.Config.(program.Config).Args["a"]; !reflect.DeepEqual(got, want) {
			t.Errorf("rules %d: got %#v, want %#v", rules, got, want)
		}
		path := filepath.Join(t.TempDir(), storedConfigName)
		if err := os.WriteFile(path, run.Written(), 0o666); err != nil {
			t.Fatal(err)
		}
		resumed, err := LoadRun(path, nil)
		if err != nil || resumed.Rules() != rules || !reflect.DeepEqual(resumed.Problem.Config.(program.Config).Args["a"], want) {
			t.Errorf("rules %d, resumed: rules %d, %+v, %v", rules, resumed.Rules(), resumed.Problem, err)
		}
	}
	// 0.1.0 wrote 1000.0 for what it gave to trainers as 1000. A new run from its file gets that
	// too.
	stored := loadText(t, storedConfigName, string(loadText(t, "run.yaml", "problem: {kind: program, args: {rows: 1000.0}}").Shared()))
	if got := stored.Problem.Config.(program.Config).Args["rows"]; got != int64(1000) {
		t.Errorf("from a config.yaml of 0.1.0: got %#v, want 1000", got)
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
