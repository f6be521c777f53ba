package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/internal/suite"
	"weir/problem/learn"
	"weir/problem/learn/network"
	"weir/problem/program"
)

// A run's config.yaml names every value. With another kind it is still the config that the run was
// begun with, under this kind: what the old kind brought is gone.
func TestDefaultsOfAWrittenConfigFollowTheKind(t *testing.T) {
	for _, text := range []string{
		"local: {lr: 0.1, epochs: 2}",
		"aggregate: {kind: fedavg}\nlocal: {batch: full}",
		"aggregate: {kind: fedbuff, size: 3}\nclients: {count: 30, concurrency: 12}",
		"compress: {kind: topk, density: 0.05}",
		"aggregate: {kind: fedavg}\ncompress: {kind: quant}",
		"staleness: {kind: exponential}\nouter: {kind: adam}",
	} {
		first, err := read(t, text)
		if err != nil {
			t.Fatal(err)
		}
		for _, set := range []string{
			"aggregate.kind=fedavg", "aggregate.kind=fedasync", "aggregate.kind=fedbuff", "aggregate.kind=fedfix",
			"compress.kind=topk", "compress.kind=identity", "aggregate.memory=none",
		} {
			want, err := read(t, text, set)
			if err != nil {
				t.Fatalf("%s, %s: %v", text, set, err)
			}
			got, err := load("x.yaml", first.YAML(), []string{set})
			if diff := cmp.Diff(string(want.YAML()), string(got.YAML())); err != nil || diff != "" {
				t.Errorf("%s, with %s: %v (-begun with +written)\n%s", text, set, err, diff)
			}
		}
	}
}

// Only what weir wrote has spelled-out defaults. In a file by hand every value was chosen.
func TestChosenValuesStay(t *testing.T) {
	c, err := read(t, "aggregate: {kind: fedavg, weights: share}", "aggregate.kind=fedbuff")
	if err != nil || c.selectedKinds()["aggregate.weights"] != "share" {
		t.Errorf("weights are %s: %v", c.selectedKinds()["aggregate.weights"], err)
	}
}

// A run that an earlier build began continues, although a key of its config has no effect any more.
func TestUnusedKeysOfAnEarlierBuild(t *testing.T) {
	const text = "name: play\nproblem: {kind: waterfill, file: game.json}\nclients: {count: 2}\nlocal: {epochs: 1}"
	if _, err := load("play.yaml", []byte(text), nil); err == nil {
		t.Error("a game may have epochs")
	}
	if _, err := load("runs/play-1/config.yaml", []byte(text), nil); err != nil {
		t.Error(err)
	}
	if _, err := load("runs/play-1/config.yaml", []byte(text), []string{"local.steps=3"}); err == nil {
		t.Error("--set gives a game steps")
	}
}

// With --set, the config.yaml of a run gives what the user's own file gives, for every shipped
// config and every key that chooses a kind.
func TestSetOnAWrittenConfig(t *testing.T) {
	files, err := filepath.Glob("../configs/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no configs: %v", err)
	}
	folder, err := filepath.Abs("../configs")
	if err != nil {
		t.Fatal(err)
	}
	sets := []string{"clients.count=30", "stop.time=10s", "local.steps=3"}
	for _, d := range allKeys() {
		if l := d.List(); l != nil {
			for _, m := range l.Members {
				sets = append(sets, d.Name+"="+m.Name)
			}
		}
	}
	for i, file := range files {
		c, err := Load(file, nil)
		if err != nil {
			t.Fatal(err)
		}
		written := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(written, c.Written(), 0o600); err != nil {
			t.Fatal(err)
		}
		if again, err := Load(written, nil); err != nil || string(again.Written()) != string(c.Written()) {
			t.Errorf("%s: read again: %v\n%s", file, err, cmp.Diff(string(c.Written()), string(again.Written())))
		}
		for j, set := range sets {
			if !suite.ShouldRun(t, (i+j)%23 == 0) {
				continue
			}
			want, wrong := Load(file, []string{set})
			got, err := Load(written, []string{set})
			if (err == nil) != (wrong == nil) {
				t.Errorf("%s, with %s: %v\nwritten: %v", file, set, wrong, err)
				continue
			}
			here := strings.ReplaceAll(string(got.YAML()), filepath.Dir(written), folder) // of a trainer: the config's own
			if diff := cmp.Diff(string(want.YAML()), here); err == nil && diff != "" {
				t.Errorf("%s, with %s: (-own +written)\n%s", file, set, diff)
			}
		}
	}
}

