package config_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v4"

	"weir/aggregate"
	"weir/config"
	"weir/internal/suite"
)

// Every config and every run of an experiment is right, and its resolved form, a run's config.yaml,
// loads to the same. Experiments say how updates weigh, so that another default changes none of
// their published figures.
func TestShippedConfigsAreRight_Long(t *testing.T) {
	suite.Long(t)
	files, err := filepath.Glob("../configs/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no configs found: %v", err)
	}
	for _, file := range files {
		reloads(t, file, nil)
	}
	experiments, err := filepath.Glob("../configs/experiments/*.yaml")
	if err != nil || len(experiments) == 0 {
		t.Fatalf("no experiments found: %v", err)
	}
	for _, file := range experiments {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var e struct {
			Runs []struct {
				Name, Config string
				Set          []string
			}
		}
		if err := yaml.Unmarshal(text, &e); err != nil || len(e.Runs) == 0 {
			t.Fatalf("%s: %d runs, %v", file, len(e.Runs), err)
		}
		for _, run := range e.Runs {
			path := filepath.Join(filepath.Dir(file), run.Config)
			c := reloads(t, path, run.Set)
			reweighed, err := config.Load(path, append(run.Set, "aggregate.weights="+aggregate.Weightings.NameOf(c.Aggregate.Weights)))
			if err != nil || !bytes.Equal(reweighed.YAML(), c.YAML()) {
				t.Errorf("%s: %s does not say how updates weigh: %v", file, run.Name, err)
			}
		}
	}
}

func reloads(t *testing.T, path string, sets []string) config.Config {
	t.Helper()
	c, err := config.Load(path, sets)
	if err != nil {
		t.Errorf("%s %q: %v", path, sets, err)
		return c
	}
	resolved := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(resolved, c.YAML(), 0o666); err != nil {
		t.Fatal(err)
	}
	again, err := config.Load(resolved, nil)
	if err != nil || !bytes.Equal(again.YAML(), c.YAML()) {
		t.Errorf("%s %q: %v; resolved it is\n%s\nand loads as\n%s", path, sets, err, c.YAML(), again.YAML())
	}
	return c
}