func TestSetOnAWrittenConfig_Long(t *testing.T) {
	suite.Long(t)
	TestSetOnAWrittenConfig(t)
}

// A value that somebody changes in a written config counts, whatever its mark says.
func TestChangedDefaultsCount(t *testing.T) {
	c, err := read(t, "aggregate: {kind: fedavg}")
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Replace(string(c.Written()), "lr: 0.05 # default", "lr: 0.5 # default", 1)
	again, err := load("x.yaml", []byte(text), []string{"aggregate.kind=fedbuff"})
	if err != nil || again.Local.LR != .5 || again.selectedKinds()["aggregate.weights"] != "identical" {
		t.Errorf("%v in\n%s", err, again.YAML())
	}
}

// The config.yaml files of a58a892 mean what they meant.
func TestConfigsOfTheRelease(t *testing.T) {
	files, err := filepath.Glob("testdata/a58a892/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no files: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		c, err := load("config.yaml", text, nil)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		if differ := Differences(text, c.YAML()); len(differ) > 0 || !c.hasAllKeysWrittenIn(text) {
			t.Errorf("%s: %q\n%s", file, differ, c.YAML())
		}
		fedavg, err := load("config.yaml", text, []string{"aggregate.kind=fedavg"})
		if err != nil || fedavg.selectedKinds()["aggregate.weights"] != "share" ||
			fedavg.selectedKinds()["staleness.kind"] == "constant" != !strings.Contains(file, "polynomial") {
			t.Errorf("%s with fedavg: %v\n%s", file, err, fedavg.YAML())
		}
	}
}

// A config that weir wrote before logistic regression had an intercept has none. One that people
// write has the default, whatever its name.
func TestKeysThatAWrittenConfigLacks(t *testing.T) {
	const people = "problem: {dataset: a9a, model: {kind: logistic}}\n"
	written := people + "name: a\nseed: 1\naggregate: {kind: fedavg}\nstaleness: {kind: constant}\nselection: {kind: random}\nouter: {kind: sgd}\n"
	for _, c := range []struct {
		path, text string
		want       bool
	}{{"config.yaml", written, false}, {"config.yaml", people, true}, {"run.yaml", written, true}} {
		got, err := load(c.path, []byte(c.text), nil)
		if err != nil {
			t.Fatal(err)
		}
		if model := got.Problem.Config.(learn.Config).Model.Model; model != (network.Logistic{Intercept: c.want}) {
			t.Errorf("%s: %s means %+v", c.path, c.text, model)
		}
	}
	old, err := load("config.yaml", []byte(written), nil)
	if err != nil || len(Differences([]byte(written), old.YAML())) > 0 {
		t.Errorf("%v, %v", Differences([]byte(written), old.YAML()), err)
	}
}

// A stored config without problem.exit_timeout means the ten minutes of earlier releases.
func TestAStoredConfigKeepsItsExitTimeout(t *testing.T) {
	c, err := load("run.yaml", []byte("problem: {kind: program, command: [train]}\n"), nil)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := load("config.yaml", c.Written(), nil)
	if err != nil || stored.Problem.Config.(program.Config).ExitTimeout != 0 {
		t.Errorf("got %+v: %v", stored.Problem.Config, err)
	}
}
